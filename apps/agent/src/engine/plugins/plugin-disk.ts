/**
 * The node's plugins on the disk: a folder each, `<stateDir>/plugins/<id>`, with a record, the plugin's files and what it
 * mounts. A folder has its name once it is whole, and an upgrade replaces the record, which says where the files are.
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
  /** With its tag. */
  name: string;
  /** Where it came from. */
  reference: string;
  isEnabled: boolean;
  config: PluginConfig;
  settings: PluginSettings;
  manifest: Digest;
  /** Its configuration and layers, for a push. */
  blobs: Digest[];
  /** Folder with its files. */
  root: string;
  /** Of the cluster, which installed it. Absent: somebody did. */
  serviceId?: ServiceId;
  /** How long it may take to answer. Absent: as others. */
  answerMsMax?: number;
}

const recordFile = 'plugin.json';
const propagatedFolder = 'propagated-mount';
const idPattern = /^[0-9a-f]{64}$/;

export class PluginDisk {
  readonly #folder: string;
  /** For the plugins' own state files. It outlives each of them. */
  readonly stateFolder: string;

  constructor(stateDir: string) {
    this.#folder = join(stateDir, 'plugins');
    this.stateFolder = join(stateDir, 'plugin-state');
  }

  /** What cannot be read stays where it is, and is told of. */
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

  /** Removes what an agent that was killed has left of plugins that it made, upgraded or removed. */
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

  /** `unpack` brings the plugin's files into `folder`/fs. */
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

  /** As `add`, over what is there: the record has another `root`. */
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

  /** What the plugin mounts in its folder for that shows on the node from now on. */
  async share(record: PluginRecord): Promise<void> {
    const folder = this.propagatedOf(record);
    if ((await mountedPaths()).has(folder)) return;
    await run('mount', ['--bind', '--', folder, folder]);
    await run('mount', ['--make-rshared', '--', folder]);
  }

  /** Ends `share`, with all that the plugin has left mounted. */
  async unshare(record: PluginRecord): Promise<void> {
    await unmountBelow(this.propagatedOf(record));
  }
}

/** Lazily: who still looks at a file there keeps it. */
async function unmountBelow(folder: string): Promise<void> {
  const isBelow = (path: string): boolean => path === folder || path.startsWith(`${folder}/`);
  for (;;) {
    const paths = [...(await mountedPaths())].filter(isBelow).toReversed();
    if (paths.length === 0) return;
    // One place may have several mounts, one over the other.
    for (const path of paths) await run('umount', ['--lazy', '--', path]);
  }
}

/** Never what somebody has mounted there. */
async function removeUnmounted(folder: string): Promise<void> {
  await unmountBelow(folder);
  await rm(folder, { recursive: true, force: true });
}
