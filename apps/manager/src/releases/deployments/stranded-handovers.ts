/**
 * A service that hands over a port, a route or its data has succeeded by the time that its successor fails. No rollout
 * would then take the handover back, and nobody would serve. Pure.
 */
import {
  overlappingSites,
  publishedPortsOf,
  replicasMaxOf,
  takesOver,
  takesSite,
} from '#libs/compose/changes';
import { serviceLabels, type ClusterView, type ServiceSpec, type TaskSpec } from '#libs/model';
import { isHalted, latestRollout, tasksOf } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { writes, writtenOnlyBy } from '../../objects/services/exclusive-volumes.js';
import { planUpdate } from '../../objects/services/service-changes.js';
import { historyOf, type Deployment, type Step } from './deployment-table.js';
import type { TrafficFault } from './failed-versions.js';
import { mayHaveRun } from './paused-update.js';
import type { Transaction } from './transaction.js';

interface Party {
  step: Step;
  before?: ServiceSpec;
  after?: ServiceSpec;
}

interface Handover {
  giver: Party;
  taker: Party;
}

/** `steps` are the final steps of a deployment that has failed or was cancelled. */
export function strandedHandovers(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
  trafficFault: TrafficFault,
): Handover[] {
  const served = historyOf(view, deployment.stack).findLast(({ state }) => state === 'succeeded');
  const parties = steps
    .filter(({ kind, isJob }) => kind === 'service' && !isJob)
    .map((step): Party => {
      const [before, after] = [served, deployment].map(
        (row) => row?.content.services.find(({ spec }) => spec.Name === step.name)?.spec,
      );
      return { step, before, after };
    });
  const givers = parties.map((party) => ({ ...party, after: view.serviceByName(party.step.name)?.spec }));
  return parties
    .filter(({ step }) => step.state !== 'done' || trafficFault(step) !== undefined)
    .flatMap((taker) =>
      givers
        .filter((giver) => giver.step !== taker.step)
        .filter(
          (giver) =>
            takesOver(taker, giver) ||
            takesSite(taker, giver) ||
            (!taker.step.withheldSites?.length &&
              overlappingSites({ ...taker, after: view.serviceByName(taker.step.name)?.spec }, giver.before)
                .length > 0),
        )
        .map((giver) => ({ giver, taker })),
    );
}

/**
 * True if an undo would take back these handovers and nothing else, which is the rollback of a failed rename. Running old
 * code after a job, or on data that another image has had, is the user's decision.
 */
export function mayUndoHandovers(
  view: ClusterView,
  { kind, stack }: Readonly<Deployment>,
  steps: readonly Step[],
  handovers: readonly Handover[],
): boolean {
  const history = historyOf(view, stack);
  const at = history.findLastIndex(({ state }) => state === 'succeeded');
  const failures = history.slice(at + 1, -1);
  const parties = handovers.flatMap(({ giver, taker }) => [giver.step.name, taker.step.name]);
  const staysChanged = ({ kind: noun, hasWritten, state, text }: Step) =>
    noun === 'service' &&
    hasWritten &&
    state !== 'rolled-back' &&
    !text.endsWith('the update is rolled back');
  return (
    kind === 'deploy' &&
    handovers.length > 0 &&
    !steps.some(({ isOverridden }) => isOverridden) &&
    failures.every((row) => row.data?.action !== 'restore') &&
    [...failures.flatMap((row) => row.steps), ...steps]
      .filter(staysChanged)
      .every(({ name }) => parties.includes(name)) &&
    !hasOtherImageWritten(view, history[at]!, parties)
  );
}

