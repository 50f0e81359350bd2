/**
 * An ordinary update keeps an old task until the new one has a node and an image. A handover, a change of mode and a job on
 * an exclusive volume stop a service first, so a deployment makes sure of both before it changes any service.
 */
import { givesUp, mountedDataOf, publishedPortsOf, takesOver } from '#libs/compose/changes';
import { describeError, type ClusterView, type ServiceSpec, type Task } from '#libs/model';
import {
  isLive,
  isLostVolume,
  isScheduled,
  limits,
  referenceTo,
  runs,
  type NodeReference,
} from '#libs/orchestrator';
import type { NodeVolumes } from '../../data/volumes/node-volumes.js';
import { fitOf } from '../../objects/services/admission/dry-run.js';
import type { FitInput } from '../../scheduling/placement/check-fit.js';
import { rollbackConfigOf } from './consequences.js';
import { changeOf, type Step, type DeployedService, type Deployment } from './deployment-table.js';
import { successorsOf } from './handover-order.js';
import { ownersOf } from './job-holds.js';
import { refusal } from '../refusal.js';

const answerMs = 10_000;

type Plan = Pick<Deployment, 'kind' | 'steps' | 'content' | 'data'>;

/** Why a deployment cannot begin yet. It fails with the `reason` once that has lasted for `waitMs`. */
export interface Obstacle {
  name: string;
  text: string;
  reason?: string;
  waitMs: number;
}

/** Null while the node pulls. Otherwise the error, or undefined if nothing is known against the image. */
type PullResult = string | null | undefined;

export class SuccessorImages {
  /** By the entry in the deployment's content. */
  readonly #pulls = new WeakMap<object, PullResult>();
  readonly #nodes: Pick<NodeVolumes, 'ask'>;
  readonly #onEnd: (() => void) | undefined;

  constructor(nodes: Pick<NodeVolumes, 'ask'>, onEnd?: () => void) {
    this.#nodes = nodes;
    this.#onEnd = onEnd;
  }

  pull(service: DeployedService, node: NodeReference): PullResult {
    if (!this.#pulls.has(service)) {
      this.#pulls.set(service, null);
      void this.#errorOf(service, node).then((error) => {
        this.#pulls.set(service, error);
        this.#onEnd?.();
      });
    }
    return this.#pulls.get(service);
  }

  async #errorOf({ spec, auth }: DeployedService, node: NodeReference): Promise<string | undefined> {
    const body = { image: spec.TaskTemplate.ContainerSpec?.Image, auth };
    const ask = (route: string, ms: number) =>
      this.#nodes.ask({
        node,
        method: 'POST',
        path: `/successor/${route}`,
        body,
        signal: AbortSignal.timeout(ms),
      });
    try {
      await ask('image', limits.startMs);
      return undefined;
    } catch (error) {
      // Report the error only if the node lacks the image, because a task falls back to a local one. Silence proves
      // nothing.
      return (await ask('has-image', answerMs).catch(() => true)) ? undefined : describeError(error);
    }
  }
}

export function obstacleOf(
  input: FitInput & { images?: Pick<SuccessorImages, 'pull'> | undefined },
  deployment: Readonly<Deployment>,
): Obstacle | undefined {
  const { kind, steps, cancel } = deployment;
  if (kind !== 'deploy' || cancel !== undefined || steps.some(({ state }) => state !== 'queued'))
    return undefined;
  const obstacles = fitsOf(input, deployment).flatMap(({ service, stopped, fit }): Obstacle | [] => {
    const { Name: name, TaskTemplate } = service.spec;
    const reasonOf = (cause: string): string =>
      `${name}: ${cause}. No service was changed, because ${stopped} would stop for it`;
    const node = [...input.view.nodes.all()].find((each) => each.description.hostname === fit.nodes[0]?.node);
    if (node === undefined)
      return {
        name,
        text: 'waiting for a node',
        reason: reasonOf(fit.reason ?? 'no node accepts it'),
        waitMs: limits.shortWaitMs,
      };
    const error = input.images?.pull(service, referenceTo(node));
    if (error === undefined) return [];
    const text = `getting its image on ${node.description.hostname}`;
    return error === null
      ? { name, text, waitMs: Infinity }
      : {
          name,
          text,
          reason: reasonOf(`cannot get image ${TaskTemplate.ContainerSpec?.Image}: ${error}`),
          waitMs: 0,
        };
  });
  return obstacles.toSorted((a, b) => a.waitMs - b.waitMs)[0];
}

