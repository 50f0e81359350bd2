/** A container on disk: its directory, and the record that lets a new agent adopt it. */
import { imageFolders } from '../plan/image-folders.js';
import { makeFolderSync, removeAnyTree, removeLeftovers, WriteBehind } from '#libs/files';
import type { ContainerId } from '#libs/model';
import { existsSync, mkdirSync, readdirSync, renameSync, unlinkSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { writeSmallFile } from '../files/small-file.js';
import { isMissing } from '../files/errno.js';
import type { ContainerPaths } from '../plan/container-plan.js';
import type {
  ContainerConfig,
  ContainerExit,
  ContainerFiles,
  ContainerPhase,
  HealthState,
} from '../contract.js';

export interface ContainerRecord {
  format: 1;
  config: ContainerConfig;
  phase: ContainerPhase;
  /** A plan has been sent to the launcher. Only the shim knows whether the container is running. */
  launching: boolean;
  startedAtMs?: number;
  exit?: ContainerExit;
  /** When the previous run ended. */
  lastFinishedAtMs?: number;
  /** The restart policy's state. Absent until the container is first started, or stopped while it has a policy. */
  restart?: { count: number; stoppedByUser: boolean };
  health: HealthState;
}

const recordFile = 'container.json';
/**
 * While this file exists, the record is read as `launching`. Creating it is faster than replacing the record, because
 * ext4 writes a file's data out before renaming it over another.
 */
const launchFile = 'launching';
/** A unix socket's path is limited to 107 bytes. 128 random bits of the ID are unique enough. */
const socketNameLength = 32;

/**
 * Records are synced after this delay, because a sync takes a third as long as a container's start, and most containers
 * are gone before it matters. A power cut can therefore lose a container that was created or changed in the last
 * second, just as it can lose the files that the container wrote.
 */
const recordSyncDelayMs = 1_000;

/** How many removed containers may have their files deleted concurrently before the next removal waits. */
const removalsMax = 32;

export interface ContainerFolders {
  stateDir: string;
  runDir: string;
  log?: (error: unknown, what: string) => void;
}

/** Removes a directory and its contents faster than this process could. It may fail. */
export type RemoveTree = (path: string) => Promise<void>;

export class ContainerDisk {
  /** Set when the runtime is closed. The next agent writes any later changes. */
  isClosed = false;
  readonly #folders: ContainerFolders;
  readonly #removals = new Set<Promise<void>>();

  readonly #removeTree: RemoveTree;
  readonly #records: WriteBehind;

  constructor(folders: ContainerFolders, removeTree: RemoveTree) {
    this.#folders = folders;
    this.#records = new WriteBehind({
      delayMs: recordSyncDelayMs,
      failed: (error, path) => folders.log?.(error, `cannot sync ${path} to disk`),
    });
    this.#removeTree = removeTree;
  }

  get #containers(): string {
    return join(this.#folders.stateDir, 'containers');
  }

  get #leaving(): string {
    return join(this.#folders.stateDir, 'containers-leaving');
  }

  get #sockets(): string {
    return join(this.#folders.runDir, 'shim');
  }

  /** Creates the directories and finishes interrupted removals. */
  async prepare(): Promise<void> {
    makeFolderSync(this.#containers);
    await mkdir(this.#sockets, { recursive: true, mode: 0o700 });
    await mkdir(this.#leaving, { recursive: true, mode: 0o700 });
    const leftovers = (await readdir(this.#leaving)).map((name) => join(this.#leaving, name));
    await removeLeftovers(leftovers, (error, what) => this.#folders.log?.(error, what));
  }

  pathsOf(id: ContainerId): ContainerPaths {
    const folder = this.folderOf(id);
    return {
      upperDir: join(folder, 'diff'),
      workDir: join(folder, 'work'),
      mountPoint: join(folder, 'root'),
      logFile: join(folder, `${id}-json.log`),
      exitFile: join(folder, 'exit.json'),
      shimSocket: join(this.#sockets, `${id.slice(0, socketNameLength)}.sock`),
      nameFiles: {
        hostname: join(folder, 'hostname'),
        hosts: join(folder, 'hosts'),
        resolvConf: join(folder, 'resolv.conf'),
      },
    };
  }

  folderOf(id: ContainerId): string {
    return join(this.#containers, id);
  }

  make(record: ContainerRecord): void {
    const paths = this.pathsOf(record.config.id);
    mkdirSync(this.folderOf(record.config.id), { mode: 0o710 });
    for (const folder of [paths.upperDir, paths.workDir, paths.mountPoint])
      mkdirSync(folder, { mode: 0o755 });
    for (const { type, target } of record.config.mounts) {
      if (type !== 'image') continue;
      for (const folder of Object.values(imageFolders(paths, target)))
        mkdirSync(folder, { mode: 0o755, recursive: true });
    }
    // The record is written last. Without it, the container counts as never created.
    const file = join(this.folderOf(record.config.id), recordFile);
    this.#records.write(file, JSON.stringify(record), { inNewFolder: true });
  }

  async save(record: ContainerRecord): Promise<void> {
    const folder = this.folderOf(record.config.id);
    this.#records.write(join(folder, recordFile), JSON.stringify(record));
    if (!record.launching) unlessMissing(() => unlinkSync(join(folder, launchFile)));
  }

  /**
   * Marks the container as launching until a record without `launching` is saved. The file is not empty, so that a full
   * disk fails here, before the launch.
   */
  markLaunch(id: ContainerId): void {
    writeSmallFile(join(this.folderOf(id), launchFile), 'its shim knows more\n');
  }

  /** The container no longer exists once this resolves. Its files are deleted in the background. */
  async remove(id: ContainerId): Promise<void> {
    const leaving = join(this.#leaving, id);
    unlessMissing(() => renameSync(this.folderOf(id), leaving));
    for (const suffix of ['', '.exit']) unlessMissing(() => unlinkSync(this.pathsOf(id).shimSocket + suffix));
    while (this.#removals.size >= removalsMax) await Promise.race(this.#removals);
    const removal = this.#removeTree(leaving)
      .catch(() => removeAnyTree(leaving))
      .catch((error: unknown) => this.#folders.log?.(error, `cannot remove the files of container ${id}`))
      .finally(() => this.#removals.delete(removal));
    this.#removals.add(removal);
  }

  /** Resolves when the files of removed containers are deleted and all other records are on disk. */
  async settled(): Promise<void> {
    await Promise.all([this.#records.settled(), ...this.#removals]);
  }

  async ids(): Promise<ContainerId[]> {
    const entries = await readdir(this.#containers, { withFileTypes: true });
    return entries.filter((entry) => entry.isDirectory()).map((entry) => entry.name as ContainerId);
  }

  /** Names of all files in a container's folder. */
  async namesIn(id: ContainerId): Promise<string[]> {
    return readdir(this.folderOf(id));
  }

  /**
   * Returns undefined if the directory has neither a record nor data from the container, which means that its creation
   * was interrupted. Throws if the record is unusable, or if there is data without a record.
   */
  load(id: ContainerId): ContainerRecord | undefined {
    const record = this.#records.read(join(this.folderOf(id), recordFile)) as ContainerRecord | undefined;
    if (record === undefined) {
      if (isEmptyFolder(this.pathsOf(id).upperDir)) return undefined;
      throw new Error(`${recordFile} is missing`);
    }
    if (record.format !== 1 || record.config.id !== id)
      throw new Error(
        `the saved state of container ${id} has an unsupported format or belongs to another container`,
      );
    if (!existsSync(join(this.folderOf(id), launchFile))) return record;
    const restart = { count: record.restart?.count ?? 0, stoppedByUser: false };
    return { ...record, launching: true, restart };
  }
}

function isEmptyFolder(path: string): boolean {
  try {
    return readdirSync(path).length === 0;
  } catch (error) {
    if (isMissing(error)) return true;
    throw error;
  }
}

function unlessMissing(work: () => void): void {
  try {
    work();
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}

/** Returns the paths of the container's files, as inspect shows them. */
export function filesOf({
  nameFiles,
  logFile,
  upperDir,
  workDir,
  mountPoint,
}: ContainerPaths): ContainerFiles {
  return { ...nameFiles, log: logFile, upperDir, workDir, mountPoint };
}
