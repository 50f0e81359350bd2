/**
 * The source node's side of standby copies. It sends rounds of changes, each of which captures all volumes of a standby
 * at one instant.
 */
import { kindOf } from '#libs/files';
import {
  EnxameError,
  formatDuration,
  isEnxameError,
  serviceLabels,
  type RoundOffer,
  type RoundResult,
} from '#libs/model';
import {
  reachesAny,
  requireAnswers,
  sealedAtMs,
  setSealed,
  type ContainerRuntime,
  type LocalVolume,
  type VolumeStore,
} from '#libs/runtime';
import { randomUUID } from 'node:crypto';
import { readdir, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { reserveBytesOf } from '../volumes/disk-space.js';
import { diskFaultOf, lacksItsData, mountsIn, whileAnswering } from '../volumes/host-volumes.js';
import { refuseOldCopy } from '../volumes/old-copy.js';
import { copyLive } from '../volumes/snapshots.js';
import { requireIdle, requireLocal } from '../volumes/transfer-routes.js';
import { faultOfDisk } from './node-faults.js';
import { TreeFollower } from './tree-follower.js';

export interface SourceDependencies {
  volumes: VolumeStore;
  runtime: Pick<ContainerRuntime, 'list' | 'freezeWriters' | 'kill'>;
}

export interface RoundRequest {
  standbyId: string;
  roundId: string;
  targetId: string;
  volumes: string[];
  /** By volume name: the creation time of the volume from which the standby's copy was made. */
  copiedVolumes: Record<string, number>;
  maxPauseMs: number;
  /** How long the sender, with its hashes of the files that it has sent, is kept for the next round. */
  keepMs: number;
  /** True for the final round: the tasks have stopped, and nothing else may use the volumes. */
  isLast: boolean;
}

interface Offer extends Omit<RoundRequest, 'volumes'>, RoundOffer {
  names: string[];
  offeredAtMs: number;
}

interface Sender {
  follower: TreeFollower;
  names: string[];
  /** Absent while a round is being sent. */
  lastRoundId?: string | undefined;
  expiry?: NodeJS.Timeout;
  /** The latest look for changes, which reads the follower's output until it ends. */
  look?: Promise<boolean>;
}

const ticketLifeMs = 3_600_000;
/** Limits the search for changes. If it takes longer, a whole round costs little more. */
const lookMsMax = 1_000;
const tmpfsMagic = 0x01021994;

export class StandbySource {
  readonly #deps: SourceDependencies;
  /** Both maps are keyed by the standby's ID. */
  readonly #offers = new Map<string, Offer>();
  readonly #senders = new Map<string, Sender>();

  constructor(deps: SourceDependencies) {
    this.#deps = deps;
  }

  stop(): void {
    for (const id of this.#senders.keys()) this.forget(id);
  }

  forget(standbyId: string): void {
    const sender = this.#senders.get(standbyId);
    clearTimeout(sender?.expiry);
    sender?.follower.close();
    this.#senders.delete(standbyId);
    this.#offers.delete(standbyId);
  }

  /** Seals the volumes and kills their containers, for a takeover from a failed disk or a node that has lost data. */
  async killUsers(volumes: readonly string[]): Promise<void> {
    const { runtime } = this.#deps;
    // Seal first, so that a supervisor cannot start the containers again.
    for (const volume of volumes.flatMap((name) => this.#deps.volumes.get(name) ?? []))
      if ((await sealedAtMs(volume)) === undefined) await setSealed(volume, true);
    const users = runtime
      .list()
      .filter(({ phase, config }) => phase !== 'exited' && reachesAny(config, volumes));
    await Promise.allSettled(users.map(({ config }) => runtime.kill(config.id, 'SIGKILL')));
  }

  async unseal(volumes: readonly string[]): Promise<void> {
    for (const volume of volumes.flatMap((name) => this.#deps.volumes.get(name) ?? []))
      await setSealed(volume, false);
  }

  async offer(request: RoundRequest): Promise<RoundOffer> {
    const { standbyId, volumes: names, copiedVolumes, isLast } = request;
    await this.#deps.volumes.noticeLateDisk();
    const volumes = names.map((name) => this.#volumeOf(name, isLast));
    for (const { name, source } of volumes) {
      await requireAnswers(source);
      if (['missing', 'unreadable'].includes(await kindOf(source)))
        throw new EnxameError('not-found', `the directory of volume ${name} is missing`);
    }
    const faults = await Promise.all(volumes.map(diskFaultOf));
    if (faults.includes('failed')) throw new EnxameError('not-found', 'the disk of a volume has failed');
    for (const { name, source, createdAtMs, moveId } of volumes) {
      const isNew = moveId === undefined && (copiedVolumes[name] ?? createdAtMs) !== createdAtMs;
      if (isNew && (await readdir(source)).length === 0)
        throw new EnxameError('not-found', `volume ${name} was removed and is empty now`);
    }
    for (const volume of volumes) await this.#followMounts(volume, Object.hasOwn(copiedVolumes, volume.name));
    for (const volume of volumes) await setSealed(volume, isLast);
    const sender = this.#senders.get(standbyId);
    const goesOn = sender?.names.join() === names.join() && !sender.follower.isClosed;
    const follows = goesOn ? sender.lastRoundId : undefined;
    if (follows === undefined) this.forget(standbyId);
    const offer: RoundOffer = {
      ticket: randomUUID(),
      readOnlyVolume: names[faults.indexOf('read-only')],
      ...(follows !== undefined && { follows }),
      volumes: volumes.map(({ name, labels, createdAtMs }) => ({ name, labels, createdAtMs })),
    };
    this.#offers.set(standbyId, { ...request, ...offer, names, offeredAtMs: performance.now() });
    return offer;
  }

  /** Returns the ID of the last round if nothing has changed since, without pausing the writers. Null in any doubt. */
  async unchangedSince(
    standbyId: string,
    originals: Record<string, number>,
    keepMs: number,
  ): Promise<string | null> {
    const sender = this.#senders.get(standbyId);
    const roundId = sender?.lastRoundId;
    if (
      sender === undefined ||
      roundId === undefined ||
      sender.names.join() !== Object.keys(originals).sort().join()
    )
      return null;
    await this.#deps.volumes.noticeLateDisk();
    for (const volume of sender.names.map((name) => this.#volumeOf(name, false))) {
      await requireAnswers(volume.source);
      const isAsCopied = volume.createdAtMs === originals[volume.name] && !(await lacksItsData(volume));
      if (!isAsCopied || (await diskFaultOf(volume)) || (await sealedAtMs(volume)) !== undefined) return null;
    }
    const isIdle = (): boolean => sender.lastRoundId === roundId;
    sender.look = Promise.resolve(sender.look).then(() => isIdle() && sender.follower.isUnchanged(lookMsMax));
    if (!(await sender.look) || !isIdle()) return null;
    clearTimeout(sender.expiry);
    sender.expiry = setTimeout(
      () => this.#senders.get(standbyId) === sender && this.forget(standbyId),
      keepMs,
    ).unref();
    return roundId;
  }

  /** Throws unless the round was offered to this node. Returns the function that sends it. A ticket works once. */
  redeem(ticket: string, nodeId: string | undefined) {
    const offer = [...this.#offers.values()].find((each) => each.ticket === ticket);
    if (
      offer === undefined ||
      offer.targetId !== nodeId ||
      performance.now() - offer.offeredAtMs > ticketLifeMs
    )
      throw new EnxameError('forbidden', 'no volume is being copied to this node');
    this.#offers.delete(offer.standbyId);
    return (description: Readable | undefined, output: Writable, signal: AbortSignal): Promise<RoundResult> =>
      this.#send(offer, description, output, signal);
  }

  /**
   * Records the disks that are mounted in the volume. Throws if one is gone, or if an empty one hides the files,
   * because a round would then overwrite the copy with nothing.
   */
  async #followMounts(volume: LocalVolume, isCopied: boolean): Promise<void> {
    const { name, source, notes: { mounts: known = {} } = {} } = volume;
    if (await lacksItsData(volume))
      throw new EnxameError('not-found', `a disk of volume ${name} is no longer mounted`);
    const mounts = await mountsIn(source);
    // Do not record a mount that was read-only from the start, which may go again, or a tmpfs, which is new after each
    // boot.
    for (const path of Object.keys(mounts).filter((each) => !(each in known)))
      if (
        (await faultOfDisk(source + path)) ||
        (path !== '' && (await statfs(source + path)).type === tmpfsMagic)
      )
        delete mounts[path];
    if (Object.keys(mounts).length === Object.keys(known).length) return;
    if (isCopied && '' in mounts && (await readdir(source)).every((file) => file === 'lost+found'))
      throw new EnxameError('conflict', `an empty disk has been mounted on volume ${name}`);
    await this.#deps.volumes.note(name, { mounts });
  }

  async #send(
    offer: Offer,
    description: Readable | undefined,
    output: Writable,
    signal: AbortSignal,
  ): Promise<RoundResult> {
    const { standbyId, follows, roundId, keepMs } = offer;
    const sender = description === undefined ? this.#senders.get(standbyId) : await this.#start(offer);
    if (sender === undefined || (description === undefined && sender.lastRoundId !== follows))
      throw new EnxameError('conflict', 'the copy was interrupted');
    const { follower } = sender;
    const close = (): void => {
      follower.close();
      if (this.#senders.get(standbyId) === sender) this.#senders.delete(standbyId);
    };
    clearTimeout(sender.expiry);
    sender.lastRoundId = undefined;
    signal.addEventListener('abort', close);
    try {
      signal.throwIfAborted();
      await sender.look;
      if (description !== undefined) await follower.readDescription(description);
      const { result, sentBytes } = await follower.round(output, () =>
        whileAnswering(
          offer.names.map((name) => this.#volumeOf(name, false).source),
          this.#capture(follower, offer, signal),
        ),
      );
      sender.lastRoundId = roundId;
      sender.expiry = setTimeout(close, keepMs).unref();
      return { ...result, sentBytes };
    } catch (error) {
      close();
      throw error;
    } finally {
      signal.removeEventListener('abort', close);
    }
  }

  async #start({ standbyId, names }: Offer): Promise<Sender> {
    const volumes = names.map((name) => this.#volumeOf(name, false));
    // Put the sender's unnamed files in the volumes' directory, because a full disk has no room for a new directory.
    const scratch = dirname(dirname(volumes[0]!.source));
    const reserveBytes = await reserveBytesOf(scratch);
    this.forget(standbyId);
    const sender = { follower: new TreeFollower({ volumes, scratch, reserveBytes }), names };
    this.#senders.set(standbyId, sender);
    return sender;
  }

  async #capture(
    follower: TreeFollower,
    { volumes, maxPauseMs, isLast, offeredAtMs }: Offer,
    signal: AbortSignal,
  ): Promise<Omit<RoundResult, 'sentBytes'>> {
    const directories = volumes.map(({ name }) => this.#volumeOf(name, isLast).source);
    if (!isLast) await copyLive(follower, signal);
    const { result: takenAfterMs, pauseMs } = await this.#deps.runtime
      .freezeWriters({ directories, maxPauseMs }, async (thawed) => {
        const afterMs = performance.now() - offeredAtMs;
        await follower.pass('frozen', thawed);
        return afterMs;
      })
      .catch((error: unknown) => {
        if (!isEnxameError(error) || error.code !== 'deadline-exceeded') throw error;
        throw new EnxameError(
          'deadline-exceeded',
          `reading the last changes would pause the service for more than ${formatDuration(maxPauseMs)}. Allow a longer pause with the label ${serviceLabels.backup.maxPauseMs.name}`,
        );
      });
    for (const { name, createdAtMs } of volumes) {
      const volume = this.#volumeOf(name, isLast);
      if ((await diskFaultOf(volume)) === 'failed')
        throw new EnxameError('data-damaged', `the disk of volume ${name} has failed`);
      if (volume.createdAtMs !== createdAtMs || (await lacksItsData(volume)))
        throw new EnxameError('conflict', `volume ${name} was replaced while it was copied`);
    }
    return { takenAfterMs, pauseMs };
  }

  #volumeOf(name: string, mustBeIdle: boolean): LocalVolume {
    const volume = (mustBeIdle ? requireIdle : requireLocal)(this.#deps, name);
    refuseOldCopy(volume);
    return volume;
  }
}
