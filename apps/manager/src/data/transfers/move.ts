/**
 * The transfer of volumes that move together. Most data is copied while the tasks run. The moves' own rows are the lock:
 * once they are no longer `isLive`, the orchestrator keeps the tasks stopped.
 */
import type { Log } from '#libs/log';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  describeError,
  EnxameError,
  isTerminal,
  type Change,
  type ClusterStore,
  type Service,
} from '#libs/model';
import {
  isHeldBy,
  replicaNodes,
  servicesMounting,
  standbyOwners,
  usersOf,
  volumeMoves,
  type VolumeMove,
} from '#libs/orchestrator';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { isTold } from '../../cluster/sessions/assignment-items.js';
import type { Clock } from '../../timing/clock.js';
import { sendAnonymousVolumes } from '../standbys/anonymous-volumes.js';
import { pullImages } from '../standbys/image-pulls.js';
import { planInspected } from '../volume-backups/replaced-data.js';
import { hasCaughtUp, LiveCopy, NoDirectWay } from '../volumes/live-copy.js';
import { checkNodes, checkTarget, checkVolumes } from '../volumes/move-rules.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import { transfer, type StagedPart, type TransferLock } from './transfer.js';

interface Dependencies {
  store: ClusterStore;
  nodes: NodeVolumes;
  clock: Clock;
  log: Log;
}

type Row = Readonly<VolumeMove>;

const pollMs = 50;
/** A copy that waits for other volumes runs another pass after this many polls, to stay up to date. */
const pollsPerPass = 100;
const progressMs = 1_000;

export class Move {
  readonly #deps: Dependencies;
  readonly #rows: readonly Row[];
  readonly #cancelled: AbortSignal;
  /** The first failure ends the copies of all volumes. */
  readonly #failed = new AbortController();
  readonly #signal: AbortSignal;
  /** By volume: its copy once that has caught up, or undefined if the nodes cannot reach each other. */
  readonly #copies = new Map<string, LiveCopy | undefined>();
  #culprit: string | undefined;

  constructor(deps: Dependencies, rows: readonly Row[], cancelled: AbortSignal) {
    this.#deps = deps;
    this.#rows = rows;
    this.#cancelled = cancelled;
    this.#signal = AbortSignal.any([cancelled, this.#failed.signal]);
  }

  async run(): Promise<void> {
    const { store, nodes, clock } = this.#deps;
    const lock: TransferLock = {
      signal: this.#signal,
      stopTasks: () => this.#stopTasks(),
      finish: (plan) => this.#write(plan),
    };
    await transfer({ view: () => store.view(), nodes, clock }, lock, {
      mode: 'move',
      stage: () => this.#forEach((row) => this.#stage(row)),
      whileStopped: async (parts) => {
        await this.#forEach(async (row, at) => (parts[at]!.digest = await this.#sendLast(row)));
        await this.#sendAnonymousVolumes();
      },
    });
  }