/** True if the service mounts a volume that an undo left half restored. It fits nowhere until the next undo restores it. */
const awaitsRestore = (view: ClusterView, { data }: Plan, spec: ServiceSpec): boolean =>
  mountedDataOf(spec).some(
    ({ name }) => isLostVolume(view, name) && data?.volumes.some((each) => each.name === name),
  );

/** Throws if an undo would stop a service for one that fits on no node. The client checks the images. */
export function requireRoom(input: FitInput, undo: Plan): void {
  const { service, stopped, fit } =
    fitsOf(input, undo).find(
      (each) => each.fit.placed === 0 && !awaitsRestore(input.view, undo, each.service.spec),
    ) ?? {};
  if (service !== undefined)
    throw refusal(`the undo would stop ${stopped}, and ${service.spec.Name} could not start: ${fit!.reason}`);
}

/** Notes the services of an undo that do not fit. Their old tasks stay. */
export function misfitNotes(input: FitInput, undo: Plan): string[] {
  const { steps, content } = undo;
  const changed = changedServices(steps);
  const specs = content.services.flatMap(({ spec }) =>
    changed.includes(spec.Name) &&
    !isScheduled(input.view, { spec }) &&
    !awaitsRestore(input.view, undo, spec)
      ? { ...spec, UpdateConfig: rollbackConfigOf(input.view, spec) }
      : [],
  );
  const removed = changed.filter((name) => !specs.some(({ Name }) => Name === name));
  return (fitOf(input, specs, removed)?.services ?? []).flatMap(
    ({ name, placed, wanted, reason, stopsFirst }) => {
      if (placed < wanted)
        return `Service ${name} does not fit: ${placed} of ${wanted} tasks can be placed: ${reason}`;
      return stopsFirst
        ? `Service ${name} is down while its only task is replaced, because no node has room for a second one.`
        : [];
    },
  );
}

const changedServices = (steps: Plan['steps']): string[] =>
  steps.flatMap(({ kind, action, name }) => (kind === 'service' && action !== 'keep' ? name : []));

/** Where the services would run for which another is `stopped`. */
function fitsOf(input: FitInput, plan: Plan) {
  // The room of every service that changes counts as free, so that only a hopeless case is refused.
  const changed = changedServices(plan.steps);
  const givers = plan.steps.filter(
    (step) =>
      step.kind === 'service' &&
      step.action !== 'keep' &&
      (step.stage === 'make-way' || givesUp(changeOf(input.view, plan, step.name))),
  );
  return plan.content.services.flatMap((service) => {
    const stopped = stoppedFor(input.view, plan, service.spec, givers);
    const [fit] =
      (stopped.length > 0 && fitOf(input, [service.spec], [...stopped, ...changed])?.services) || [];
    return fit !== undefined && fit.wanted > 0 ? { service, stopped: stopped[0]!, fit } : [];
  });
}

/** True if the change drops a published port. That takes effect at once, also for the old tasks. */
const losesPort = ({ before, after }: Record<'before' | 'after', ServiceSpec | undefined>): boolean =>
  publishedPortsOf(before).some((port) => !publishedPortsOf(after).includes(port));

/** Includes a task that waits for a node: it would serve again by itself, unlike one that a deployment has removed. */
const servesOrMoves = (task: Readonly<Task>): boolean =>
  runs(task) || (task.cause === 'drain' && isLive(task));

/** The running services that stop before this one starts, or before it can be updated. */
function stoppedFor(
  view: ClusterView,
  deployment: Plan,
  spec: ServiceSpec,
  candidates: readonly Step[],
): string[] {
  const { steps, data } = deployment;
  const step = steps.find(({ stage, name }) => stage === 'services' && name === spec.Name);
  if (step === undefined || isScheduled(view, { spec })) return [];
  const change = changeOf(view, deployment, step.name);
  const stopsItself = (): boolean =>
    step.action === 'recreate' ||
    losesPort(change) ||
    (mountedDataOf(change.before ?? spec).length > 0 &&
      steps.some((job) => ownersOf(view, deployment, job, steps).some((owner) => owner.step === step)));
  const givesWay = (other: Step): boolean =>
    other !== step &&
    (takesOver(change, changeOf(view, deployment, other.name)) ||
      successorsOf(view, deployment, other, steps).includes(step));
  const givers =
    step.action === 'keep' ? [] : [...(stopsItself() ? [step] : []), ...candidates.filter(givesWay)];
  const restored = data?.stops.includes(step.name) && !step.isJob ? [step] : [];
  return [
    ...givers,
    ...restored,
    ...ownersOf(view, deployment, step, steps).map((owner) => owner.step),
  ].flatMap(({ name }) => {
    const live = view.serviceByName(name);
    return live && view.tasksOfService(live.id).some(servesOrMoves) ? name : [];
  });
}
