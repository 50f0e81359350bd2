/**
 * Stores the node's plugins on disk. Each has a directory, `<stateDir>/plugins/<id>`, with its record, its files and
 * its mounts. The directory gets its final name only when it is complete. An upgrade takes effect by replacing the
 * record, which points to the files.
 */
import { makeFolderSync, replaceDurably, syncFolder } from '#libs/files';
import type { Digest, ServiceId } from '#libs/model';
import { mountedPaths } from '#libs/runtime';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { PluginConfig } from './plugin-config.js';
import type { PluginSettings } from './settings.js';

const run = promisify(execFile);

export interface PluginRecord {
  format: 1;
  /** 64 hex digits. */
  id: string;
  /** Includes the tag. */
  name: string;
  /** The reference that the plugin was installed from. */
  reference: string;
  isEnabled: boolean;
  config: PluginConfig;
  settings: PluginSettings;
  manifest: Digest;
  /** The configuration and layers, which a push needs. */
  blobs: Digest[];
  /** The name of the directory with the plugin's files. */
  root: string;
  /** The service that installed the plugin. Absent if a user installed it. */
  serviceId?: ServiceId;
  /** The timeout for calls to the plugin. If absent, the default applies. */
  answerMsMax?: number;
}

const recordFile = 'plugin.json';
const propagatedFolder = 'propagated-mount';
const idPattern = /^[0-9a-f]{64}$/;

export class PluginDisk {
  readonly #folder: string;
  /** The directory for the plugins' own state files. It is kept when a plugin is removed. */
  readonly stateFolder: string;

  constructor(stateDir: string) {
    this.#folder = join(stateDir, 'plugins');
    this.stateFolder = join(stateDir, 'plugin-state');
  }

  /** An unreadable record is logged and skipped, and its files are kept. */
  load(log: (error: unknown, what: string) => void): PluginRecord[] {
    makeFolderSync(this.#folder);
    return readdirSync(this.#folder).flatMap((id) => {
      if (!idPattern.test(id)) return [];
      try {
        return [JSON.parse(readFileSync(join(this.#folder, id, recordFile), 'utf8')) as PluginRecord];
      } catch (error) {
        log(error, `cannot read the record of plugin ${id}; its files are kept in ${join(this.#folder, id)}`);
        return [];
      }
    });
  }

  /** Removes the leftovers of a creation, upgrade or removal during which the agent was killed. */
  async sweep(records: readonly PluginRecord[]): Promise<void> {
    for (const name of await readdir(this.#folder)) {
      if (name.startsWith('.')) await removeUnmounted(join(this.#folder, name));
    }
    for (const record of records) await this.removeOldRoots(record);
  }

  async removeOldRoots({ id, root }: PluginRecord): Promise<void> {
    for (const name of await readdir(join(this.#folder, id))) {
      if (name.startsWith('root-') && name !== root) await removeUnmounted(join(this.#folder, id, name));
    }
  }

  rootOf({ id, root }: Pick<PluginRecord, 'id' | 'root'>): string {
    return join(this.#folder, id, root, 'fs');
  }

  propagatedOf({ id }: Pick<PluginRecord, 'id'>): string {
    return join(this.#folder, id, propagatedFolder);
  }

  /** `unpack` must write the plugin's files to `folder`/fs. */
  async add(record: PluginRecord, unpack: (folder: string) => Promise<void>): Promise<void> {
    const making = join(this.#folder, `.new-${record.id}`);
    try {
      await mkdir(join(making, record.root), { recursive: true, mode: 0o700 });
      await mkdir(join(making, propagatedFolder), { mode: 0o755 });
      await unpack(join(making, record.root));
      await replaceDurably(join(making, recordFile), JSON.stringify(record));
      await rename(making, join(this.#folder, record.id));
      await syncFolder(this.#folder);
    } catch (error) {
      await rm(making, { recursive: true, force: true });
      throw error;
    }
  }

  /** Like `add`, for an existing plugin. The record must have a new `root`. */
  async upgrade(record: PluginRecord, unpack: (folder: string) => Promise<void>): Promise<void> {
    const folder = join(this.#folder, record.id, record.root);
    try {
      await mkdir(folder, { mode: 0o700 });
      await unpack(folder);
      await this.save(record);
    } catch (error) {
      await rm(folder, { recursive: true, force: true });
      throw error;
    }
    await this.removeOldRoots(record);
  }

  async save(record: PluginRecord): Promise<void> {
    await replaceDurably(join(this.#folder, record.id, recordFile), JSON.stringify(record));
  }

  async remove({ id }: PluginRecord): Promise<void> {
    await unmountBelow(join(this.#folder, id));
    const leaving = join(this.#folder, `.removing-${id}`);
    await rename(join(this.#folder, id), leaving);
    await syncFolder(this.#folder);
    await removeUnmounted(leaving);
  }

  /** Makes the plugin's propagated directory a shared mount, so that the plugin's mounts in it appear on the node. */
  async share(record: PluginRecord): Promise<void> {
    const folder = this.propagatedOf(record);
    if ((await mountedPaths()).has(folder)) return;
    await run('mount', ['--bind', '--', folder, folder]);
    await run('mount', ['--make-rshared', '--', folder]);
  }

  /** Undoes `share`, and unmounts everything that the plugin has left mounted there. */
  async unshare(record: PluginRecord): Promise<void> {
    await unmountBelow(this.propagatedOf(record));
  }
}

/** Unmounts lazily, so that processes keep the files that they have open. */
async function unmountBelow(folder: string): Promise<void> {
  const isBelow = (path: string): boolean => path === folder || path.startsWith(`${folder}/`);
  for (;;) {
    const paths = [...(await mountedPaths())].filter(isBelow).toReversed();
    if (paths.length === 0) return;
    // Several mounts may be stacked on one path.
    for (const path of paths) await run('umount', ['--lazy', '--', path]);
  }
}

/** Unmounts first, so that the content of a mounted file system is never deleted. */
async function removeUnmounted(folder: string): Promise<void> {
  await unmountBelow(folder);
  await rm(folder, { recursive: true, force: true });
}
