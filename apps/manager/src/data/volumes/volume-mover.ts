/**
 * Executes volume moves on the leader. Most data is copied while the tasks run. Once a move's row is no longer
 * `isLive`, the orchestrator keeps them stopped. Only the last transaction changes where the data is, so after a
 * failure at any step the tasks run on the untouched source. A new leader restarts an unfinished move from the
 * beginning.
 */
import type { Log } from '#libs/log';
import { describeError, EnxameError, isTerminal, type ClusterStore } from '#libs/model';
import {
  isActiveMove,
  isHeldBy,
  operationOn,
  planRescuedStandbys,
  servicesMounting,
  standbyOwners,
  volumeMoves,
  type VolumeMove,
} from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { isTold } from '../../cluster/sessions/assignment-items.js';
import { planInspected } from '../volume-backups/replaced-data.js';
import { hasCaughtUp, LiveCopy, NoDirectWay } from './live-copy.js';
import { checkNodes, checkTarget, checkVolumes, relocate } from './move-rules.js';
import { movedWith, sendAnonymousVolumes } from '../standbys/anonymous-volumes.js';
import { planFreshStarts } from '../standbys/failed-arrivals.js';
import { prepareRescue } from '../standbys/lost-originals.js';
import { NodeVolumes } from './node-volumes.js';

const pollMs = 50;
/** A copy that waits for other volumes runs another pass after this many polls, to stay up to date. */
const pollsPerPass = 100;
const progressMs = 1_000;
const retryMs = 1_000;

