/** Stops a service while a job that it waits for, such as its hook, writes to its exclusive volume. Pure. */
import { contestedVolumeOf, exclusiveVolumesIn, writes } from '#libs/compose/changes';
import { isTerminal, type ClusterView, type Service } from '#libs/model';
import { isTold } from '../../cluster/sessions/assignment-items.js';
import { specIn, type Deployment, type Step } from './deployment-table.js';
import { reachedFrom, successorsOf } from './handover-order.js';
import { needsAnotherTry } from './judge-service.js';

type Plan = Pick<Deployment, 'kind' | 'content'>;

/** The services to stop for the job. One that does not wait for the job keeps running, because the job may need it. */
export function ownersOf(view: ClusterView, { kind, content }: Plan, job: Step, steps: readonly Step[]) {
  if (kind !== 'deploy' || !job.isJob || job.stage !== 'services') return [];
  const spec = specIn({ content }, job.name);
  const live = view.serviceByName(job.name);
  const runs = job.hasWritten || job.action !== 'keep' || (live && needsAnotherTry(view, live));
  if (spec === undefined || !runs) return [];
  const own = steps.filter(({ stage }) => stage === 'services');
  return [...own, ...steps.filter(({ stage }) => stage === 'make-way')].flatMap(
    (step): { step: Step; service: Readonly<Service> }[] => {
      // Skip the job itself once it is written: a service of that name can then only be the old version, rolled back.
      if (step.name === job.name && job.hasWritten) return [];
      const service = view.serviceByName(step.name);
      const next = specIn({ content }, step.name);
      if (service === undefined || !contestedVolumeOf({ before: service.spec, after: next }, spec)) return [];
      const after = new Map(own.map(({ name, after: names = [] }) => [name, names]));
      // A service that is renamed waits for the job through its successor.
      const waiters = step.stage === 'services' ? [step] : successorsOf(view, { kind, content }, step, steps);
      return waiters.some(({ name }) => reachedFrom(name, after).has(job.name)) ? [{ step, service }] : [];
    },
  );
}

export function awaitsWriter(view: ClusterView, plan: Plan, job: Step, steps: readonly Step[]): boolean {
  return ownersOf(view, plan, job, steps)
    .flatMap(({ service }) => view.tasksOfService(service.id))
    .filter(({ nodeId = '' }) => (view.nodes.get(nodeId)?.status.state ?? 'down') !== 'down')
    .some((task) => isTold(task) && !isTerminal(task.status.state));
}

/** Jobs that write to the same exclusive volume take turns. Returns the one whose turn it is. */
export function rivalJobOf(
  view: ClusterView,
  { kind, content }: Plan,
  job: Step,
  steps: readonly Step[],
): Step | undefined {
  if (kind !== 'deploy' || !job.isJob || job.stage !== 'services') return undefined;
  const running = steps.filter(
    ({ stage, isJob, state }) =>
      stage === 'services' && isJob && ['running', 'ready', 'failing'].includes(state),
  );
  if (running.length === 0) return undefined;
  const specOf = ({ name }: Step) => specIn({ content }, name)!;
  const specs = [...content.services, ...view.services.all()].map(({ spec }) => spec);
  const exclusive = exclusiveVolumesIn(specs, specOf(job));
  return running.find(
    (other) => other.name !== job.name && exclusive.some((name) => writes(specOf(other), name)),
  );
}

/**
 * Maps the services to hold to their `allowsCurrent`. A hold lasts until the service's own step has written it, so that
 * the old version does not start on the migrated data in between.
 */
export function jobHolds(
  view: ClusterView,
  plan: Plan & Pick<Deployment, 'steps'>,
  isDue: (job: Step) => boolean,
): Map<string, boolean> {
  const holds = new Map<string, boolean>();
  for (const job of plan.steps)
    for (const { step, service } of ownersOf(view, plan, job, plan.steps)) {
      const isWriting = job.state === 'queued' ? isDue(job) : ['running', 'failing'].includes(job.state);
      const awaitsUpdate = job.state === 'done' && step.state === 'queued' && step.action !== 'keep';
      if (isWriting || awaitsUpdate) holds.set(service.id, false);
      else if (job.state === 'done' && step.state === 'running' && !holds.has(service.id))
        holds.set(service.id, true);
    }
  return holds;
}
