/**
 * Services that the leader's next pass must plan: those that changed, those whose time has come, and those that wait for
 * something which any change may bring. Planning them alone and planning everything give the same result.
 */
import {
  isTerminal,
  wantedReplicas,
  type AppliedChange,
  type ClusterView,
  type Network,
  type Node,
  type NodeId,
  type Service,
  type ServiceId,
  type StatsReport,
  type Task,
} from '#libs/model';
import {
  cronPauses,
  cronRuns,
  cronSettings,
  requestCounts,
  servicesAffectedBy,
  StoppingWriters,
  volumeHomes,
  volumeLocations,
  stopsTasks,
  lostVolumes,
  volumeLocks,
  volumeMoves,
} from '#libs/orchestrator';
import { NodeLoads } from '#libs/scheduler';
import type { PassPlan } from './pass.js';
import { isUneventful } from './uneventful.js';
import type { Scope } from './loops.js';

export class Agenda {
  readonly #loads = new NodeLoads();
  readonly #stoppingWriters = new StoppingWriters();
  /** Those due now, the longest first. */
  readonly #changed = new Set<ServiceId>();
  /** Of them, those that go first: what is mended or updated does not wait for all that is still to be made. */
  readonly #pressing = new Set<ServiceId>();
  readonly #wakes = new Map<ServiceId, number>();
  readonly #globals = new Set<ServiceId>();
  #refused: readonly ServiceId[] = [];
  #nodesHaveLeft = true;

  static of(view: ClusterView): Agenda {
    const agenda = new Agenda();
    for (const _ of agenda.begin(view));
    return agenda;
  }

  /**
   * Begins with everything: nobody knows what the last leader had not planned yet. A node with its tasks at each step; nothing may be
   * planned before the last one.
   */
  *begin(view: ClusterView): Generator<void, void> {
    for (const id of view.serviceIds()) this.#changed.add(id);
    for (const service of view.services.all()) if (isGlobal(service)) this.#globals.add(service.id);
    yield* this.#loads.measureInSteps(view);
    yield* this.#stoppingWriters.findInSteps(view);
  }

  /** `view` shows the store after the changes. */
  follow(view: ClusterView, changes: readonly AppliedChange[]): void {
    this.#loads.follow(view, changes);
    this.#stoppingWriters.follow(view, changes);
    for (const change of changes) this.#note(view, change);
    this.#noteVolumes(view, changes);
    for (const { after } of cronRuns.changesIn({ changes })) if (after) this.#press(after.serviceId);
    for (const { before, after } of cronPauses.changesIn({ changes })) this.#press((after ?? before)!.id);
    if (cronSettings.changesIn({ changes }).length > 0) this.#noteAll(view);
    for (const { after } of requestCounts.changesIn({ changes })) if (after) this.#press(after.id);
  }

  /** What the nodes measure decides between them, but is no reason to plan. */
  noteUsage(view: ClusterView, nodeId: NodeId, report: StatsReport): void {
    this.#loads.noteUsage(view, nodeId, report);
  }

