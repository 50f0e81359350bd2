/**
 * The real planner, jobs, lock and orchestrator, on simulated nodes. A database and its uploads get each write together,
 * and the checks know what was written.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { Grants, Witness } from '#libs/leases';
import {
  EnxameError,
  isWanted,
  type Change,
  type ClusterStore,
  type ClusterView,
  type DivergedItem,
  type NodeId,
  type ServiceSpec,
  type VolumeLoss,
} from '#libs/model';
import {
  completeStandbysOf,
  dataMountsOf,
  homeOf,
  leases,
  promotions,
  volumeLocks,
  type NodeReference,
} from '#libs/orchestrator';
import { World } from '../../../cluster/leader/testing/world.js';
import { resumeKeyOf } from '../../transfers/promotions.js';
import { VolumeLocks } from '../../volumes/volume-locks.js';
import { CopyAges } from '../copy-ages.js';
import { divergedVolumes } from '../diverged-items.js';
import { StandbyImages } from '../image-pulls.js';
import type { JobDependencies } from '../job-dependencies.js';
import { remainingMsOf } from '../lease-endings.js';
import { answerRenewal } from '../lease-renewals.js';
import { mayGoOn, planStandbys, type Job } from '../plan-standbys.js';
import { planRequest, type Consent } from '../promotion-rules.js';
import { standbyFindings } from '../standby-findings.js';
import { StandbyJobs } from '../standby-jobs.js';

/** `writes` are times. */
type Volumes = Map<string, { createdAtMs: number; writes: readonly number[]; promotedFrom?: string }>;

interface Machine {
  volumes: Volumes;
  copies: Map<string, { complete?: Volumes; received?: Volumes; isPromoted?: true }>;
  freeBytes: number;
  missingDisk?: string;
  witness: Witness;
  /** Running containers that are no tasks, and mount all volumes. */
  containers?: string[];
}

export const names = ['rows', 'uploads'];
/** In use on every standby's node. */
export const takenPort = 81;
const volumeBytes = 1_000;

export class StandbyWorld {
  readonly nodesWithoutPorts = new Set<string>();
  readonly world = new World({
    prepareMs: () => 100,
    startMs: () => 100,
    stopMs: () => 500,
    lifeMs: () => 100,
  });
  readonly machines = new Map<string, Machine>();
  /** Called before and after each call to a node and each write of a job. It may throw, or change the world. */
  disturb: (step: string, nodeId?: string) => void = () => undefined;
  /** The jobs catch errors, so a failed check is kept here. */
  readonly #violations: unknown[] = [];
  readonly #jobs: StandbyJobs;
  readonly #images: StandbyImages;
  #running: { job: Job; controller: AbortController; isOrphan?: true } | undefined;
  #removed: { writes: readonly number[] } | undefined;
  /** The planner is pure, and most steps of a job change nothing. */
  #planned: { view: ClusterView; nowMs: number; jobs: Job[] } | undefined;
  pauseMs = 20;
  /** After a round as large as this, the leader does not ask whether the volumes are unchanged. */
  sentBytes = 1e7;
  /** True if the next job begins before the lock of an aborted handover expires. */
  isSuccessorQuick = false;
  isRegistrySilent = false;
  /** Until the next pull. */
  lacksImages = false;
  /** How far the leader's clock is from the true time. */
  clockErrorMs = 0;
  readonly #clock = { nowMs: () => this.world.nowMs + this.clockErrorMs };
  readonly #steadyClock = { nowMs: () => this.world.nowMs };
  readonly #committedAtMs = new Map<string, number>();
  readonly #grants = new Grants(0);
  readonly #ages = new CopyAges(this.#clock, this.#steadyClock);