@Injectable()
export class VolumeMover extends LeaderLoop {
  /** By volume. */
  readonly #running = new Map<string, AbortController>();
  /** The signals of the moves that are ready to stop their tasks. */
  readonly #caughtUp = new WeakSet<AbortSignal>();
  /** The signals of the moves whose copy is complete. */
  readonly #copied = new WeakSet<AbortSignal>();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(logToken) private readonly log: Log,
    @Inject(clockToken) clock: Clock,
  ) {
    super({
      store,
      clock,
      log,
      name: 'volume moves',
      failure: 'cannot start a volume move',
      runsAfter: ({ table }) => table === volumeMoves.name,
    });
  }

  protected override begin(): (() => void)[] {
    const abortAll = (): void => {
      for (const controller of this.#running.values()) controller.abort();
      this.#running.clear();
    };
    return [this.store.watch(() => this.#abortEnded()), abortAll];
  }

  /** Aborts ended moves at once instead of in the next run, because a cancelled move must not write again. */
  #abortEnded(): void {
    const moves = volumeMoves.rows(this.store.view());
    for (const [volume, controller] of this.#running) {
      if (isActiveMove(moves.get(volume))) continue;
      controller.abort();
      this.#running.delete(volume);
    }
  }

  protected async run(): Promise<void> {
    for (const move of volumeMoves.rows(this.store.view()).all()) {
      if (!isActiveMove(move) || this.#running.has(move.id)) continue;
      const controller = new AbortController();
      this.#running.set(move.id, controller);
      void this.#execute(move, controller.signal);
    }
  }

  async #execute(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<void> {
    const fields = { volume: move.id, from: move.from.hostname, to: move.to.hostname };
    try {
      await this.#move(move, signal);
      this.log('info', 'volume moved', fields);
    } catch (error) {
      if (!signal.aborted) this.log('warn', 'cannot move a volume', { ...fields, error });
      // Retry until the failure is stored, because the tasks stay stopped until then.
      while (!signal.aborted) {
        await this.#update(move, { state: 'failed', error: describeError(error) }, signal).catch(() =>
          sleep(retryMs),
        );
      }
      // If the node cannot be reached, it removes the copy at its next start or with the next move.
      if (this.reconciler.isOn && operationOn(this.store.view(), move.id) === undefined)
        await this.nodes.discardCopy(move.to, move.id, new AbortController().signal).catch(() => undefined);
    }
  }

  async #move(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<void> {
    const { id: volume, from, to, moveId } = move;
    const source = await this.#check(move, signal);
    const { labels, diskBytes, createdAtMs: sourceCreatedByMs } = source;
    if (planInspected(this.store.view(), volume, source).length > 0)
      await proposeInSequence(this.store, () => planInspected(this.store.view(), volume, source));
    const planRescue = await prepareRescue(this.nodes, this.store.view(), volume, signal);
    await this.#update(
      move,
      { state: 'copying', isLive: true, copiedBytes: 0, totalBytes: diskBytes },
      signal,
    );
    const digest = (await this.#copyLive(move, signal)) ?? (await this.#copyStopped(move, signal));
    const group = { services: movedWith(this.store.view(), move) };
    await sendAnonymousVolumes(this.nodes, this.store.view(), { standbyId: moveId, group, from, to }, signal);
    // No volume leaves before all are copied, so that a failed copy does not split them.
    this.#copied.add(signal);
    while (!this.#haveOthers(move, this.#copied, isActiveMove)) await sleep(pollMs, undefined, { signal });
    const replacedVolume =
      (await this.nodes.commit(to, volume, { moveId, digest, labels }, signal)) ?? undefined;
    await this.#update(move, { state: 'done', replacedVolume, sourceCreatedByMs }, signal, planRescue);
  }

  async #check(
    move: Readonly<VolumeMove>,
    signal: AbortSignal,
    isCopied = false,
  ): Promise<ReturnType<typeof checkVolumes>> {
    checkNodes(this.store.view(), move);
    const [source, target] = await Promise.all([
      this.nodes.facts(move.from, move.id, signal),
      this.nodes.facts(move.to, move.id, signal),
    ]);
    return checkVolumes(this.store.view(), move, {
      source,
      target: isCopied ? { ...target, freeBytes: Infinity } : target,
    });
  }

  /** Returns the copy's digest, or undefined if the nodes cannot reach each other. */
  async #copyLive(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<string | undefined> {
    const passesMs: number[] = [];
    const progress = (copiedBytes: number): void => {
      checkNodes(this.store.view(), move);
      // A failure to store the progress must not fail the move.
      if (passesMs.length === 0) this.#update(move, { copiedBytes }, signal).catch(() => undefined);
    };
    const copy = new LiveCopy(this.nodes, move, progress, signal);
    await this.#pullImages(move, signal);
    try {
      while (!hasCaughtUp(passesMs)) {
        const startMs = performance.now();
        await copy.pass();
        passesMs.push(performance.now() - startMs);
      }
    } catch (error) {
      if (!(error instanceof NoDirectWay)) throw error;
      this.log('warn', 'moving a volume through the leader, with its tasks stopped', {
        volume: move.id,
        error,
      });
      return undefined;
    }
    // Check again, because the copy may have taken hours.
    await this.#check(move, signal, true);
    this.#caughtUp.add(signal);
    for (let polls = 1; !this.#haveOthers(move, this.#caughtUp, (other) => other?.isLive === true); polls++)
      await (polls % pollsPerPass === 0 ? copy.pass() : sleep(pollMs, undefined, { signal }));
    await this.#untilStopped(move, signal);
    await this.#update(move, { state: 'verifying' }, signal);
    return copy.finish();
  }

  /**
   * Pulls the images on the target in advance, so that the service is not down during the pull. A failure is left for
   * the task to report.
   */
  async #pullImages({ id, to }: Readonly<VolumeMove>, signal: AbortSignal): Promise<void> {
    const view = this.store.view();
    for (const { revisionId, spec } of servicesMounting(view, id)) {
      const body = {
        image: spec.TaskTemplate.ContainerSpec?.Image,
        auth: view.revisions.get(revisionId)?.registryAuth,
      };
      await this.nodes
        .ask({ node: to, method: 'POST', path: `/${id}/image`, body, signal })
        .catch(() => undefined);
    }
  }

  /**
   * Whether the other moves that `count` have reached a step. Throws if one has failed, because a task cannot run with
   * its volumes on two nodes.
   */
  #haveOthers(
    { together = [] }: Readonly<VolumeMove>,
    reached: WeakSet<AbortSignal>,
    count: (other: Readonly<VolumeMove> | undefined) => boolean,
  ): boolean {
    return together.every((volume) => {
      const other = volumeMoves.rows(this.store.view()).get(volume);
      if (other?.state === 'failed')
        throw new EnxameError('conflict', `the move of volume ${volume} failed: ${other.error}`);
      const signal = this.#running.get(volume)?.signal;
      return !count(other) || (signal !== undefined && reached.has(signal));
    });
  }

  /** Copies everything through this manager while the tasks are stopped, for nodes that cannot reach each other. */
  async #copyStopped(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<string> {
    await this.#untilStopped(move, signal);
    await this.#update(move, { state: 'copying' }, signal);
    const digest = await this.#copy(move, signal);
    await this.#update(move, { state: 'verifying' }, signal);
    if (digest !== (await this.nodes.digest(move.from, move.id, signal)))
      throw new EnxameError('data-damaged', `the copy on node ${move.to.hostname} differs from the source`);
    return digest;
  }

  async #untilStopped(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<void> {
    const target = this.store.view().nodes.get(move.to.id);
    if (target !== undefined) checkTarget(this.store.view(), move, target);
    await this.#update(move, { state: 'stopping', isLive: undefined }, signal);
    for (;;) {
      const view = this.store.view();
      checkNodes(view, move);
      const isBusy = [move.from, move.to]
        .flatMap(({ id }) => view.tasksOfNode(id))
        .some((task) => isTold(task) && !isTerminal(task.status.state) && isHeldBy(view, task, move));
      if (!isBusy) return;
      await sleep(pollMs, undefined, { signal });
    }
  }

  async #copy(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<string> {
    let reportedAtMs = performance.now();
    let reporting: Promise<void> = Promise.resolve();
    const progress = (copiedBytes: number, isComplete: boolean): void => {
      if (!isComplete && performance.now() - reportedAtMs < progressMs) return;
      reportedAtMs = performance.now();
      const fields = { copiedBytes, state: isComplete ? 'verifying' : 'copying' } as const;
      // A failure to store the progress must not fail the move.
      reporting = reporting.then(() => this.#update(move, fields, signal)).catch(() => undefined);
    };
    try {
      return await this.nodes.copy({ volume: move.id, from: move.from, to: move.to, progress, signal });
    } finally {
      await reporting;
    }
  }

  /** Writes nothing once the move has been cancelled. */
  #update(
    move: Readonly<VolumeMove>,
    fields: Partial<VolumeMove>,
    signal: AbortSignal,
    planRescue = planRescuedStandbys,
  ): Promise<void> {
    return proposeInSequence(this.store, () => {
      signal.throwIfAborted();
      const view = this.store.view();
      const patch = volumeMoves.patch(volumeMoves.rows(view).get(move.id)!, fields);
      return fields.state === 'done'
        ? [
            patch,
            ...relocate(view, move),
            ...planRescue(view, move.id),
            ...(standbyOwners(view).has(move.id) ? planFreshStarts(view, [move.id], move.from) : []),
          ]
        : [patch];
    });
  }
}
