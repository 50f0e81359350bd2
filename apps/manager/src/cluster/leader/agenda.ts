/**
 * Tracks the services that the leader's next pass must plan: those that changed, those whose timer is due, and those
 * that wait for something that any change may provide. Planning only these gives the same result as planning all
 * services.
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
  releaseRequests,
  requestCounts,
  servicesAffectedBy,
  standbys,
  StoppingWriters,
  volumeHomes,
  volumeLocations,
  stopsTasks,
  heldServices,
  leases,
  lostVolumes,
  volumeLocks,
  volumeMoves,
} from '#libs/orchestrator';
import { NodeLoads } from '#libs/scheduler';
import { deployments, judgedSteps } from '../../releases/deployments/deployment-table.js';
import type { PassPlan } from './pass.js';
import { needsNoDecision } from './relevant-events.js';
import type { Scope } from './loops.js';

export class Agenda {
  readonly #loads = new NodeLoads();
  readonly #stoppingWriters = new StoppingWriters();
  /** The services that are due now, longest waiting first. */
  readonly #changed = new Set<ServiceId>();
  /**
   * The subset of `#changed` that is planned first, so that repairs and updates do not wait behind the creation of new
   * tasks.
   */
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
   * Puts every service on the agenda, because it is unknown what the previous leader left unplanned. Each step
   * processes one node with its tasks. Nothing may be planned before the last step.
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
    for (const { after } of releaseRequests.changesIn({ changes })) if (after?.watch) this.#press(after.id);
    for (const { before, after } of deployments.changesIn({ changes })) {
      // Once a deployment has ended, the new nodes of its services' data are recorded.
      const judged = judgedSteps(after).length === 0 ? judgedSteps(before) : [];
      const released =
        after?.state === 'succeeded' ? after.steps.filter(({ stage }) => stage === 'services') : [];
      for (const { objectId } of [...judged, ...released]) this.#press(objectId as ServiceId);
    }
  }

  /** Records a node's measured usage. It affects the choice between nodes, but does not trigger planning. */
  noteUsage(view: ClusterView, nodeId: NodeId, report: StatsReport): void {
    this.#loads.noteUsage(view, nodeId, report);
  }

  /** Has the service planned at `atMs`, unless it is planned before that. */
  wake(id: ServiceId, atMs: number): void {
    this.#wakes.set(id, Math.min(atMs, this.#wakes.get(id) ?? Infinity));
  }

  /**
   * Returns the services that are due now. They stay on the agenda until `planned` is called. If they have more than
   * `tasksMax` tasks in total, some are left for the next pass. Waiting services are always included, because the
   * allocator and the scheduler process all waiting tasks and need their services.
   */
  due(view: ClusterView, nowMs: number, tasksMax = Infinity): Scope {
    for (const [id, atMs] of this.#wakes) {
      if (atMs > nowMs) continue;
      this.#wakes.delete(id);
      this.#press(id);
    }
    const services = new Set(this.#refused);
    for (const { serviceId } of view.waitingTasks()) services.add(serviceId);
    // Count the tasks that are still to be created, too.
    const sizeOf = (id: ServiceId): number => {
      const service = view.services.get(id);
      return 1 + Math.max(view.tasksOfService(id).length, (service && wantedReplicas(service)) ?? 0);
    };
    let waiting = 0;
    for (const id of services) waiting += sizeOf(id);
    // Take at least as many new tasks as the waiting services have. Those services are replanned in every pass, and
    // would otherwise use most of its time.
    let room = Math.max(tasksMax, waiting);
    // Always include the longest-waiting service, so that tasks that keep failing cannot starve other services.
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

  /** True if some due services were left for another pass. */
  get isBehind(): boolean {
    return this.#changed.size > 0;
  }

  /**
   * Call before the pass's changes are written to the store, so that those changes put their services on the agenda
   * again.
   */
  planned({ services }: Scope, { wakes, refused }: Pick<PassPlan, 'wakes' | 'refused'>): void {
    for (const id of services) {
      this.#changed.delete(id);
      this.#pressing.delete(id);
      this.#wakes.delete(id);
    }
    for (const [id, atMs] of wakes) this.wake(id, atMs);
    this.#refused = refused;
    this.#nodesHaveLeft = false;
  }

  /** Puts the services back on the agenda. Call if the pass failed, or if its changes were not all stored. */
  failed({ services, nodesHaveLeft }: Scope): void {
    for (const id of services) this.#press(id);
    this.#nodesHaveLeft ||= nodesHaveLeft;
  }

  /** The next time at which a service becomes due without any change in the store. */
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
        if (task === undefined || needsNoDecision(change, view)) return;
        if (isPressing(task)) this.#press(task.serviceId);
        else this.#changed.add(task.serviceId);
        if (isOfMissingNode(view, task)) this.#nodesHaveLeft = true;
        return;
      }
      case 'nodes':
        for (const { serviceId } of view.tasksOfNode(change.id)) this.#press(serviceId);
        for (const id of this.#globals) this.#changed.add(id);
        if (change.after === undefined) this.#nodesHaveLeft = true;
        // Once the last manager is upgraded, a new feature's data about running tasks can be written, so replan
        // everything.
        if (managerFeatures(change.before) !== managerFeatures(change.after)) this.#noteAll(view);
        return;
      case 'networks':
        if (!isSameNetwork(change.before, change.after))
          this.#noteNetwork(view, change.after ?? change.before);
        return;
      case 'clusters':
        // Cluster settings, such as the task history limit, affect every service.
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
    for (const { before, after } of heldServices.changesIn({ changes }))
      this.#changed.add((after ?? before)!.id as ServiceId);
    for (const { before, after } of standbys.changesIn({ changes }))
      if (before?.isDiscarded !== after?.isDiscarded || before?.volumes.join() !== after?.volumes.join())
        for (const name of [before, after].flatMap((row) => row?.volumes ?? []))
          for (const id of servicesAffectedBy(view, name)) this.#changed.add(id);
    for (const { before, after } of leases.changesIn({ changes }))
      for (const name of after === undefined ? before!.volumes : [])
        for (const id of servicesAffectedBy(view, name)) this.#changed.add(id);
    if (lostVolumes.changesIn({ changes }).length > 0) this.#noteAll(view);
    for (const { before, after } of volumeLocks.changesIn({ changes }))
      if (
        before?.stopsTasksOn?.join() !== after?.stopsTasksOn?.join() ||
        before?.spares?.join() !== after?.spares?.join()
      )
        this.#noteAll(view);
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

/** True if the task has ended, or replaces another task. */
function isPressing({ status, cause }: Readonly<Task>): boolean {
  return isTerminal(status.state) || (cause !== 'create' && cause !== 'scale');
}

function isOfMissingNode(view: ClusterView, task: Readonly<Task>): boolean {
  return task.nodeId !== undefined && view.nodes.get(task.nodeId) === undefined;
}

/** Ignores address blocks, which are allocated and freed with tasks and do not affect any service. */
function isSameNetwork(before: Readonly<Network> | undefined, after: Readonly<Network> | undefined): boolean {
  return before?.spec === after?.spec && before?.subnet === after?.subnet && before?.vni === after?.vni;
}