  constructor(nodes: readonly string[]) {
    const { world } = this;
    for (const name of nodes) this.addNode(name);
    const store: ClusterStore = {
      view: () => world.view,
      watch: () => () => undefined,
      propose: async (changes) => {
        this.#step('before a write');
        if (this.#running?.isOrphan) throw new EnxameError('unavailable', 'this manager is not the leader');
        this.commit(changes);
        this.#step('after a write');
        return { index: world.view.index };
      },
    };
    const nodeCalls: JobDependencies['nodes'] = {
      commit: () => Promise.reject(new Error('a promotion stages nothing')),
      copy: () => Promise.reject(new Error('these services have no anonymous volumes')),
      addressOf: () => ({ host: '', port: 0 }),
      ask: ({ node, path, body, signal }) =>
        this.isRegistrySilent && path.endsWith('/image')
          ? new Promise(() => undefined)
          : path.endsWith('/has-image')
            ? Promise.resolve(!this.lacksImages as never)
            : this.#call(node, path, signal, () => this.#answer(node, path, body) as never),
      facts: (node, name, signal) =>
        this.#call(node, 'facts', signal, () => {
          const { volumes, freeBytes, missingDisk, containers = [] } = this.machines.get(node.id)!;
          const users = containers.map((each) => ({ name: each, isRunning: true }));
          const { createdAtMs, promotedFrom: moveId } = volumes.get(name) ?? {};
          const facts = { name, driver: 'local', isLocal: true, users, labels: {}, isEmpty: false };
          return {
            freeBytes,
            ...(missingDisk && { missingDisk }),
            ...(createdAtMs && { volume: { ...facts, diskBytes: volumeBytes, createdAtMs, moveId } }),
          };
        }),
    };
    const [clock, newId] = [this.#clock, world.newId];
    const locks = new VolumeLocks(store, newId);
    this.#images = new StandbyImages({ store, nodes: nodeCalls, steadyClock: this.#steadyClock });
    this.#jobs = new StandbyJobs({
      store,
      nodes: nodeCalls,
      locks,
      isLeaving: () => false,
      clock,
      steadyClock: this.#steadyClock,
      ages: this.#ages,
      remainingMs: (lease) => remainingMsOf(this.#grants, lease, world.nowMs),
      sleep: async (ms, signal) => {
        this.#pass(ms);
        this.#step('after a wait');
        signal.throwIfAborted();
      },
      newId,
    });
  }

  addNode(name: string): void {
    this.world.addNode(name);
    this.machines.set(name, {
      volumes: new Map(),
      copies: new Map(),
      freeBytes: 1e9 - this.machines.size,
      witness: new Witness(new Grants(0)),
    });
  }

  setManagers(names: readonly string[]): void {
    this.world.commit(
      Array.from(this.world.view.nodes.all(), ({ id }): Change => {
        const manager = names.includes(id) ? { raftId: id, address: id } : undefined;
        return { op: 'patch', table: 'nodes', id, fields: { manager } } as Change;
      }),
    );
  }

  /** Only the database has the label. The web server mounts its volume too, and so belongs to its group. */
  deploy(Labels: Record<string, string> = { 'enxame.standby': '1m' }, Constraints: string[] = []): void {
    for (const [Name, sources] of [
      ['db', ['rows']],
      ['web', names],
    ] as const) {
      const Mounts = sources.map((Source) => ({ Type: 'volume' as const, Source, Target: `/${Source}` }));
      const spec: ServiceSpec = {
        Name,
        Labels: { 'enxame.volumes': 'pinned', ...(Name === 'db' && Labels) },
        Mode: { Replicated: { Replicas: 1 } },
        TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts }, Placement: { Constraints } },
      };
      const known = this.world.view.serviceByName(Name);
      if (known === undefined) this.world.createService(spec);
      else this.world.updateService(known.id, spec);
    }
  }

  /** Empty once the home is forgotten. */
  get home(): string {
    return homeOf(this.world.view, 'rows')?.node?.id ?? '';
  }

  get standby(): string | undefined {
    return completeStandbysOf(this.world.view, 'rows')[0]?.node.id;
  }

  /** The node of each running task, or why the task waits. */
  get places(): string[] {
    return [...this.world.view.tasks.all()]
      .filter(isWanted)
      .map(({ nodeId, status }) => (status.state === 'running' ? nodeId! : (status.error ?? status.state)));
  }

  get findings(): string[] {
    return standbyFindings(this.world.view, this.#clock.nowMs()).map(({ kind, what }) => `${kind}: ${what}`);
  }

  setAvailability(node: string, Availability: 'active' | 'pause' | 'drain'): void {
    this.world.patchNode(node as NodeId, { spec: { Role: 'worker', Availability } });
  }

  /** The cluster counts the node as up until `kill`. */
  silence(node: string): void {
    this.world.killNode(node as NodeId);
  }

  /** Replaces all labels of both services, so that nothing else pins the volumes. */
  relabel(Labels: Record<string, string>): void {
    for (const { id, spec } of this.world.view.services.all())
      this.world.updateService(id, { ...spec, Labels });
  }

  removeServices(): void {
    for (const { id } of this.world.view.services.all()) this.world.removeService(id);
  }

  /** The machines on which a task is running, whether or not the cluster still wants it. */
  get busyNodes(): string[] {
    const running = [...this.world.view.tasks.all()].filter(({ status }) => status.state === 'running');
    return [...new Set(running.map(({ nodeId }) => nodeId!))].filter((id) => !this.world.agents.isDead(id));
  }

  kill(node: string): void {
    for (const copy of this.machines.get(node)!.copies.values()) delete copy.received;
    this.world.killNode(node as NodeId);
    this.world.declareDown(node as NodeId);
  }

  revive(node: string): void {
    this.world.reviveNode(node as NodeId);
    this.#setDivergedAside();
  }

  /** The running job can no longer store anything, and its lock expires. */
  loseLeader(): void {
    if (this.#running === undefined) return;
    this.#running.isOrphan = true;
    this.#running.controller.abort();
  }

  /** Scales the services to zero, and removes the database's volume. Returns that volume. */
  removeRows(): NonNullable<ReturnType<Volumes['get']>> {
    const { world } = this;
    for (const { id, spec } of world.view.services.all())
      world.updateService(id, { ...spec, Mode: { Replicated: { Replicas: 0 } } });
    world.runFor(5_000);
    const { volumes } = this.machines.get(this.home)!;
    const removed = volumes.get('rows')!;
    volumes.delete('rows');
    return (this.#removed = removed);
  }

  promote(consent: Consent = {}, loss?: VolumeLoss): void {
    this.commit(planRequest(this.world.view, 'rows', consent, loss));
  }

  /** Stores the changes, and lets a second pass. */
  commit(changes: readonly Change[]): void {
    const { world } = this;
    const [before, home] = [world.view, homeOf(world.view, 'rows')?.node?.id];
    world.commit(changes);
    this.#ages.observe(world.view);
    try {
      if (home !== undefined && home !== (this.home || home)) this.#checkPromotion(home);
      else if (
        home !== undefined &&
        world.agents.isDead(home) &&
        // The home may be lost between its answer and the write.
        this.#running?.job.kind !== 'regroup' &&
        completeStandbysOf(before, 'rows').length > 0
      )
        expect(this.standby, 'the standby of a node that is down').to.not.equal(undefined);
    } catch (error) {
      this.#violations.push(error);
    }
    world.settle();
    this.#pass(1_000);
  }

  /** Does what the leader's loop would do in this time. */
  async runFor(ms: number): Promise<void> {
    const { world } = this;
    for (const untilMs = world.nowMs + ms; world.nowMs < untilMs; ) {
      await Promise.race([this.#images.keep(this.#plan()), ...(this.isRegistrySilent ? [sleep(1)] : [])]);
      const due = this.#plan().filter((each) => this.#jobs.isDue(each));
      // This world runs one job at a time, and the end of a lease waits for the others.
      const job = due.find(({ kind }) => kind !== 'end-lease') ?? due[0];
      const key = job?.kind === 'handover' && resumeKeyOf(world.view, job.standbyId);
      if ([...volumeLocks.rows(world.view).all()].some(({ resumeKey }) => resumeKey && resumeKey !== key))
        this.#expireLocks();
      else if (job === undefined) this.#pass(5_000);
      else {
        this.#running = { job, controller: new AbortController() };
        await this.#jobs.run(job, this.#running.controller.signal).catch(() => undefined);
        this.#running = undefined;
        if (key && this.isSuccessorQuick) this.commit([]);
        else this.#expireLocks();
      }
      if (this.#violations.length > 0) throw this.#violations[0];
    }
  }

  #expireLocks(): void {
    this.commit(Array.from(volumeLocks.rows(this.world.view).all(), ({ id }) => volumeLocks.delete(id)));
  }

  #plan(): Job[] {
    const { world } = this;
    if (
      this.#planned?.view === world.view &&
      this.#planned.nowMs === this.#clock.nowMs() &&
      this.#ages.corrections(world.view).length === 0
    )
      return this.#planned.jobs;
    for (let pass = 0; pass < 20; pass++) {
      const corrections = this.#ages.corrections(world.view);
      if (corrections.length > 0) this.commit(corrections);
      const { changes, jobs } = planStandbys({
        view: world.view,
        nowMs: this.#clock.nowMs(),
        newId: world.newId,
      });
      if (changes.length === 0)
        return (this.#planned = { view: world.view, nowMs: this.#clock.nowMs(), jobs }).jobs;
      this.commit(changes);
    }
    this.#violations.push(new Error('the planner never comes to rest'));
    return [];
  }

  #pass(ms: number): void {
    const { world } = this;
    for (const { nodeId, status, serviceId } of world.view.tasks.all()) {
      if (status.state !== 'running' || serviceId !== 'db' || world.agents.isDead(nodeId!)) continue;
      const { volumes } = this.machines.get(nodeId!)!;
      // Ignore writes on a former home node. Its volumes are already superseded, and it kills the task on its return.
      if (nodeId !== this.home) continue;
      for (const name of names) {
        const volume = volumes.get(name) ?? { createdAtMs: world.nowMs, writes: [] };
        volumes.set(name, { ...volume, writes: [...volume.writes, world.nowMs] });
      }
    }
    world.runFor(ms);
    this.#setDivergedAside();
    this.renewLeases();
    const strays = [...world.view.tasks.all()].filter(
      (task) =>
        isWanted(task) &&
        dataMountsOf(world.view, task).some(({ localVolume = '' }) => names.includes(localVolume)) &&
        task.status.state === 'running' &&
        task.nodeId !== (this.home || task.nodeId),
    );
    if (strays.length > 0)
      this.#violations.push(new Error(`a task runs on ${strays[0]!.nodeId}, away from its data`));
  }

  renewLeases({ isLong = false } = {}): void {
    const { world } = this;
    for (const { id, holderId: nodeId, volumes, standbyId } of leases.rows(world.view).all()) {
      if (world.agents.isDead(nodeId)) continue;
      const request = {
        nodeId,
        renewal: { held: [id], volumes, isLong },
        wallMs: this.#clock.nowMs(),
      };
      world.commit(
        answerRenewal(world.view, { ...request, grants: this.#grants, nowMs: world.nowMs }).changes,
      );
      this.machines.get(this.standby ?? '')?.witness.renew(standbyId, world.nowMs);
    }
  }

  #checkPromotion(formerHome: string): void {
    const [promotion] = [...promotions.rows(this.world.view).all()].sort((a, b) => b.version - a.version);
    const written = (this.#removed ?? this.machines.get(formerHome)!.volumes.get('rows')!).writes;
    const [rows, uploads] = names.map((name) => this.machines.get(this.home)!.volumes.get(name)!.writes);
    expect(uploads, 'both volumes are of one instant').to.deep.equal(rows);
    expect(rows, 'the writes are an unbroken prefix').to.deep.equal(written.slice(0, rows!.length));
    const { sinceMs = Infinity, untilMs = 0 } = promotion!.loss ?? {};
    const unreported = written
      .slice(rows!.length)
      .map((atMs) => atMs + this.clockErrorMs)
      .filter((atMs) => atMs < sinceMs || atMs > untilMs);
    expect(unreported, 'writes that were lost and not reported').to.deep.equal([]);
    if (promotion!.cause !== 'failover')
      expect(promotion!.loss, 'a loss without consent').to.equal(undefined);
  }

  #setDivergedAside(): void {
    const { view, agents } = this.world;
    for (const id of divergedVolumes.ids(view)) {
      const item = divergedVolumes.build(view, id) as DivergedItem | undefined;
      if (item === undefined || agents.isDead(item.nodeId)) continue;
      const { volumes } = this.machines.get(item.nodeId)!;
      for (const { name, keptAs } of item.volumes) {
        const volume = volumes.get(name);
        if (volume === undefined || volume.createdAtMs > item.createdByMs) continue;
        volumes.set(keptAs, volume).delete(name);
      }
    }
  }

  /** The loop plans after every change, and aborts a job that is no longer wanted. */
  #step(name: string, nodeId?: string): void {
    this.disturb(name, nodeId);
    const running = this.#running;
    if (running === undefined || running.isOrphan) return;
    const wanted = this.#plan().find(({ standbyId }) => standbyId === running.job.standbyId);
    if (!mayGoOn(running.job, wanted)) running.controller.abort();
  }

  async #call<T>(node: NodeReference, path: string, signal: AbortSignal, work: () => T): Promise<T> {
    const step = path.split('?')[0]!.split('/').at(-1);
    this.#step(`before ${step}`, node.id);
    signal.throwIfAborted();
    if (this.world.agents.isDead(node.id))
      throw new EnxameError('unavailable', `node ${node.id} does not answer`);
    const result = work();
    this.#pass(100);
    this.#step(`after ${step}`);
    return result;
  }

  #answer(node: NodeReference, path: string, body: unknown): unknown {
    if (path.endsWith('/image')) this.lacksImages = false;
    const [, id = '', , step = 'discard', query] = path.split(/[/?]/);
    if (step === 'adopt-lease') return true;
    if (id === 'standby') return null;
    if (step === 'directories') return [];
    if (
      step === 'obstacle' &&
      (body as { ports: { port: number }[] }).ports.some(({ port }) => port === takenPort)
    )
      return 'the port is in use';
    if (step === 'obstacle') return this.nodesWithoutPorts.has(node.id) ? 'the port is in use' : null;
    const { volumes, copies, freeBytes, witness } = this.machines.get(node.id)!;
    const request = body as {
      volumes: never[];
      sourceId: NodeId;
      suffix: string;
      only?: string;
      afterLease?: boolean;
    };
    if (step === 'offer' && !request.volumes.every((name) => volumes.has(name)))
      throw new EnxameError('not-found', 'no such volume');
    if (step === 'offer')
      return {
        ticket: '',
        volumes: request.volumes.map((name) => ({ name, labels: {}, ...volumes.get(name)! })),
      };
    if (step === 'unchanged') {
      const sent = [...this.machines.values()].find((each) => each.copies.has(id))?.copies.get(id)?.complete;
      return names.every((name) => volumes.has(name) && sent?.get(name) === volumes.get(name))
        ? 'round'
        : null;
    }
    if (step === 'confirm') {
      if (copies.get(id)?.isPromoted || freeBytes < volumeBytes) return false;
      witness.resume(id);
      return Boolean(this.#committedAtMs.set(id, this.world.nowMs - 100));
    }
    if (step === 'kill') return (this.machines.get(node.id)!.containers = []);
    if (step === 'age')
      return {
        ageMs: this.world.nowMs - (this.#committedAtMs.get(id) ?? this.world.nowMs),
        isCounted: this.#committedAtMs.has(id),
      };
    if (query === 'automatic=1') witness.requireNoReboot(id, this.world.nowMs);
    if (step === 'revoke') return witness.revoke(id, this.world.nowMs);
    if (request?.afterLease) witness.requireEnded(id, this.world.nowMs);
    if (step === 'discard') return copies.delete(id);
    const copy = copies.get(id) ?? {};
    copies.set(id, copy);
    if (step === 'fetch') {
      if (copy.isPromoted)
        throw new EnxameError('failed-precondition', 'promoted already', {
          fault: { kind: 'copy-promoted' },
        });
      if (freeBytes < volumeBytes)
        throw new EnxameError('resource-exhausted', 'not enough disk space', {
          fault: { kind: 'disk', problem: 'full' },
        });
      if (this.world.agents.isDead(request.sourceId))
        throw new EnxameError('unavailable', 'the connection was lost');
      const source = this.machines.get(request.sourceId)!.volumes;
      copy.received = new Map(names.map((name) => [name, source.get(name)!]));
      return { takenAfterMs: 0, pauseMs: this.pauseMs, sentBytes: this.sentBytes };
    }
    if (step === 'commit') {
      this.#committedAtMs.set(id, this.world.nowMs - 300);
      if (copy.received === undefined) throw new EnxameError('conflict', 'the copy was interrupted');
      return (copy.complete = copy.received);
    }
    if (step === 'keep') {
      for (const [name, volume] of copy.complete ?? [])
        if (name === (request.only ?? name)) volumes.set(name + request.suffix, volume);
      return null;
    }
    if (step === 'take-over') {
      if (node.id === this.home) this.#violations.push(new Error('the volumes in use were made a standby'));
      copy.complete ??= new Map(names.map((name) => [name, volumes.get(name)!]));
      return names.map((name) => volumes.delete(name));
    }
    // A real node refuses too, but the leader must not rely on that.
    if (copy.complete === undefined) this.#violations.push(new Error('an incomplete copy was promoted'));
    copy.isPromoted = true;
    for (const [name, { writes }] of copy.complete!)
      if (volumes.get(name)?.promotedFrom !== id)
        volumes.set(name, { writes, createdAtMs: this.world.nowMs, promotedFrom: id });
    return null;
  }
}
