/**
 * A service that hands over a port, a route or its data has succeeded by the time that its successor fails. No rollout
 * would then take the handover back, and nobody would serve. Pure.
 */
import { publishedPortsOf, replicasMaxOf, takesOver, takesSite } from '#libs/compose/changes';
import type { ClusterView, ServiceSpec } from '#libs/model';
import { isHalted, latestRollout } from '#libs/orchestrator';
import { writes, writtenOnlyBy } from '../../objects/services/exclusive-volumes.js';
import { planUpdate } from '../../objects/services/service-changes.js';
import { historyOf, type Deployment, type Step } from './deployment-table.js';
import type { TrafficFault } from './failed-versions.js';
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
    .filter(({ kind, isJob, isOverridden }) => kind === 'service' && !isJob && !isOverridden)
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
        .filter((giver) => takesOver(taker, giver) || takesSite(taker, giver))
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
  const imageOf = (spec?: ServiceSpec) => spec?.TaskTemplate.ContainerSpec?.Image;
  const parties = handovers.flatMap(({ giver, taker }) => [giver, taker]);
  const risksData = ({ step, after }: Party): boolean =>
    after !== undefined &&
    step.hasWritten === true &&
    parties.some(
      ({ before }) =>
        imageOf(before) !== imageOf(after) &&
        writtenOnlyBy(after, undefined).some((name) => writes(before, name)),
    );
  const staysChanged = ({ kind: noun, hasWritten, state }: Step) =>
    noun === 'service' && hasWritten && state !== 'rolled-back';
  return (
    kind === 'deploy' &&
    handovers.length > 0 &&
    historyOf(view, stack).at(-2)?.state === 'succeeded' &&
    !parties.some(risksData) &&
    steps.filter(staysChanged).every((step) => parties.some((party) => party.step === step))
  );
}

/** The ports of these handovers that no spec publishes any more, with the services that can have them back. */
export function unclaimedPorts(view: ClusterView, handovers: readonly Handover[]) {
  const isClaimed = (port: number): boolean =>
    [...view.services.all()].some(({ spec }) => publishedPortsOf(spec).includes(port));
  return handovers.flatMap(({ giver, taker }) => {
    const service = view.serviceByName(giver.step.name);
    if (service === undefined || replicasMaxOf(service.spec) === 0) return [];
    // Any update would start a failed version again.
    if (isHalted(service) || latestRollout(view, service).stage === 'paused') return [];
    const ports = (giver.before?.EndpointSpec?.Ports ?? []).filter(
      ({ PublishedPort = 0 }) =>
        publishedPortsOf(taker.after).includes(PublishedPort) && !isClaimed(PublishedPort),
    );
    return ports.length > 0 ? { service, ports } : [];
  });
}

/** Gives one service its unclaimed ports back, and returns the note that says so. */
export function reclaimPorts(transaction: Transaction, handovers: readonly Handover[]): string | undefined {
  for (const { service, ports } of unclaimedPorts(transaction.view, handovers)) {
    const { spec, version } = service;
    const EndpointSpec = { ...spec.EndpointSpec, Ports: [...(spec.EndpointSpec?.Ports ?? []), ...ports] };
    const { changes, refusals } = planUpdate(
      transaction.context,
      service,
      { ...spec, EndpointSpec },
      { version },
    );
    if (refusals.length > 0) continue;
    transaction.add(changes);
    return `Service ${spec.Name} has port ${ports.map(({ PublishedPort }) => PublishedPort).join(', ')} again.`;
  }
  return undefined;
}

export const handoverNote = ({ giver, taker }: Handover): string =>
  `Service ${giver.step.name} has made way for ${taker.step.name}, which is not known to work.`;
