/**
 * Keeps the files of a client directory from its last build, so that only changed files are sent again. As in BuildKit,
 * a file counts as unchanged if its size, mode and modification time, to the nanosecond, are the same.
 */
import type { SourceTree } from '#libs/images';
import type { buildkit } from '#libs/rpc';
import { createHash, randomUUID } from 'node:crypto';
import { open, readdir, readFile, rename, rm, writeFile, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import type { CacheFolders } from '../build/cache-folders.js';

type Stat = Pick<buildkit.filesync.Stat, 'path' | 'mode' | 'size' | 'modTime'>;

interface KeptFile {
  /** Mode, size and time. */
  version: string;
  offset: number;
  sizeBytes: number;
  contentHash: string;
}

interface Index {
  /** The name of the file that holds the content of all the files. */
  content: string;
  files: [path: string, file: KeptFile][];
}

/** Smaller contexts are not cached, because the client sends them as quickly as they can be read from disk. */
export const keptBytesMin = 16 * 1024 * 1024;
const indexFile = 'index.json';
const readBytes = 256 * 1024;

function versionOf({ mode, size, modTime }: Stat): string {
  return `${mode} ${size} ${modTime}`;
}

export class ContextCache {
  readonly #folder: string;
  readonly #known: ReadonlyMap<string, KeptFile>;
  readonly #content: FileHandle | undefined;
  readonly #release: () => void;
  readonly #seen = new Map<string, string>();
  readonly #reused = new Map<string, string>();

  private constructor(
    folder: string,
    known: ReadonlyMap<string, KeptFile>,
    content: FileHandle | undefined,
    release: () => void,
  ) {
    this.#folder = folder;
    this.#known = known;
    this.#content = content;
    this.#release = release;
  }

  /** `key` identifies the client directory. The caller has exclusive use of the copy until `close`. */
  static async take(caches: CacheFolders, key: string, signal: AbortSignal): Promise<ContextCache> {
    const id = `context ${createHash('sha256').update(key).digest('hex').slice(0, 12)}`;
    const mount = { type: 'cache', source: '/', target: '', readOnly: false, sharing: 'private' } as const;
    const { path, release } = await caches.take({ ...mount, id, mode: 0o700, uid: 0, gid: 0 }, signal);
    try {
      const index = JSON.parse(await readFile(join(path, indexFile), 'utf8')) as Index;
      return new ContextCache(path, new Map(index.files), await open(join(path, index.content)), release);
    } catch {
      // This is the first build, or the stored data is incomplete. All files are sent and stored again.
      return new ContextCache(path, new Map(), undefined, release);
    }
  }

  /** Returns the file's content from the last build. Undefined if the file is new or has changed. */
  contentOf(stat: Stat): AsyncGenerator<Buffer> | undefined {
    const version = versionOf(stat);
    this.#seen.set(stat.path, version);
    const file = this.#known.get(stat.path);
    if (this.#content === undefined || file?.version !== version) return undefined;
    this.#reused.set(stat.path, file.contentHash);
    return read(this.#content, file);
  }

  /**
   * Returns whether the reused files still have their recorded hashes. A power cut may have left them partly written.
   */
  isFaithful(tree: Pick<SourceTree, 'get'>): boolean {
    return [...this.#reused].every(([path, contentHash]) => tree.get(path)?.contentHash === contentHash);
  }

  /**
   * Stores the tree's files for the next build. A failure, such as a full disk, does not fail the build: the files are
   * just sent again next time.
   */
  async keep(tree: Pick<SourceTree, 'get' | 'keepContent'>): Promise<void> {
    const content = `content-${randomUUID()}`;
    try {
      if (!(await tree.keepContent(join(this.#folder, content)))) return;
      const next = join(this.#folder, `${indexFile}.new`);
      await writeFile(next, JSON.stringify({ content, files: this.#filesOf(tree) } satisfies Index));
      await rename(next, join(this.#folder, indexFile));
    } catch {
      // The old content, which the index still names, stays in use.
      await rm(join(this.#folder, content), { force: true });
      return;
    }
    for (const name of await readdir(this.#folder))
      if (name !== indexFile && name !== content) await rm(join(this.#folder, name), { force: true });
  }

  #filesOf(tree: Pick<SourceTree, 'get'>): Index['files'] {
    return [...this.#seen].flatMap(([path, version]): Index['files'] => {
      const entry = tree.get(path);
      if (entry?.type !== 'file') return [];
      const { offset, sizeBytes, contentHash } = entry;
      return [[path, { version, offset, sizeBytes, contentHash }]];
    });
  }

  async close(): Promise<void> {
    await this.#content?.close();
    this.#release();
  }
}

async function* read(content: FileHandle, { offset, sizeBytes }: KeptFile): AsyncGenerator<Buffer> {
  for (let done = 0; done < sizeBytes; ) {
    const chunk = Buffer.alloc(Math.min(readBytes, sizeBytes - done));
    const { bytesRead } = await content.read(chunk, 0, chunk.length, offset + done);
    // The content is truncated. `isFaithful` detects this by the hash.
    if (bytesRead === 0) return;
    done += bytesRead;
    yield chunk.subarray(0, bytesRead);
  }
}
