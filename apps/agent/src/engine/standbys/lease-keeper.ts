/** Renews this node's leases with the leader and with the nodes of the standbys. It does nothing on a node without leases. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Turns } from '#libs/concurrency';
import { send } from '#libs/http';
import { LeaseHolder, leaseMs, renewEveryMs, type LeaseTerms } from '#libs/leases';
import type { Log } from '#libs/log';
import { splitHostPort, volumeCopies, type HandoverItem, type MachineStop } from '#libs/model';
import type { ContainerRuntime } from '#libs/runtime';
import type { ClusterAccess } from '../../node/cluster-access.js';
import { connectToSource } from '../volumes/live-move-routes.js';
import { CutOffPause, isAnyReachable, type PauseDependencies } from './cut-off-pause.js';
import { HandoverWait } from './handover-wait.js';
import { readLeases, writeLeases } from './lease-file.js';
import { faultOfDisk } from './node-faults.js';

interface KeeperOptions {
  stateDir: string;
  fences: ContainerRuntime['fences'];
  cluster: ClusterAccess;
  /** Freezes the writers of the volumes during `work`. */
  freeze?: PauseDependencies['freeze'];
  /** The addresses of the other managers. */
  managers?(): string[];
  /** Called before each renewal, with whether there is a `diskFault`. */
  reportDisk?(hasFailed: boolean): void;
  log: Log;
}

const witnessWaitMs = 5_000;
/** Enough for an election on an idle machine. */
const restartWaitMsMin = 5_000;
/**
 * Leaves time for a second renewal: a leader does not answer one that it cannot store, and the session waits 10
 * seconds.
 */
const restartWaitMsMax = 15_000;
const stopQueries = { reboot: '?rebooting=1', poweroff: '?poweroff=1' };
const pollMs = 250;
/** Quick retries to confirm a new lease, which a starting container can delay. No failover is possible until then. */
const confirmation = { everyMs: 100, triesMax: 50 };

