/** Detects that a new image may have converted its files, as a database's can. Only the user may then go back. Pure. */
import {
  failedAtStart,
  failureOf,
  withoutExitCode,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { isWriter } from '#libs/orchestrator';
import { historyOf, type Deployment } from './deployment-table.js';

/** The deployment that first brought the specs of deployment `number`, which may be an undo. */
export function originOf(history: readonly Readonly<Deployment>[], number: number): number {
  const earlier = history.find((row) => row.number === number)?.restores;
  return earlier === undefined ? number : originOf(history, earlier);
}

/** True for an undo to a version that the data has already been through. An undo can also lead forward again. */
export function goesToOlder(view: ClusterView, { stack, restores }: Readonly<Deployment>): boolean {
  const history = historyOf(view, stack);
  const serving = history.findLast(({ state }) => state === 'succeeded')?.number ?? 0;
  return restores !== undefined && originOf(history, restores) < originOf(history, serving);
}

/** True if taking the deployment's change back would start an older image on data that a newer one has had. */
export function goingBackRisksData(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  service: Readonly<Service>,
): boolean {
  return (
    !goesToOlder(view, deployment) && mayHaveUpgradedData(view, service, view.tasksOfService(service.id))
  );
}

function mayHaveUpgradedData(
  view: ClusterView,
  { spec, previousSpec, revisionId, previousRevisionId }: Readonly<Service>,
  tasks: readonly Readonly<Task>[],
): boolean {
  const imagesOf = (id: string | undefined, of: ServiceSpec | undefined): string[] => {
    const name = of?.TaskTemplate.ContainerSpec?.Image;
    if (name?.includes('@')) return [name];
    return tasks.flatMap(({ revisionId: ran, status: { container } }) =>
      ran === id && container?.image ? `${name}@${container.image.digest}` : [],
    );
  };
  const [own, earlier] = [imagesOf(revisionId, spec), imagesOf(previousRevisionId, previousSpec)];
  // The names also differ if an undo has added a digest, and older tasks may have run any image.
  const isKnownToBeSame = own.length > 0 && earlier.length > 0 && new Set([...own, ...earlier]).size === 1;
  const isOtherImage =
    !isKnownToBeSame &&
    (spec.TaskTemplate.ContainerSpec?.Image !== previousSpec?.TaskTemplate.ContainerSpec?.Image ||
      new Set(tasks.flatMap(({ status }) => status.container?.image?.id ?? [])).size > 1);
  return (
    isOtherImage &&
    tasks.some(
      (task) =>
        task.revisionId === revisionId &&
        mayHaveRun(task) &&
        (isWriter(view, task) || task.status.container?.hasAnonymousVolumes),
    )
  );
}

/**
 * False if the task's program certainly never started. A script that exits with 127 counts as a bad command, but has
 * run.
 */
export function mayHaveRun({ status, desiredState, nodeId }: Readonly<Task>): boolean {
  if (nodeId === undefined || desiredState === 'ready') return false;
  const { state, message, error = '' } = status;
  const hasNoProgram =
    message === failedAtStart && failureOf(status)?.kind === 'command' && withoutExitCode(error) === error;
  return state !== 'rejected' && !hasNoProgram;
}