  /**
   * Services due now. They stay on the agenda until `planned` is called. With more than `tasksMax` tasks between them some are left for
   * the next pass, but never those that wait for something: allocator and scheduler look at all waiting tasks, and need their services.
   */
  due(view: ClusterView, nowMs: number, tasksMax = Infinity): Scope {
    for (const [id, atMs] of this.#wakes) {
      if (atMs > nowMs) continue;
      this.#wakes.delete(id);
      this.#press(id);
    }
    const services = new Set(this.#refused);
    for (const { serviceId } of view.waitingTasks()) services.add(serviceId);
    // Tasks that are still to be made count, too.
    const sizeOf = (id: ServiceId): number => {
      const service = view.services.get(id);
      return 1 + Math.max(view.tasksOfService(id).length, (service && wantedReplicas(service)) ?? 0);
    };
    let waiting = 0;
    for (const id of services) waiting += sizeOf(id);
    // As much again as what comes with every pass: else that would be most of the work.
    let room = Math.max(tasksMax, waiting);
    // The one that has waited longest comes in any case, so that tasks which keep failing starve nobody.
    const [longest] = this.#changed;
    for (const line of [this.#pressing, this.#changed]) {
      for (const id of line) {
        if (services.has(id)) continue;
        if (room <= 0) break;
        services.add(id);
        room -= sizeOf(id);
      }
    }
    if (longest !== undefined) services.add(longest);
    return {
      services: [...services].sort(),
      nodesHaveLeft: this.#nodesHaveLeft,
      loads: this.#loads,
      stoppingWriters: this.#stoppingWriters,
    };
  }

  /** Some of what was due has been left for another pass. */
  get isBehind(): boolean {
    return this.#changed.size > 0;
  }

  /** Call before what a pass planned goes into the store: changes that come of it are on the agenda again. */
  planned({ services }: Scope, { wakes, refused }: Pick<PassPlan, 'wakes' | 'refused'>): void {
    for (const id of services) {
      this.#changed.delete(id);
      this.#pressing.delete(id);
      this.#wakes.delete(id);
    }
    for (const [id, atMs] of wakes) this.#wakes.set(id, atMs);
    this.#refused = refused;
    this.#nodesHaveLeft = false;
  }

  /** The proposal did not reach the store, or not all of it did. */
  failed({ services, nodesHaveLeft }: Scope): void {
    for (const id of services) this.#press(id);
    this.#nodesHaveLeft ||= nodesHaveLeft;
  }

  /** The next time at which something is due without any change. */
  get wakeAtMs(): number | undefined {
    let first: number | undefined;
    for (const atMs of this.#wakes.values()) if (first === undefined || atMs < first) first = atMs;
    return first;
  }

  #press(id: ServiceId): void {
    this.#changed.add(id);
    this.#pressing.add(id);
  }

  #note(view: ClusterView, change: AppliedChange): void {
    switch (change.table) {
      case 'services': {
        this.#changed.add(change.id);
        if (change.after !== undefined && isGlobal(change.after)) this.#globals.add(change.id);
        else this.#globals.delete(change.id);
        return;
      }
      case 'revisions': {
        const revision = change.after ?? change.before;
        if (revision !== undefined) this.#changed.add(revision.serviceId);
        return;
      }
      case 'tasks': {
        const task = change.after ?? change.before;
        if (task === undefined || isUneventful(change)) return;
        if (isPressing(task)) this.#press(task.serviceId);
        else this.#changed.add(task.serviceId);
        if (isOfMissingNode(view, task)) this.#nodesHaveLeft = true;
        return;
      }
      case 'nodes':
        for (const { serviceId } of view.tasksOfNode(change.id)) this.#press(serviceId);
        for (const id of this.#globals) this.#changed.add(id);
        if (change.after === undefined) this.#nodesHaveLeft = true;
        // When the last manager has been upgraded, what a new feature stores about running tasks can be written.
        if (managerFeatures(change.before) !== managerFeatures(change.after)) this.#noteAll(view);
        return;
      case 'networks':
        if (!isSameNetwork(change.before, change.after))
          this.#noteNetwork(view, change.after ?? change.before);
        return;
      case 'clusters':
        // Cluster settings concern every service: the limit of task history, say.
        this.#noteAll(view);
        return;
      case 'secrets':
      case 'configs':
      case 'attachments':
        return;
    }
  }

  #noteAll(view: ClusterView): void {
    for (const id of view.serviceIds()) this.#changed.add(id);
  }

  #noteVolumes(view: ClusterView, changes: readonly AppliedChange[]): void {
    for (const { before, after } of volumeLocations.changesIn({ changes })) {
      const service = view.serviceByName((after ?? before)!.service);
      if (service !== undefined && before !== undefined) this.#changed.add(service.id);
    }
    for (const { before, after } of volumeHomes.changesIn({ changes }))
      for (const id of servicesAffectedBy(view, (after ?? before)!.id)) this.#changed.add(id);
    for (const { before, after } of volumeMoves.changesIn({ changes }))
      if (stopsTasks(before) !== stopsTasks(after)) this.#noteAll(view);
    if (lostVolumes.changesIn({ changes }).length > 0) this.#noteAll(view);
    for (const { before, after } of volumeLocks.changesIn({ changes }))
      if (before?.stopsTasksOn?.join() !== after?.stopsTasksOn?.join()) this.#noteAll(view);
  }

  #noteNetwork(view: ClusterView, network: Readonly<Network> | undefined): void {
    if (network === undefined) return;
    // Services that name no network are on the ingress network.
    const services = network.spec.Ingress ? view.services.all() : view.servicesOfNetwork(network.id);
    for (const { id } of services) this.#changed.add(id);
  }
}

function managerFeatures(node: Readonly<Node> | undefined): string | undefined {
  return node?.manager === undefined ? undefined : (node.description.features ?? []).join();
}

function isGlobal({ spec }: Readonly<Service>): boolean {
  return spec.Mode?.Global !== undefined || spec.Mode?.GlobalJob !== undefined;
}

/** It has ended, or takes the place of another one. */
function isPressing({ status, cause }: Readonly<Task>): boolean {
  return isTerminal(status.state) || (cause !== 'create' && cause !== 'scale');
}

function isOfMissingNode(view: ClusterView, task: Readonly<Task>): boolean {
  return task.nodeId !== undefined && view.nodes.get(task.nodeId) === undefined;
}

/** Blocks of addresses come and go with tasks and concern no service. */
function isSameNetwork(before: Readonly<Network> | undefined, after: Readonly<Network> | undefined): boolean {
  return before?.spec === after?.spec && before?.subnet === after?.subnet && before?.vni === after?.vni;
}
