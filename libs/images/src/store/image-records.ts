/**
 * Records of images: one small file per image, and one file with all names. Both are replaced whole; an image is written
 * after its blobs and layers are stored and before a name points to it.
 */
import { makeFolderSync } from '#libs/files';
import type { Digest, ImageId } from '#libs/model';
import { readFile, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { IndexedBlob, TagSource } from '../contract.js';
import { hexOf } from '../content/digest.js';
import { errnoOf, writeFileWhole } from '../content/disk.js';

/**
 * A manifest that this node can serve, with the indexes through which it was reached. All of them are stored blobs, not
 * generated on demand.
 */
export interface ManifestRecord {
  digest: Digest;
  mediaType: string;
  layers: { digest: Digest; size: number; mediaType: string; urls?: string[] }[];
  indexes: IndexRecord[];
}

export interface IndexRecord extends IndexedBlob {
  /** The rest of the index's content. Present only for locally built indexes, for which this node has all of it. */
  others?: IndexedBlob[];
}

export interface ImageRecord {
  id: ImageId;
  addedAtMs: number;
  /** The image that this one was built on. */
  parent?: ImageId;
  /** The build cache key of the step that produced this image from its parent. */
  buildKey?: string;
  lastTaggedAtMs?: number;
  /** See `Image.isFetchedForTask`. */
  fetchedForTask?: true;
  /** Pulled with credentials, or built on an image that was. May be absent in a stored record. */
  isPrivate?: boolean;
  /** One config can appear in several manifests, with different compression. The first is the image's main manifest. */
  manifests: ManifestRecord[];
}

/** How a name reached this node. A name that came from a registry is resolved there again. */
export type Origin = 'registry' | 'local';

export interface NameRecord {
  imageId: ImageId;
  /** Manifest or index that the name stands for in the registry. */
  digest: Digest;
  origin: Origin;
  /** Both may be absent in a stored record. Only a digest has `deploy`: see `Image.isDeployBuild`. */
  source?: TagSource | 'deploy';
  namedAtMs?: number;
}

export interface Names {
  /** By `docker.io/library/demo:1`. */
  tags: Record<string, NameRecord>;
  /** By `docker.io/library/demo@sha256:...`. */
  digests: Record<string, NameRecord>;
}

const formatVersion = 1;

export class ImageRecords {
  readonly #imageDir: string;
  readonly #namesPath: string;
  readonly #temporaryDir: string;
  readonly #log: (message: string, error: unknown) => void;

  constructor(dir: string, temporaryDir: string, log: (message: string, error: unknown) => void) {
    this.#temporaryDir = temporaryDir;
    this.#log = log;

    this.#imageDir = join(dir, 'images');
    this.#namesPath = join(dir, 'names.json');
  }

  async readAll(): Promise<{ images: ImageRecord[]; names: Names }> {
    makeFolderSync(this.#imageDir);
    const images: ImageRecord[] = [];
    for (const name of (await readdir(this.#imageDir)).toSorted()) {
      if (!name.endsWith('.json')) continue;
      const record = await this.#readJson<ImageRecord>(join(this.#imageDir, name));
      if (record !== undefined) images.push(record);
    }
    const names = await this.#readJson<Names>(this.#namesPath);
    return { images, names: { tags: names?.tags ?? {}, digests: names?.digests ?? {} } };
  }

  /** An unreadable file is renamed and skipped, because the node must start and the image can be pulled again. */
  async #readJson<T>(path: string): Promise<T | undefined> {
    try {
      const document: unknown = JSON.parse(await readFile(path, 'utf8'));
      if (typeof document === 'object' && document !== null && 'version' in document) {
        if (document.version === formatVersion) return document as T;
      }
      throw new Error(`${path} has an unknown format`);
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return undefined;
      this.#log(`image record ${path} is damaged and was renamed to ${path}.damaged`, error);
      await rename(path, `${path}.damaged`);
      return undefined;
    }
  }

  async writeImage(record: ImageRecord): Promise<void> {
    const bytes = Buffer.from(JSON.stringify({ version: formatVersion, ...record }));
    await writeFileWhole(join(this.#imageDir, `${hexOf(record.id)}.json`), bytes, this.#temporaryDir);
  }

  async removeImage(id: ImageId): Promise<void> {
    await rm(join(this.#imageDir, `${hexOf(id)}.json`), { force: true });
  }

  /** The caller must serialize calls, so that an older state never overwrites a newer one. */
  async writeNames(names: Names): Promise<void> {
    const bytes = Buffer.from(JSON.stringify({ version: formatVersion, ...names }));
    await writeFileWhole(this.#namesPath, bytes, this.#temporaryDir);
  }
}
