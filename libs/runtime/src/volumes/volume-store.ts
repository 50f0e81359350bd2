/**
 * Stores each volume as a directory, `<stateDir>/volumes/<name>/_data`, with its record next to it. A plugin's volume
 * is mounted on that directory.
 */
import {
  makeFolderSync,
  removeAnyTree,
  removeLeftovers,
  replaceDurably,
  replaceWhole,
  requireAnswer,
  syncFolder,
} from '#libs/files';
import { describeError, EnxameError } from '#libs/model';
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, realpath, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isMissing, unlessMissing } from '../files/errno.js';
import { folderSize } from '../files/folder-size.js';
import { mountsBelow, requireAnswers } from './mounted-paths.js';
import { OutdatedVolumes, type Outdated } from './outdated-volumes.js';
import { VolumePlugins, type PluginVolume } from './volume-plugins.js';
import { checkVolumeOptions, sameOrConflict } from './volume-options.js';
import type { LocalVolume, VolumeNotes } from './volume-options.js';
import { diskAbsenceOf, noteVolumesDisk, whyNoVolumesDisk } from './volumes-disk.js';

export interface VolumeRequest {
  name: string;
  labels?: Record<string, string>;
  anonymous?: boolean;
  /** `local`, or a plugin. */
  driver?: string;
  options?: Record<string, string>;
  /** Called once no other work on this name is under way, if the volume does not exist. It may throw. */
  beforeCreating?(): void;
}

type StagedVolume = Required<Pick<LocalVolume, 'name' | 'labels' | 'moveId'>> &
  Pick<Partial<LocalVolume>, 'anonymous' | 'notes'>;

const namePattern = /^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/;
/** A name plus a prefix must still fit into a file name. */
const nameLengthMax = 200;
const scratchUses = ['snapshots', 'drills', 'standbys'] as const;
const trash = '.removing-';
const sizeWaitMs = 3_000;
export const leftMarkerOf = (name: string): string => `.left-${name}`;
export const recordFile = 'volume.json';

export function createVolumeStore(options: {
  stateDir: string;
  nowMs(): number;
  /** Ids of containers that mount it. */
  usedBy(name: string): readonly string[];
  plugins?: VolumePlugins;
  log?: (error: unknown, what: string) => void;
}): VolumeStore {
  return new VolumeStore(options);
}

export class VolumeStore {
  readonly #folder: string;
  readonly #nowMs: () => number;
  readonly #usedBy: (name: string) => readonly string[];
  readonly #plugins: VolumePlugins;
  readonly #log: ((error: unknown, what: string) => void) | undefined;
  readonly #outdated: OutdatedVolumes;
  readonly #volumes = new Map<string, LocalVolume>();
  /** Volumes whose record is being written. */
  readonly #making = new Map<string, Promise<LocalVolume>>();
  /** Size measurements in progress. Callers share them, because each one that hangs would occupy a thread. */
  readonly #measuring = new Map<string, Promise<number>>();
  /** Removals in progress. Creating a volume of the same name waits for them. */
  readonly #removing = new Map<string, Promise<void>>();
  #device = 0;

  constructor(options: Parameters<typeof createVolumeStore>[0]) {
    this.#plugins = options.plugins ?? new VolumePlugins();
    this.#log = options.log;
    this.#folder = join(options.stateDir, 'volumes');
    this.#outdated = new OutdatedVolumes(options.stateDir);
    this.#nowMs = () => options.nowMs();
    this.#usedBy = (name) => options.usedBy(name);
  }