/** True if, since that deployment, one of these services may have written another's data, or its own, with another image. */
function hasOtherImageWritten(
  view: ClusterView,
  served: Readonly<Deployment>,
  names: readonly string[],
): boolean {
  const digestOf = ({ ContainerSpec }: TaskSpec, ran?: { digest: string }): string | undefined =>
    ContainerSpec?.Image.split('@')[1] ?? ran?.digest;
  const nameOf = ({ ContainerSpec }: TaskSpec): string | undefined => ContainerSpec?.Image.split('@')[0];
  const earlier = served.content.services.filter(({ spec }) => names.includes(spec.Name));
  return names
    .flatMap((Name) => tasksOf(view, { Name, TaskTemplate: {} }))
    .filter((task) => task.version > served.version && mayHaveRun(task))
    .some(({ revisionId, status }) => {
      const revision = view.revisions.get(revisionId);
      if (revision === undefined) return true;
      const { serviceName: Name, taskTemplate: TaskTemplate } = revision;
      const [written, digest] = [
        writtenOnlyBy({ Name, TaskTemplate }, undefined),
        digestOf(TaskTemplate, status.container?.image),
      ];
      // A task names its image as soon as it has a container.
      if (digest === undefined && status.container === undefined) return false;
      return earlier.some(({ spec, image }) => {
        const isItsData =
          written.some((name) => writes(spec, name)) ||
          (spec.Name === Name && status.container?.hasAnonymousVolumes);
        const isSame =
          digest !== undefined &&
          digest === digestOf(spec.TaskTemplate, image) &&
          nameOf(TaskTemplate) === nameOf(spec.TaskTemplate);
        return isItsData && !isSame;
      });
    });
}

const portLimitsOf = (spec: ServiceSpec | undefined): Record<string, string> =>
  Object.fromEntries(
    Object.entries(spec?.Labels ?? {}).filter(([name]) =>
      Object.values(serviceLabels.ports).some((label) => label.name === name),
    ),
  );

/** The ports of these handovers that no spec publishes any more, with the services that can have them back. */
export function unclaimedPorts(view: ClusterView, handovers: readonly Handover[]) {
  const isClaimed = (port: number): boolean =>
    [...view.services.all()].some(({ spec }) => publishedPortsOf(spec).includes(port));
  return handovers.flatMap(({ giver, taker }) => {
    const service = view.serviceByName(giver.step.name);
    if (service === undefined || replicasMaxOf(service.spec) === 0) return [];
    if (giver.step.isOverridden) return [];
    // Any update would start a failed version again.
    if (isHalted(service) || latestRollout(service).stage === 'paused') return [];
    // A private port must come back private, and its limits must not replace those of the service's other ports.
    const limits = portLimitsOf(giver.before);
    if (service.spec.EndpointSpec?.Ports?.length && !isDeepStrictEqual(limits, portLimitsOf(service.spec)))
      return [];
    const ports = (giver.before?.EndpointSpec?.Ports ?? []).filter(
      ({ PublishedPort = 0 }) =>
        publishedPortsOf(taker.after).includes(PublishedPort) && !isClaimed(PublishedPort),
    );
    return ports.length > 0 ? { service, ports, limits } : [];
  });
}

/** Gives one service its unclaimed ports back, and returns the note that says so. */
export function reclaimPorts(transaction: Transaction, handovers: readonly Handover[]): string | undefined {
  for (const { service, ports, limits } of unclaimedPorts(transaction.view, handovers)) {
    const { spec, version } = service;
    const EndpointSpec = { ...spec.EndpointSpec, Ports: [...(spec.EndpointSpec?.Ports ?? []), ...ports] };
    const { changes, refusals } = planUpdate(
      transaction.context,
      service,
      { ...spec, EndpointSpec, Labels: { ...spec.Labels, ...limits } },
      { version },
    );
    if (refusals.length > 0) continue;
    transaction.add(changes);
    return `Service ${spec.Name} has port ${ports.map(({ PublishedPort }) => PublishedPort).join(', ')} again. If its present version does not serve that, undo the deployment.`;
  }
  return undefined;
}

export const handoverNote = ({ giver, taker }: Handover): string =>
  `Service ${giver.step.name} has made way for ${taker.step.name}, which is not known to work.`;