export class LeaseKeeper {
  readonly #options: KeeperOptions;
  readonly #renewals = new Turns();
  readonly #saves = new Turns();
  /** The steps that are running, and those that have failed since they last succeeded. */
  readonly #busy = new Set<string>();
  readonly #failing = new Set<string>();
  readonly #pause: CutOffPause;
  #holder!: LeaseHolder;
  #isOffered = false;
  #expected: HandoverItem[] = [];
  #isStopped = false;
  #machineStop: MachineStop | undefined;
  #isLapsing = false;
  /** Marks all further renewals as part of the restart, because an ordinary one tells the leader that it is over. */
  #isRestarting = false;
  #diskFault: string | undefined;
  /** Renewals to send after a reboot even if the disk has failed, because the leader and the standbys wait for them. */
  #renewalsOwed = 0;
  /** Counts the changes of the leader's list, because a renewal that is on its way may miss one. */
  #offers = 0;
  #quickTriesLeft = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: KeeperOptions) {
    this.#options = options;
    const { fences, freeze = (_volumes, work) => work(), managers = () => [], log } = options;
    this.#pause = new CutOffPause({
      leases: () => this.#holder.leases,
      leftMs: (volume) => (fences.get(volume) ?? Infinity) - fences.nowMs(),
      reachesAnyPeer: ({ witness: { host, port } }) =>
        isAnyReachable([{ host, port }, ...managers().map((each) => splitHostPort(each))]),
      freeze,
      sleep: (ms) => sleep(ms, undefined, { ref: false }),
      log,
    });
  }

  /** Call it before any container can start. */
  start(): void {
    const { stateDir, fences } = this.#options;
    this.#holder = new LeaseHolder(fences, readLeases(stateDir), (volume) => fences.isWritten(volume));
    if (this.volumes.some((volume) => fences.get(volume) === 0)) this.#renewalsOwed = 2;
    this.renewNow();
  }

  /** Stops renewing. The volumes keep their deadlines. */
  stop(): void {
    this.#isStopped = true;
    this.#pause.stop();
    clearTimeout(this.#timer);
  }

  /** Call it whenever the leader's list of this node's leases changes. */
  follow(isOffered: boolean): void {
    this.#isOffered = isOffered;
    this.#offers++;
    this.#quickTriesLeft = confirmation.triesMax;
    this.renewNow();
  }

  /** For volumes that a handover brings to this node. See `LeaseHolder.adopt`. */
  adopt(lease: LeaseTerms): Promise<boolean> {
    return this.#renewals
      .take(async () => {
        if (lease.volumes.some((name) => this.#options.fences.isWritten(name)) || !this.#holder.adopt(lease))
          return false;
        await this.#save();
        return true;
      })
      .finally(() => this.#renewIn(pollMs));
  }

  /** A shutdown waits for the handover of these volumes, even if they have no lease. */
  expectHandover(items: HandoverItem[]): void {
    this.#expected = items;
  }

  get leavingVolumes(): string[] {
    return [...new Set([...this.volumes, ...this.#expected.flatMap(({ volumes }) => volumes)])];
  }

  /** Starts each step of a renewal separately, so that a slow leader, standby or disk does not hold up the others. */
  renewNow(): void {
    clearTimeout(this.#timer);
    this.#options.reportDisk?.(this.diskFault !== undefined);
    const holder = this.#holder;
    const hasWork =
      this.#isOffered || !holder.isSaved || holder.renewal(() => true, false).volumes.length > 0;
    if (this.#isStopped || !hasWork) return;
    if (!this.#isLapsing) this.#renewIn(renewEveryMs);
    this.#attempt('write to the disk', () => this.#checkDisk());
    if (this.diskFault !== undefined) return;
    for (const lease of holder.leases) this.#pause.asked(lease);
    this.#attempt('renew the leases with the leader', () => this.#askLeader());
    for (const lease of holder.leases)
      this.#attempt(`renew the lease of volume ${lease.volumes[0]} with its standby`, () =>
        this.#askWitness(lease),
      );
  }

  /**
   * Asks for leases that last through a slow restart. Retries, because the leader's daemon may be restarting too. If it
   * throws, the node still has its ordinary leases.
   */
  async beforeRestart(): Promise<void> {
    if (this.#holder.leases.length === 0) return;
    const startedAtMs = this.#options.fences.nowMs();
    this.#isRestarting = true;
    let isExtended = false;
    do {
      this.#attempt('extend the leases', async () => {
        await this.#askLeader();
        isExtended = true;
      });
      await sleep(pollMs);
      if (isExtended) return;
    } while (this.#mayDelayRestart(startedAtMs));
    throw new Error('no leader has answered');
  }

  /** Set while a node with leases cannot write to its disk. It must then count as lost, so that the standbys take over. */
  get diskFault(): string | undefined {
    // Ignore leases without a deadline: they were never saved, so no standby would take over.
    const isFenced = (volume: string): boolean => this.#options.fences.get(volume) !== undefined;
    return this.#diskFault !== undefined && this.#renewalsOwed <= 0 && this.volumes.some(isFenced)
      ? `${this.#diskFault}. This node stays out of its cluster until that is repaired, so that the standbys of its volumes take over`
      : undefined;
  }

  get volumes(): string[] {
    return this.#holder.leases.flatMap((lease) => lease.volumes);
  }

  /** Whether a lease still lets this node write. */
  get isRunning(): boolean {
    const { fences } = this.#options;
    return this.volumes.some((volume) => (fences.get(volume) ?? 0) > fences.nowMs());
  }

  /** Tells the standbys' nodes with every renewal from now on, because there may be no leader to tell. */
  announceStop(reason: MachineStop): void {
    this.#machineStop = reason;
    this.#pause.stop();
    this.renewNow();
  }

  /**
   * Waits for the leader's list of leases. A newly started agent has no session yet in which to announce a shutdown.
   */
  async untilOffered(): Promise<void> {
    for (
      let waitedMs = 0;
      waitedMs < leaseMs && !this.#isOffered && this.volumes.length > 0;
      waitedMs += pollMs
    )
      await sleep(pollMs);
  }

  /** Waits until the standbys have taken over, which needs the containers to stop. False if the wait ran out. */
  async untilHandedOver(): Promise<boolean> {
    const wait = new HandoverWait(this.#machineStop);
    while (!wait.isOver) {
      if (!this.#isOffered && this.#expected.length === 0) return true;
      this.#isLapsing = wait.letsLeasesLapse;
      await sleep(pollMs);
      const awaited = this.#expected.filter(({ isOnlyWay }) => isOnlyWay);
      wait.add(pollMs, {
        hasLeader: this.#options.cluster.session?.connected === true,
        isOnlyWay: awaited.length > 0,
        patienceMs: Math.max(...awaited.map(({ patienceMs = Infinity }) => patienceMs)),
      });
    }
    this.#options.log('warn', 'there is no word that the standbys have taken over', {
      volumes: this.leavingVolumes,
    });
    return false;
  }

  /** Drops all leases. Call it once the node has left its cluster and removed its tasks. */
  async clear(): Promise<void> {
    this.#isOffered = false;
    this.#expected = [];
    await this.#renewals.take(async () => {
      const renewal = this.#holder.renewal(() => true, false);
      this.#holder.leaderAnswered({ granted: [], released: renewal.volumes }, renewal, 0);
    });
    await this.#save();
  }

  /**
   * Allows the longer wait only while the standbys renew the leases. Otherwise waiting uses up the time for the
   * restart.
   */
  #mayDelayRestart(startedAtMs: number): boolean {
    const { fences } = this.#options;
    const nowMs = fences.nowMs();
    const isRenewed = this.#holder.leases
      .flatMap(({ volumes }) => volumes)
      .every(
        (volume) => (fences.get(volume) ?? Infinity) - nowMs > leaseMs - renewEveryMs - restartWaitMsMin,
      );
    return nowMs - startedAtMs < (isRenewed ? restartWaitMsMax : restartWaitMsMin);
  }

  #attempt(what: string, work: () => Promise<void>): void {
    if (this.#busy.has(what)) return;
    this.#busy.add(what);
    void work()
      .then(
        () => this.#failing.delete(what),
        (error: unknown) => {
          if (!this.#failing.has(what)) this.#options.log('warn', `cannot ${what}`, { error });
          this.#failing.add(what);
        },
      )
      .finally(() => this.#busy.delete(what));
  }

  /** Checks both directories, because the volumes may be on another disk than the containers. */
  async #checkDisk(): Promise<void> {
    const { stateDir } = this.#options;
    this.#diskFault = (await faultOfDisk(join(stateDir, 'volumes'))) ?? (await faultOfDisk(stateDir));
    if (this.diskFault !== undefined) throw new Error(this.diskFault);
  }

  #askLeader(): Promise<void> {
    const { fences, cluster } = this.#options;
    return this.#renewals.take(async () => {
      for (let mustConfirm = true; mustConfirm; ) {
        const offer = this.#offers;
        const unguarded = await fences.guardWriters();
        const renewal = this.#holder.renewal((volume) => !unguarded.has(volume), this.#isRestarting);
        const sentAtMs = fences.nowMs();
        const answer = await cluster.session?.renewLeases(renewal);
        if (answer === undefined) throw new Error('no leader has answered');
        this.#renewalsOwed--;
        for (const { id } of answer.granted) this.#pause.renewed(id);
        mustConfirm = this.#holder.leaderAnswered(answer, renewal, sentAtMs);
        if (!this.#holder.isSaved)
          this.#attempt('save the leases', () => this.#save().then(() => this.renewNow()));
        const isPending =
          offer !== this.#offers || answer.granted.some(({ id }) => !renewal.held.includes(id));
        if (isPending && !mustConfirm && this.#quickTriesLeft-- > 0) this.#renewIn(confirmation.everyMs);
      }
    });
  }

  #renewIn(waitMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.renewNow(), waitMs).unref();
  }

  async #askWitness({ id, standbyId, witness: { nodeId, host, port } }: LeaseTerms): Promise<void> {
    const { fences, cluster } = this.#options;
    if (cluster.identity === undefined) return;
    const sentAtMs = fences.nowMs();
    const connection = await connectToSource(cluster, { sourceId: nodeId, host, port });
    try {
      const path = `${volumeCopies}/${standbyId}/lease${this.#machineStop ? stopQueries[this.#machineStop] : ''}`;
      const signal = AbortSignal.timeout(witnessWaitMs);
      const { statusCode } = (await send({ connection, method: 'POST', path, signal })).resume();
      if (statusCode === 409) this.#pause.refused(id);
      if (statusCode !== 204) throw new Error(`the standby's node answered with status ${statusCode}`);
      this.#holder.witnessGranted(id, sentAtMs);
      this.#pause.renewed(id);
    } finally {
      connection.destroy();
    }
  }

  #save(): Promise<void> {
    return this.#saves.take(async () => {
      const { leases, isSaved } = this.#holder;
      if (isSaved) return;
      await writeLeases(this.#options.stateDir, leases);
      this.#holder.markSaved(leases);
    });
  }
}