  async start(): Promise<void> {
    // The directory must be private, because volumes may contain setuid programs that are meant only for containers.
    makeFolderSync(this.#folder);
    this.#device = (await stat(this.#folder)).dev;
    await noteVolumesDisk(dirname(this.#folder), this.#device);
    const leftovers: string[] = [];
    for (const entry of await readdir(this.#folder, { withFileTypes: true })) {
      if (!entry.isDirectory() || scratchUses.some((use) => entry.name === `.${use}`)) continue;
      // An unfinished removal or copy; such a name cannot be a volume's.
      if (entry.name.startsWith('.'))
        await this.#moveToTrash(entry.name).then(
          (path) => leftovers.push(path),
          (error: unknown) => this.#log?.(error, `cannot remove the leftover ${entry.name}`),
        );
      // The pattern skips `lost+found`, which exists if the volumes have a disk of their own.
      else if (namePattern.test(entry.name)) await this.#loadIfReadable(entry.name);
    }
    await removeLeftovers(leftovers, this.#log);
  }

  /** Loads the volumes of a disk that was mounted on the store's directory after the start, and sets outdated ones aside. */
  async noticeLateDisk(): Promise<void> {
    const { dev = this.#device } = (await stat(this.#folder).catch(() => undefined)) ?? {};
    if (dev === this.#device) return;
    for (const entry of await readdir(this.#folder, { withFileTypes: true }))
      if (entry.isDirectory() && namePattern.test(entry.name))
        await this.#alone(entry.name, () => this.#loadIfReadable(entry.name));
    this.#device = dev;
    await noteVolumesDisk(dirname(this.#folder), dev);
  }

  /** Loads a volume, or sets it aside if it is outdated. An unreadable one counts as missing, so the node starts. */
  async #loadIfReadable(name: string): Promise<void> {
    try {
      const createdAtMs = await this.#load(name);
      const outdated = await this.#outdated.get(name);
      if (outdated === undefined || (createdAtMs ?? Infinity) >= outdated.beforeMs) return;
      // Forget it first, so that it counts as missing even if the rename fails.
      this.#volumes.delete(name);
      const { keptAs } = outdated;
      const isFree = keptAs !== undefined && !existsSync(join(this.#folder, keptAs));
      await this.#markLeft(name);
      await this.#rename(name, isFree ? keptAs : `${name}-diverged-${this.#timeInName()}`);
      await syncFolder(this.#folder);
    } catch (error) {
      this.#log?.(error, `cannot read volume ${name}`);
    }
  }

  /** Only logs a failure, so that a full state disk does not fail a takeover. */
  #noteOutdated(name: string, record: Outdated): Promise<void> {
    return this.#outdated
      .set(name, record)
      .catch((error: unknown) => this.#log?.(error, `cannot record which copy of volume ${name} is current`));
  }

  #timeInName(): string {
    return new Date(this.#nowMs()).toISOString().replace(/\D/g, '');
  }

  /** Each removal has a path of its own, so that one which fails or is slow cannot hold up a later volume of that name. */
  async #moveToTrash(name: string): Promise<string> {
    const leaving = join(this.#folder, name.startsWith(trash) ? name : trash + randomUUID());
    await rename(join(this.#folder, name), leaving).catch(unlessMissing);
    return leaving;
  }

  /** Returns the creation time, if the volume's record has one. */
  async #load(name: string): Promise<number | undefined> {
    const folder = join(this.#folder, name);
    await rm(this.#leftMarkerOf(name)).catch(() => undefined);
    let record: Partial<LocalVolume> = {};
    try {
      record = JSON.parse(await readFile(join(folder, recordFile), 'utf8')) as Partial<LocalVolume>;
    } catch (error) {
      // Load the volume even if its record is missing or corrupt. It then loses only its metadata, not its data.
      if (!isMissing(error) && !(error instanceof SyntaxError)) throw error;
    }
    this.#volumes.set(name, {
      name,
      source: this.sourceOf(name),
      labels: record.labels ?? {},
      createdAtMs: record.createdAtMs ?? Math.round((await stat(folder)).birthtimeMs),
      anonymous: record.anonymous ?? false,
      ...(record.options === undefined ? {} : { options: record.options }),
      ...(record.driver === undefined ? {} : { driver: record.driver }),
      ...(record.scope === undefined ? {} : { scope: record.scope }),
      ...(record.moveId === undefined ? {} : { moveId: record.moveId }),
      // Drop the notes if the record has another name, which means that the volume was renamed to make room for a move.
      ...(record.notes === undefined || record.name !== name ? {} : { notes: record.notes }),
    });
    return record.createdAtMs;
  }

  /** Creates the volume, or returns the existing one. Throws `invalid-argument` for an invalid name. */
  async create(request: VolumeRequest): Promise<LocalVolume> {
    const { name, options = {} } = request;
    if (!request.anonymous) await this.noticeLateDisk();
    const asked = request.driver ?? '';
    const plugin = asked === 'local' || asked === '' ? undefined : this.#plugins.nameOf(asked);
    const driver = plugin ?? asked;
    const earlier = this.#volumes.get(name);
    if (earlier && (earlier.driver ?? earlier.options) === undefined) await requireAnswer(earlier.source);
    while (this.#removing.has(name)) await this.#removing.get(name)?.catch(() => undefined);
    // A volume whose directory was deleted by hand is created again.
    const known = this.#volumes.get(name);
    if (known && (known.driver ?? known.options) === undefined && !existsSync(known.source))
      this.#volumes.delete(name);
    const there = this.#volumes.get(name) ?? this.#making.get(name);
    if (there !== undefined) return sameOrConflict(await there, options, driver);
    request.beforeCreating?.();
    if (plugin === undefined) checkVolumeOptions(options);
    const made = this.#make(request, plugin).finally(() => this.#making.delete(name));
    this.#making.set(name, made);
    return made;
  }

  async #make(request: VolumeRequest, plugin?: string): Promise<LocalVolume> {
    const { name, options = {} } = request;
    if (!namePattern.test(name) || name.length > nameLengthMax) {
      throw new EnxameError(
        'invalid-argument',
        `create ${name}: "${name}" includes invalid characters for a local volume name, only "[a-zA-Z0-9][a-zA-Z0-9_.-]" are allowed. If you intended to pass a host directory, use absolute path`,
      );
    }
    if (plugin !== undefined) await this.#plugins.create(plugin, name, options);
    const notes = await this.#absenceNote();
    const volume: LocalVolume = {
      ...(notes && { notes }),
      name,
      source: this.sourceOf(name),
      labels: request.labels ?? {},
      createdAtMs: this.#nowMs(),
      anonymous: request.anonymous ?? false,
      ...(Object.keys(options).length === 0 ? {} : { options }),
      ...(plugin === undefined ? {} : { driver: plugin, scope: await this.#plugins.scope(plugin) }),
    };
    if (!volume.anonymous) await this.#spare(name, volume.createdAtMs);
    await mkdir(volume.source, { recursive: true, mode: 0o755 });
    await this.#keep(volume);
    await rm(this.#leftMarkerOf(name), { force: true });
    this.#volumes.set(name, volume);
    return volume;
  }

  /** Deletes a record that would make a new volume look outdated, as happens if the clock was set back. */
  async #spare(name: string, createdAtMs: number): Promise<void> {
    const { beforeMs = -Infinity } = (await this.#outdated.get(name)) ?? {};
    if (createdAtMs < beforeMs) await this.#outdated.delete(name);
  }

  /**
   * Writes the record durably: without it a volume has neither labels nor options, and an NFS share would become a
   * local directory. An anonymous volume without options or a driver skips the sync, because many images create one
   * with each container.
   */
  async #keep(volume: LocalVolume): Promise<void> {
    const file = join(this.#folder, volume.name, recordFile);
    if (volume.anonymous && volume.options === undefined && volume.driver === undefined)
      return replaceWhole(file, JSON.stringify(volume));
    await replaceDurably(file, JSON.stringify(volume));
    await syncFolder(this.#folder);
  }

  /** Set if the store's directory has had a disk of its own, and is without it. */
  whyNoDisk(): Promise<string | undefined> {
    return whyNoVolumesDisk(dirname(this.#folder));
  }

  /** Lets the volume be used as it is, without the disks that it or the store's directory once had. */
  async acceptWithoutDisks(name: string): Promise<void> {
    const [notes, absence] = [this.get(name)?.notes, await this.#absenceNote()];
    if (notes?.mounts || (absence && absence.diskAbsence !== notes?.diskAbsence))
      await this.note(name, { mounts: undefined, ...absence });
  }

  async #absenceNote(): Promise<{ diskAbsence: string } | undefined> {
    const diskAbsence = await diskAbsenceOf(dirname(this.#folder));
    return diskAbsence === undefined ? undefined : { diskAbsence };
  }

  /** Adds to the volume's notes, durably. Does nothing if the volume is gone. */
  async note(name: string, notes: VolumeNotes): Promise<void> {
    // Reload first, because the record in memory may be of a volume that a newly mounted disk hides.
    await this.noticeLateDisk();
    while (this.#removing.has(name) || this.#making.has(name))
      await (this.#removing.get(name) ?? this.#making.get(name))?.catch(() => undefined);
    const known = this.#volumes.get(name);
    if (known === undefined) return;
    const volume = { ...known, notes: { ...known.notes, ...notes } };
    const write = async (): Promise<LocalVolume> => {
      await replaceDurably(join(this.#folder, name, recordFile), JSON.stringify(volume)).catch(unlessMissing);
      this.#volumes.set(name, volume);
      return volume;
    };
    const written = write().finally(() => this.#making.delete(name));
    this.#making.set(name, written);
    await written;
  }

  get(name: string): LocalVolume | undefined {
    return this.#volumes.get(name);
  }

  list(): LocalVolume[] {
    return [...this.#volumes.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** The plugin's description of a volume; `{}` for the local driver. */
  async statusOf({ driver, name }: LocalVolume): Promise<Pick<PluginVolume, 'Mountpoint' | 'Status'>> {
    if (driver === undefined) return {};
    const { Mountpoint = '', Status } = (await this.#plugins.get(driver, name)) ?? {};
    return { Mountpoint, ...(Status ? { Status } : {}) };
  }

  /**
   * Returns the volumes that the plugins in use on this node list but that this node has no record of, such as those of
   * other nodes.
   */
  async others(): Promise<LocalVolume[]> {
    const drivers = new Set(this.list().flatMap(({ driver }) => driver ?? []));
    const lists = [...drivers].map(async (driver) => {
      // Skip an unavailable plugin, so that the other volumes are still listed.
      const volumes = await this.#plugins.list(driver).catch(() => []);
      return volumes
        .filter(({ Name }) => !this.#volumes.has(Name))
        .map(({ Name: name }) => ({
          name,
          source: '',
          labels: {},
          createdAtMs: 0,
          anonymous: false,
          driver,
        }));
    });
    return (await Promise.all(lists)).flat();
  }

  /** Returns the size of the volume's files in bytes, or undefined if their disk fails or hangs. */
  async sizeOf(name: string): Promise<number | undefined> {
    const source = this.sourceOf(name);
    try {
      await requireAnswers(source, sizeWaitMs);
      const size =
        this.#measuring.get(name) ?? folderSize(source).finally(() => this.#measuring.delete(name));
      this.#measuring.set(name, size);
      return await size;
    } catch {
      // Do not throw, so that one bad disk does not fail a list of all volumes.
      return undefined;
    }
  }

  /** A directory on the volumes' disk for copies that are not volumes. Its user creates it and cleans it up. */
  scratchOf(use: (typeof scratchUses)[number]): string {
    return join(this.#folder, `.${use}`);
  }

  /** Where a volume of this name is or would be. */
  sourceOf(name: string): string {
    return join(this.#folder, name, '_data');
  }

  /** The directory in which a copy from another node is assembled. Its parent is removed at the next start. */
  stagingOf(name: string): string {
    if (!namePattern.test(name) || name.length > nameLengthMax)
      throw new EnxameError('invalid-argument', `${JSON.stringify(name)} is not a valid volume name`);
    return join(this.#folder, `.incoming-${name}`, '_data');
  }

  /**
   * Durably turns the staged copy into the volume of this name. Call it while no container runs on the volume. An
   * existing volume with files is renamed, never deleted, and its new name is returned. `staged` is the parent of the
   * copy's `_data`, if that is not in the staging directory.
   */
  adoptStaged(
    volume: StagedVolume,
    staged = dirname(this.stagingOf(volume.name)),
  ): Promise<string | undefined> {
    return this.#alone(volume.name, () => this.#adoptStaged(volume, staged));
  }

  /**
   * Durably renames the volume to `keptAs`. Returns false if it was created after `createdByMs`, or does not exist. In
   * that case it is renamed if a disk brings it back.
   */
  setAside(name: string, keptAs: string, createdByMs: number): Promise<boolean> {
    return this.#alone(name, async () => {
      const volume = this.#volumes.get(name);
      const mayReturn = volume
        ? volume.createdAtMs <= createdByMs && (await this.#absenceNote())
        : !this.hasLeft(name);
      if (mayReturn && createdByMs < Infinity)
        await this.#noteOutdated(name, { beforeMs: createdByMs + 1, keptAs });
      if (volume === undefined || volume.createdAtMs > createdByMs) return false;
      await this.#markLeft(name);
      await this.#rename(name, keptAs);
      await syncFolder(this.#folder);
      return true;
    });
  }

  /** Removes the volume, but moves its files to `directory`. Call it while no container runs on the volume. */
  takeOut(name: string, directory: string): Promise<void> {
    return this.#alone(name, async () => {
      await this.#markLeft(name);
      await rename(this.sourceOf(name), directory).catch(unlessMissing);
      await this.#remove(name);
    });
  }

  /** True after `takeOut` or `setAside`, until the node has a volume of this name again. */
  hasLeft(name: string): boolean {
    return (
      namePattern.test(name) &&
      (!this.#volumes.has(name) || this.#removing.has(name)) &&
      existsSync(this.#leftMarkerOf(name))
    );
  }

  #leftMarkerOf(name: string): string {
    return join(this.#folder, leftMarkerOf(name));
  }

  /** Ignores errors, so that a full disk does not keep a volume from leaving. */
  #markLeft(name: string): Promise<void> {
    return writeFile(this.#leftMarkerOf(name), '').catch(() => undefined);
  }

  /** Runs `work` while nothing else creates, changes or removes the volume. */
  async #alone<T>(name: string, work: () => Promise<T>): Promise<T> {
    while (this.#removing.has(name) || this.#making.has(name))
      await (this.#removing.get(name) ?? this.#making.get(name))?.catch(() => undefined);
    const working = work().finally(() => this.#removing.delete(name));
    // Register the work as a removal, so that `create` waits for it.
    this.#removing.set(
      name,
      working.then(
        () => undefined,
        () => undefined,
      ),
    );
    return working;
  }

  async #rename(name: string, newName: string): Promise<void> {
    await rename(join(this.#folder, name), join(this.#folder, newName));
    this.#volumes.delete(name);
    await this.#load(newName);
  }

  async #adoptStaged(volume: StagedVolume, staged: string): Promise<string | undefined> {
    const { name } = volume;
    const createdAtMs = this.#nowMs();
    await this.#spare(name, createdAtMs);
    const absence = await this.#absenceNote();
    const record = { ...volume, createdAtMs, ...(absence && { notes: { ...volume.notes, ...absence } }) };
    await replaceDurably(join(staged, recordFile), JSON.stringify(record));
    const files = await readdir(this.sourceOf(name)).catch(unlessMissing);
    const keptAs = files?.length ? `${name}-replaced-${this.#timeInName()}` : undefined;
    await this.#refuseMounted(name);
    await (keptAs === undefined ? this.#remove(name) : this.#rename(name, keptAs));
    await rename(staged, join(this.#folder, name));
    await this.#load(name);
    await syncFolder(this.#folder);
    if (!volume.anonymous) await this.#noteOutdated(name, { beforeMs: createdAtMs });
    return keptAs;
  }

  /** Throws `not-found`, or `conflict` if a container uses the volume. */
  async remove(name: string): Promise<void> {
    while (this.#making.has(name)) await this.#making.get(name)?.catch(() => undefined);
    if (!this.#volumes.has(name)) throw new EnxameError('not-found', `get ${name}: no such volume`);
    const users = this.#usedBy(name);
    if (users.length > 0) {
      throw new EnxameError('conflict', `remove ${name}: volume is in use - [${users.join(', ')}]`);
    }
    const removed = this.#remove(name)
      .then(() => this.#outdated.delete(name).catch(() => undefined))
      .finally(() => this.#removing.delete(name));
    this.#removing.set(name, removed);
    return removed;
  }

  async #remove(name: string): Promise<void> {
    const [nested] = await mountsBelow(join(await realpath(this.#folder), name, '_data'));
    if (nested !== undefined) throw stillMounted(name, nested);
    await this.#refuseMounted(name);
    const driver = this.#volumes.get(name)?.driver;
    if (driver !== undefined) await this.#plugins.remove(driver, name);
    this.#volumes.delete(name);
    const leaving = await this.#moveToTrash(name);
    await removeAnyTree(leaving).catch((error: unknown) => {
      throw new EnxameError(
        'failed-precondition',
        `volume ${name} is removed, but some of its files remain in ${leaving}: ${describeError(error)}`,
      );
    });
  }

  /** Throws if a file system is mounted on the volume, because removing the directory would delete its contents. */
  async #refuseMounted(name: string): Promise<void> {
    const [folder, data] = await Promise.all(
      [join(this.#folder, name), this.sourceOf(name)].map((path) => stat(path).catch(unlessMissing)),
    );
    if (folder !== undefined && data !== undefined && folder.dev !== data.dev)
      throw stillMounted(name, this.sourceOf(name));
  }
}

const stillMounted = (name: string, path: string): EnxameError =>
  new EnxameError('conflict', `remove ${name}: a file system is mounted at ${path}. Unmount it first`);
