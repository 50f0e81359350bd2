/**
 * Archives from before Docker 1.10 have no list of images. Each layer has a directory with its parent's ID and the
 * image configuration up to that layer, and the `repositories` file holds the names.
 */
import type { Digest } from '#libs/model';
import { posix } from 'node:path';
import { configBytesMax, manifestBytesMax } from '../content/manifest.js';
import { parseReference, withDefaultTag, type Reference } from '../reference/reference.js';
import { invalid, type ArchiveFiles } from './archive-files.js';
import { isRecord, parseJson, type Fields } from '../content/json.js';

const layersMax = 200;

export interface OldImage {
  /** The configuration, converted to the current format. */
  configBytes: Buffer;
  /** File names, lowest first. */
  layers: string[];
  references: Reference[];
}

/** Per-layer fields that the current configuration format does not have. */
const fieldsOfLayer = ['id', 'parent', 'parent_id', 'layer_id', 'throwaway', 'Size'];

export function hasOldImages(files: ArchiveFiles): boolean {
  return files.has('repositories') || foldersOf(files).length > 0;
}

export async function readOldImages(files: ArchiveFiles): Promise<OldImage[]> {
  const names = await readNames(files);
  const parents = new Map<string, string | undefined>();
  for (const folder of foldersOf(files)) parents.set(folder, parentOf(await readLayer(files, folder)));
  const below = new Set(parents.values());
  const tops = [...parents.keys()].filter((folder) => names.has(folder) || !below.has(folder));
  for (const named of names.keys())
    if (!parents.has(named)) throw invalid(`it does not contain ${named}/json`);
  return Promise.all(tops.map((top) => readOldImage(files, top, names.get(top) ?? [])));
}

function foldersOf(files: ArchiveFiles): string[] {
  return files
    .names()
    .filter((name) => /^[^/]+\/json$/.test(name))
    .map((name) => posix.dirname(name))
    .sort();
}

/**
 * Returns the names, keyed by the directory of their top layer. The file's format is
 * `{"busybox":{"latest":"<directory>"}}`.
 */
async function readNames(files: ArchiveFiles): Promise<Map<string, Reference[]>> {
  const names = new Map<string, Reference[]>();
  if (!files.has('repositories')) return names;
  const repositories = fieldsOf(await files.read('repositories', manifestBytesMax), 'repositories');
  for (const [repository, tags] of Object.entries(repositories)) {
    for (const [tag, folder] of Object.entries((tags ?? {}) as Fields)) {
      if (typeof folder !== 'string') throw invalid('the "repositories" file must map image names to layers');
      const reference = withDefaultTag(parseReference(`${repository}:${tag}`));
      names.set(folder, [...(names.get(folder) ?? []), reference]);
    }
  }
  return names;
}

async function readOldImage(files: ArchiveFiles, top: string, references: Reference[]): Promise<OldImage> {
  const chain: { folder: string; fields: Fields }[] = [];
  for (let folder: string | undefined = top; folder !== undefined; ) {
    if (chain.length === layersMax)
      throw invalid(`the image with top layer ${top} has more than ${layersMax} layers`);
    const fields = await readLayer(files, folder);
    chain.unshift({ folder, fields });
    folder = parentOf(fields);
  }
  const layers = chain.map(({ folder }) => `${folder}/layer.tar`);
  const diffIds: Digest[] = [];
  for (const layer of layers) diffIds.push(await files.plainDigest(layer));
  const own = Object.entries(chain.at(-1)?.fields ?? {}).filter(([name]) => !fieldsOfLayer.includes(name));
  const config = {
    architecture: 'amd64',
    os: 'linux',
    ...Object.fromEntries(own),
    rootfs: { type: 'layers', diff_ids: diffIds },
    history: chain.map(({ fields }) => historyOf(fields)),
  };
  return { configBytes: Buffer.from(JSON.stringify(config)), layers, references };
}

function historyOf({ created, author, comment, container_config: made }: Fields): Fields {
  const command = (made as { Cmd?: unknown } | undefined)?.Cmd;
  return {
    created,
    ...(author ? { author } : {}),
    ...(Array.isArray(command) ? { created_by: command.join(' ') } : {}),
    ...(comment ? { comment } : {}),
  };
}

async function readLayer(files: ArchiveFiles, folder: string): Promise<Fields> {
  return fieldsOf(await files.read(`${folder}/json`, configBytesMax), `${folder}/json`);
}

function parentOf({ parent }: Fields): string | undefined {
  return typeof parent === 'string' && parent !== '' ? parent : undefined;
}

function fieldsOf(bytes: Buffer, name: string): Fields {
  const value = parseJson(bytes, name);
  if (!isRecord(value)) throw invalid(`${name} is not a JSON object`);
  return value;
}