  fail(cause: unknown): Promise<void> {
    const [error, culprit] = [describeError(cause), this.#culprit];
    this.#failed.abort(cause);
    return this.#update(this.#rows, ({ id }) => ({
      state: 'failed',
      error: (culprit ?? id) === id ? error : `the move of volume ${culprit} failed: ${error}`,
    }));
  }

  #forEach<T>(work: (row: Row, at: number) => Promise<T>): Promise<T[]> {
    const blame = ({ id }: Row, error: unknown): never => {
      this.#culprit ??= id;
      throw error;
    };
    return Promise.all(
      this.#rows.map((row, at) => work(row, at).catch((error: unknown) => blame(row, error))),
    );
  }

  async #stage(row: Row): Promise<StagedPart> {
    const { store, nodes, log } = this.#deps;
    const { id: volume, from, to, moveId } = row;
    const source = await this.#check(row);
    const inspected = (): Change[] => planInspected(store.view(), volume, source);
    if (inspected().length > 0) await this.#write(inspected);
    await this.#update([row], () => ({
      state: 'copying',
      isLive: true,
      copiedBytes: 0,
      totalBytes: source.diskBytes,
    }));
    // Pull the images now, while the service still runs. If that fails, the new task reports it.
    const pull = { services: servicesMounting(store.view(), volume), node: to, signal: this.#signal };
    await pullImages({ store, nodes }, pull).catch(() => undefined);
    const copy = await this.#catchUp(row).catch((error: unknown) => {
      if (!(error instanceof NoDirectWay)) throw error;
      log('warn', 'moving a volume through the leader, with its tasks stopped', { volume, error });
      return undefined;
    });
    this.#copies.set(volume, copy);
    for (let polls = 1; this.#copies.size < this.#rows.length; polls++)
      await (copy && polls % pollsPerPass === 0
        ? copy.pass()
        : sleep(pollMs, undefined, { signal: this.#signal }));
    return { volume, from, to, moveId, labels: source.labels, sourceCreatedByMs: source.createdAtMs };
  }

  async #check(row: Row, { isCopied = false } = {}): Promise<ReturnType<typeof checkVolumes>> {
    const { store, nodes } = this.#deps;
    checkNodes(store.view(), row);
    const [source, target] = await Promise.all(
      [row.from, row.to].map((node) => nodes.facts(node, row.id, this.#signal)),
    );
    return checkVolumes(store.view(), row, {
      source: source!,
      target: { ...target!, ...(isCopied && { freeBytes: Infinity }) },
    });
  }

  async #catchUp(row: Row): Promise<LiveCopy> {
    const passesMs: number[] = [];
    const progress = (copiedBytes: number): void => {
      checkNodes(this.#deps.store.view(), row);
      if (passesMs.length === 0) void this.#report(row, { copiedBytes });
    };
    const copy = new LiveCopy(this.#deps.nodes, row, progress, this.#signal);
    while (!hasCaughtUp(passesMs)) {
      const startMs = performance.now();
      await copy.pass();
      passesMs.push(performance.now() - startMs);
    }
    // Check again, because the copy may have taken hours.
    await this.#check(row, { isCopied: true });
    return copy;
  }

  async #stopTasks(): Promise<void> {
    const { store } = this.#deps;
    await this.#update(this.#rows, (row) => {
      const target = store.view().nodes.get(row.to.id);
      if (target !== undefined) checkTarget(store.view(), row, target);
      return { state: 'stopping', isLive: undefined };
    });
    const isBusy = (row: Row): boolean => {
      const view = store.view();
      checkNodes(view, row);
      return [row.from, row.to]
        .flatMap(({ id }) => view.tasksOfNode(id))
        .some((task) => isTold(task) && !isTerminal(task.status.state) && isHeldBy(view, task, row));
    };
    while (this.#rows.some(isBusy)) await sleep(pollMs, undefined, { signal: this.#signal });
  }

  /** Returns the receipt of the complete copy. Without a live copy, everything goes through this manager. */
  async #sendLast(row: Row): Promise<string> {
    const [{ nodes }, { id: volume, from, to }, signal] = [this.#deps, row, this.#signal];
    const copy = this.#copies.get(volume);
    await this.#update([row], () => ({ state: copy ? 'verifying' : 'copying' }));
    if (copy) return copy.finish();
    let [reportedAtMs, reporting] = [performance.now(), Promise.resolve()];
    const progress = (copiedBytes: number, isComplete: boolean): void => {
      if (!isComplete && performance.now() - reportedAtMs < progressMs) return;
      reportedAtMs = performance.now();
      reporting = reporting.then(() => this.#report(row, { copiedBytes }));
    };
    const digest = await nodes.copy({ volume, from, to, progress, signal }).finally(() => reporting);
    await this.#update([row], () => ({ state: 'verifying' }));
    if (digest !== (await nodes.digest(from, volume, signal)))
      throw new EnxameError('data-damaged', `the copy on node ${to.hostname} differs from the source`);
    return digest;
  }

  /** Only services with a standby take theirs along, as in a handover. */
  async #sendAnonymousVolumes(): Promise<void> {
    const [view, sent] = [this.#deps.store.view(), new Set<Readonly<Service>>()];
    for (const { id, from, to, moveId } of this.#rows.filter((row) => standbyOwners(view).has(row.id))) {
      const services = usersOf(view, [id]).filter(
        (each) =>
          !sent.has(each) &&
          replicaNodes
            .rows(view)
            .startingWith(`${each.id}/`)
            .every(({ nodeId }) => nodeId === from.id),
      );
      for (const service of services) sent.add(service);
      await sendAnonymousVolumes(
        this.#deps.nodes,
        view,
        { standbyId: moveId, group: { services }, from, to },
        this.#signal,
      );
    }
  }

  /** A failure to store the progress must not fail the move. */
  #report(row: Row, fields: Partial<VolumeMove>): Promise<void> {
    return this.#update([row], () => fields).catch(() => undefined);
  }

  #update(rows: readonly Row[], fieldsOf: (row: Row) => Partial<VolumeMove>): Promise<void> {
    const now = ({ id }: Row): Row => volumeMoves.rows(this.#deps.store.view()).get(id)!;
    return this.#write(() => rows.map((row) => volumeMoves.patch(now(row), fieldsOf(row))));
  }

  /** Writes nothing once the move has ended. */
  #write(plan: () => Change[]): Promise<void> {
    return proposeInSequence(this.#deps.store, () => {
      this.#cancelled.throwIfAborted();
      return plan();
    });
  }
}
