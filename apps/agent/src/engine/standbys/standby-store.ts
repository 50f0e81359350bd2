/**
 * The standby copies on this node, in `volumes/.standbys/ID`. They are not volumes, so no container can mount one.
 *
 * Once a standby has a complete copy, it always has one. A round is first stored as a journal, and changes nothing
 * until it is committed. A committed journal is applied again after a crash, before the copy is used for anything.
 */
import { createWriteStream, existsSync } from 'node:fs';
import { readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { Turns } from '#libs/concurrency';
import { makeFolderSync, replaceDurably, syncFolder } from '#libs/files';
import { Grants, leaseMs, renewEveryMs, Witness } from '#libs/leases';
import {
  damagedCopy,
  diskProblemOf,
  EnxameError,
  invalidArgument,
  isBroken,
  type CopiedVolume,
  type CopyAge,
  type MachineStop,
} from '#libs/model';
import type { ContainerRuntime, VolumeStore } from '#libs/runtime';
import { spareBytes } from '../volumes/disk-space.js';
import { requireIdle } from '../volumes/transfer-routes.js';
import { syncTree } from '../volumes/tree-archive.js';
import { removeVolumeTree } from '../volumes/volume-tree.js';
import { RoundCounts } from './round-counts.js';
import {
  apply,
  describeCopy,
  diskRefusal,
  isDamaged,
  makeReusable,
  noSpace,
  ofData,
  outlineOf,
  readState,
  requireVolumesMount,
  settle,
  withinSpace,
  writeState,
  type State,
} from './standby-folder.js';

export interface IncomingRound<Result> {
  roundId: string;
  follows?: string | undefined;
  volumes: CopiedVolume[];
  /** Asks the source for the round. `verdict` is called after the last byte, and throws if the round is not valid. */
  open(
    description: Readable | undefined,
    signal: AbortSignal,
  ): Promise<{ input: Readable; verdict(): Result }>;
}

interface Dependencies {
  stateDir: string;
  volumes: VolumeStore;
  runtime: Pick<ContainerRuntime, 'list'>;
}

export class StandbyStore {
  readonly #deps: Dependencies;
  readonly #counts: RoundCounts;
  /** All maps are keyed by the standby's ID. */
  readonly #turns = new Map<string, Turns>();
  readonly #receiving = new Map<string, AbortController>();
  readonly #received = new Map<string, State & { beganAtMs: number }>();
  /** When the last committed round began, on the monotonic clock. */
  readonly #copiedAtMs = new Map<string, number>();
  /** How many rounds in a row have found the copy changed. */
  readonly #repairs = new Map<string, number>();
  /** Counts the starts and ends of work on a copy. The count is odd while work is in progress. */
  readonly #changes = new Map<string, number>();
  readonly #witness = new Witness(new Grants(performance.now()));
  #renewedAtMs = -Infinity;
  #isShuttingDown = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#counts = new RoundCounts(deps.stateDir);
  }

  /** Stores a round, which counts only once it is committed. */
  receive<Result extends { sentBytes: number }>(
    id: string,
    { roundId, follows, volumes, open }: IncomingRound<Result>,
    cancelled: AbortSignal,
  ): Promise<Result> {
    const superseded = new AbortController();
    const signal = AbortSignal.any([cancelled, superseded.signal]);
    const receiving = this.#inTurn(id, async (folder) => {
      signal.throwIfAborted();
      this.#received.delete(id);
      // Refuse while the volumes' disk is missing, because it would hide the copy when it is mounted again.
      const noDisk = await this.#deps.volumes.whyNoDisk();
      if (noDisk !== undefined) throw diskRefusal('unmounted', noDisk);
      const state = await settle(folder);
      if (state.isPromoted)
        throw new EnxameError('failed-precondition', 'the standby has been promoted already', {
          fault: { kind: 'copy-promoted' },
        });
      makeFolderSync(join(folder, '_data'));
      await requireVolumesMount(dirname(folder));
      const outline = await outlineOf(folder);
      const isChanged = state.outline !== undefined && ofData(outline) !== ofData(state.outline);
      // Count only if there is a round's ID. Without one, the last repair has not finished.
      if (state.roundId !== undefined)
        this.#repairs.set(id, isChanged ? (this.#repairs.get(id) ?? 0) + 1 : 0);
      const goesOn = follows !== undefined && follows === state.roundId && outline === state.outline;
      if (!goesOn) await writeState(folder, { ...state, roundId: undefined });
      const hasJournal = state.volumes !== undefined;
      const beganAtMs = performance.now();
      const description = goesOn ? undefined : describeCopy(folder, signal);
      try {
        const { input, verdict } = await open(description, signal);
        const counted = { bytes: 0 };
        const chunks = withinSpace(folder, input, counted);
        // The first round is applied directly: there is no copy to protect yet, and a journal would double the disk
        // use.
        await (hasJournal
          ? pipeline(chunks, createWriteStream(join(folder, 'journal'), { flush: true }), { signal })
          : apply(folder, chunks, signal)
        ).catch((error: unknown) => {
          // If the source failed first, report its error instead.
          if (input.readableEnded) verdict();
          throw error;
        });
        const result = verdict();
        if (result.sentBytes !== counted.bytes)
          throw new EnxameError('data-damaged', 'the copy was interrupted');
        if (hasJournal && counted.bytes > (await spareBytes(folder))) throw noSpace(counted.bytes);
        this.#received.set(id, {
          beganAtMs,
          volumes,
          roundId,
          ...(hasJournal
            ? { hasJournal, outline: goesOn ? outline : ofData(outline) }
            : { outline: await outlineOf(folder) }),
        });
        return result;
      } catch (error) {
        await rm(join(folder, 'journal'), { force: true });
        throw isBroken(diskProblemOf(description?.errored)) ? description!.errored : error;
      }
    });
    this.#receiving.set(id, superseded);
    // Aborting also stops the `describe` process if the source did not read its output.
    return receiving.finally(() => superseded.abort());
  }

  commit(id: string, roundId: string): Promise<void> {
    return this.#inTurn(id, async (folder) => {
      const received = this.#received.get(id);
      this.#received.delete(id);
      if (received?.roundId !== roundId) throw new EnxameError('conflict', 'the copy was interrupted');
      const { beganAtMs, ...state } = received;
      if (await isDamaged(folder, state.outline)) throw damagedCopy();
      await syncFolder(folder);
      await this.#writeCounted(id, {
        ...state,
        copiedAtMs: Math.floor(Date.now() - performance.now() + beganAtMs),
      });
      await settle(folder, { isFirstTry: true });
      this.#witness.resume(id);
      this.#copiedAtMs.set(id, beganAtMs);
    });
  }

  /** Notes that the source still had the data of this round `ageMs` ago. False if the copy is of another round. */
  async confirm(id: string, roundId: string, ageMs: number): Promise<boolean> {
    const [folder, beganAtMs, atMs] = [this.#folderOf(id), performance.now() - ageMs, Date.now() - ageMs];
    const state = await readState(folder);
    if (
      state.roundId !== roundId ||
      state.hasJournal ||
      state.isPromoted ||
      (await this.#isOutdated(id, state))
    )
      return false;
    // This needs no sync: if a power cut loses it, the copy only seems older.
    await writeFile(join(folder, 'confirmed'), `${roundId} ${atMs}`);
    this.#witness.resume(id);
    this.#copiedAtMs.set(id, beganAtMs);
    return true;
  }

  async #writeCounted(id: string, state: State): Promise<void> {
    const count = (await this.#counts.of(id)) + 1;
    await writeState(this.#folderOf(id), { ...state, count });
    await this.#counts.set(id, count);
  }

  async #isOutdated(id: string, { count = Infinity }: State): Promise<boolean> {
    return count < (await this.#counts.of(id));
  }

  /**
   * Whether the copy is intact, or null while it changes. It bypasses the queue, so that it cannot delay a promotion.
   */
  async isWhole(id: string): Promise<boolean | null> {
    const [folder, changes] = [this.#folderOf(id), this.#changes.get(id) ?? 0];
    const state = await readState(folder);
    const { volumes, hasJournal, isPromoted, outline } = state;
    if (changes % 2 === 1 || hasJournal || isPromoted) return null;
    const isWhole =
      volumes !== undefined &&
      !(await this.#isOutdated(id, state)) &&
      !(await isDamaged(folder, ofData(outline)).catch((error: unknown) =>
        isBroken(diskProblemOf(error)) ? true : Promise.reject(error),
      ));
    return changes === (this.#changes.get(id) ?? 0) ? isWhole : null;
  }

  /** True if something on this node changes the copy between rounds, so that it is intact only briefly after each. */
  keepsChanging(id: string): boolean {
    return (this.#repairs.get(id) ?? 0) > 1;
  }

  async ageOf(id: string): Promise<CopyAge> {
    const atMs = this.#copiedAtMs.get(id);
    if (atMs !== undefined) return { ageMs: Math.ceil(performance.now() - atMs), isCounted: true };
    const { copiedAtMs = Date.now(), volumes = [], roundId } = await readState(this.#folderOf(id));
    const [confirmed, confirmedAtMs] = (
      await readFile(join(this.#folderOf(id), 'confirmed'), 'utf8').catch(() => '')
    ).split(' ');
    // Skip times in the future, which come from a wrong clock. The volumes' creation times then bound the copy's age.
    const times = [
      (confirmed === roundId && Number(confirmedAtMs)) || copiedAtMs,
      ...volumes.map(({ createdAtMs }) => createdAtMs),
    ];
    const nowMs = Date.now();
    return { ageMs: nowMs - (times.find((each) => each <= nowMs) ?? 0), isCounted: false };
  }

  /** Lets the source go on writing. It bypasses the queue, because a round may run for longer than a lease. */
  async renewLease(id: string, stop?: MachineStop): Promise<void> {
    // If both machines shut down, as before a power cut, treat it as a reboot, because they are likely to return
    // together.
    const isRebooting = stop === 'reboot' || (stop !== undefined && this.#isShuttingDown);
    this.#renewedAtMs = performance.now();
    const { volumes, isPromoted } = await readState(this.#folderOf(id));
    if (volumes === undefined || isPromoted || !this.#witness.renew(id, performance.now()))
      throw new EnxameError('conflict', 'the standby is gone, or is taking over');
    if (isRebooting) this.#witness.expectReboot(id, performance.now());
    const marker = this.#rebootMarkerOf(id);
    // Ignore errors, so that a full disk does not fail the renewal.
    if (isRebooting !== existsSync(marker))
      await (isRebooting ? replaceDurably(marker, '') : rm(marker)).catch(() => undefined);
  }

  /** Keeps this machine up for one more renewal, to learn whether a source shuts down too. */
  async beforeShutdown(): Promise<void> {
    this.#isShuttingDown = true;
    if (performance.now() - this.#renewedAtMs < leaseMs) await sleep(1.5 * renewEveryMs);
  }

  /** Stops renewing the source's lease. Returns how long the source may still write. */
  revokeLease(id: string, { isAutomatic = false } = {}): number {
    if (isAutomatic)
      this.#witness.requireNoReboot(id, performance.now(), existsSync(this.#rebootMarkerOf(id)));
    return Math.ceil(this.#witness.revoke(id, performance.now()));
  }

  /** A file that exists while the source reboots. It is on disk because this node may reboot too and be back first. */
  #rebootMarkerOf(id: string): string {
    return join(this.#folderOf(id), 'source-reboots');
  }

  /** Turns the copy into the volumes. It can be repeated after a failure at any step. */
  promote(id: string, names: readonly string[], { afterLease = false } = {}): Promise<void> {
    return this.#inTurn(id, async (folder) => {
      const { volumes } = this.#deps;
      this.#received.delete(id);
      const state = await settle(folder);
      const copies = names.map((name) => {
        const copy = state.volumes?.find((each) => each.name === name);
        if (state.volumes === undefined) throw damagedCopy(`: there is no complete copy of volume ${name}`);
        if (copy === undefined)
          throw new EnxameError('not-found', `there is no complete copy of volume ${name}`);
        return copy;
      });
      if (await this.#isOutdated(id, state))
        throw damagedCopy(
          `: the disk on ${dirname(dirname(folder))} has an older one. If that disk was mounted or unmounted since the last round, take that back to get the latest copy`,
        );
      if (!state.isPromoted && (await isDamaged(folder, ofData(state.outline))))
        throw damagedCopy(
          '. The next round repairs it. If the home is lost, restore a backup, which keeps what is left of the copy as a volume',
        );
      await requireVolumesMount(dirname(folder));
      await volumes.noticeLateDisk();
      const left = copies.filter(({ name }) => volumes.get(name)?.moveId !== id);
      for (const { name } of left) if (volumes.get(name) !== undefined) requireIdle(this.#deps, name);
      if (afterLease) this.#witness.requireEnded(id, performance.now());
      await this.#makeVolumes(id, folder, { ...state, isPromoted: true }, left, '');
    });
  }

  /**
   * Turns the copy into ordinary volumes, whose names end with `suffix`. With `only`, the other volumes stay a standby.
   * It can be repeated.
   */
  keep(id: string, suffix: string, only?: string): Promise<void> {
    return this.#inTurn(id, async (folder) => {
      this.#received.delete(id);
      const state = await settle(folder);
      // Drop the labels, so that these volumes are not mistaken for a stack's own.
      const left = (state.volumes ?? [])
        .filter(({ name }) => name === (only ?? name))
        .filter(({ name }) =>
          [join('_data', name), join('promoted', name, '_data')].some((path) =>
            existsSync(join(folder, path)),
          ),
        )
        .map(({ name }) => ({ name, labels: {} }));
      if (left.length === 0) return;
      if (only === undefined)
        return this.#makeVolumes(id, folder, { ...state, isPromoted: true }, left, suffix);
      // Drop the outline, which is about to change, unless the copy is damaged and must still count as damaged.
      const outline = (await isDamaged(folder, ofData(state.outline))) ? state.outline : undefined;
      const rest = { ...state, roundId: undefined, outline };
      await this.#makeVolumes(id, folder, rest, left, suffix);
      await writeState(folder, { ...rest, volumes: state.volumes!.filter(({ name }) => name !== only) });
    });
  }

  /**
   * For a prune on a node that has left its cluster. Any copy may be the only one, so each becomes volumes that the user
   * can read, or remove by name. A standby that was never complete is deleted.
   */
  async keepAll(): Promise<void> {
    const folder = this.#deps.volumes.scratchOf('standbys');
    for (const id of existsSync(folder) ? await readdir(folder) : []) {
      const { mtime } = await stat(join(folder, id));
      await this.keep(id, `-standby-${mtime.toISOString().replace(/\D/g, '')}`);
      await this.discard(id);
    }
  }

  async #makeVolumes(
    id: string,
    folder: string,
    state: State,
    copies: readonly Pick<CopiedVolume, 'name' | 'labels'>[],
    suffix: string,
  ): Promise<void> {
    await writeState(folder, state);
    await removeVolumeTree(join(folder, 'numbered'));
    for (const { name, labels } of copies) {
      const staged = join(folder, 'promoted', name);
      makeFolderSync(staged);
      if (!existsSync(join(staged, '_data')))
        await rename(join(folder, '_data', name), join(staged, '_data'));
      await this.#deps.volumes.adoptStaged({ name: name + suffix, labels, moveId: id }, staged);
    }
  }

  /** After a switchover, turns this node's former volumes into the first copy of the new standby. Safe to repeat. */
  takeOver(id: string, originals: readonly Pick<CopiedVolume, 'name' | 'createdAtMs'>[]): Promise<void> {
    return this.#inTurn(id, async (folder) => {
      const { volumes } = this.#deps;
      if ((await readState(folder)).volumes !== undefined) return;
      const copyOf = (name: string): string => join(folder, '_data', name);
      const copies = originals.map(({ name, createdAtMs }) => {
        const isOriginal = volumes.get(name)?.createdAtMs === createdAtMs;
        if (!isOriginal && !existsSync(copyOf(name)))
          throw new EnxameError('not-found', `volume ${name} has been removed or replaced`);
        return {
          name,
          createdAtMs,
          isOriginal,
          labels: isOriginal ? requireIdle(this.#deps, name).labels : {},
        };
      });
      for (const { name, isOriginal } of copies) if (isOriginal) await makeReusable(volumes.get(name)!);
      makeFolderSync(join(folder, '_data'));
      for (const { name, isOriginal } of copies) if (isOriginal) await volumes.takeOut(name, copyOf(name));
      // Sync, because the tasks' last writes may still be only in memory.
      await syncTree(folder);
      await this.#writeCounted(id, {
        volumes: copies.map(({ name, createdAtMs, labels }) => ({ name, createdAtMs, labels })),
        copiedAtMs: Date.now(),
        outline: await outlineOf(folder),
      });
    });
  }

  async discard(id: string): Promise<void> {
    await this.#inTurn(id, async (folder) => {
      this.#copiedAtMs.delete(id);
      this.#repairs.delete(id);
      this.#received.delete(id);
      // Remove the state first, so that a partly removed copy does not count as complete. Removal works on a full disk
      // too.
      await rm(join(folder, 'state.json'), { force: true });
      if (existsSync(folder)) await syncFolder(folder);
      await removeVolumeTree(folder);
      await this.#counts.delete(id);
    });
    this.#receiving.delete(id);
  }

  /** Queues `work` for the standby. First aborts any round being received, because its source may never answer. */
  #inTurn<T>(id: string, work: (folder: string) => Promise<T>): Promise<T> {
    const folder = this.#folderOf(id);
    this.#receiving.get(id)?.abort();
    if (!this.#turns.has(id)) this.#turns.set(id, new Turns());
    const count = (): void => void this.#changes.set(id, (this.#changes.get(id) ?? 0) + 1);
    return this.#turns.get(id)!.take(() => {
      count();
      return work(folder).finally(count);
    });
  }

  #folderOf(id: string): string {
    if (!/^[\w-]{1,64}$/.test(id)) throw invalidArgument('invalid ID of a standby');
    return join(this.#deps.volumes.scratchOf('standbys'), id);
  }
}
