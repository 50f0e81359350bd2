/**
 * Supports the part of BuildKit's build graph (LLB) that describes files: git and HTTP sources, parts of them, and new
 * files. `docker buildx bake URL` uses such graphs to read its bake file and to pass the neighbouring directories as
 * contexts.
 */
import {
  copyLayer,
  digestOf,
  itemOfBytes,
  selectItems,
  tarOfFile,
  type CopyItem,
  type SourceTree,
} from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import { buildkit } from '#libs/rpc';
import { Readable } from 'node:stream';
import { checkSum, extracted } from '../build/copy-step.js';
import { downloadFor, isUrl, shownUrl } from '../build/download.js';
import { sha256Of } from '../build/remote-context.js';
import { fetchRepository, gitPlaceOf, type FetchParts } from '../build/repository.js';

const { Definition, Op } = buildkit.graph;
type Op = buildkit.graph.Op;

/** The input index of an action that starts from an empty file system. */
const nothing = -1;

/** The features that clients may use in their graphs. */
export const graphFeatures = [
  'constraints',
  'platform',
  'meta.description',
  'meta.ignorecache',
  'source.git',
  'source.git.fullurl',
  'source.git.keepgitdir',
  'source.http',
  'source.http.checksum',
  'file.base',
];

export function noGraphs(): EnxameError {
  return new EnxameError(
    'not-implemented',
    'the build graph (LLB) sent by the client uses a feature that is not available in this version: use a Dockerfile, or a graph that only fetches git and HTTP sources',
  );
}

/** Evaluates a graph and returns the resulting files. */
export function filesOfGraph(parts: FetchParts, graph: Buffer): Promise<SourceTree> {
  const { def } = Definition.decode(graph);
  const operations = new Map<string, Op>(def.map((bytes) => [digestOf(bytes), Op.decode(bytes)]));
  const made = new Map<string, Promise<SourceTree>>();
  const filesOf = (digest = ''): Promise<SourceTree> => {
    const operation = operations.get(digest);
    if (operation === undefined)
      throw invalidArgument('the build graph (LLB) sent by the client refers to an undefined step');
    const files = made.get(digest) ?? run(operation);
    made.set(digest, files);
    return files;
  };
  const run = async ({ source, file, inputs }: Op): Promise<SourceTree> => {
    if (source !== undefined) return fetched(parts, source);
    const [action, ...more] = file?.actions ?? [];
    if (action === undefined || more.length > 0 || action.input !== nothing) throw noGraphs();
    const { copy, mkfile } = action;
    if (copy !== undefined) return copied(parts, await filesOf(inputs[action.secondaryInput]?.digest), copy);
    if (mkfile === undefined) throw noGraphs();
    const { path, data, mode } = mkfile;
    return treeOf(parts, [itemOfBytes(path, data, { mode, mtimeSeconds: 0 })], path);
  };
  // The last operation only points to the operation that produces the result.
  return filesOf(operations.get(digestOf(def.at(-1) ?? Buffer.alloc(0)))?.inputs[0]?.digest);
}

async function fetched(
  parts: FetchParts,
  { identifier, attrs }: buildkit.graph.SourceOp,
): Promise<SourceTree> {
  const { work, outbound, signal, onSource } = parts;
  const place = identifier.startsWith('git://') ? gitPlaceOf(identifier) : undefined;
  if (place !== undefined) {
    const url = attrs['git.fullurl'] ?? place.url;
    if (!/^(?:(?:https?|git|ssh):\/\/|\w[\w.-]*@)/.test(url))
      throw invalidArgument(`invalid repository URL: ${shownUrl(url)}`);
    const keepGitDir = attrs['git.keepgitdir'] === 'true';
    return fetchRepository(parts, { ...place, url }, { uri: url, keepGitDir });
  }
  if (!isUrl(identifier)) throw noGraphs();
  const { name, bytes } = await downloadFor('HTTP source', outbound, identifier, signal);
  checkSum(bytes, attrs['http.checksum'] ?? '', identifier);
  onSource?.({ uri: identifier, digest: { sha256: sha256Of(bytes) } });
  const tar = tarOfFile(attrs['http.filename'] || name || '__unnamed__', bytes);
  return work.sourceTree(Readable.from([tar]));
}

/** Copies a file, or a directory's content, into a new root. */
async function copied(
  parts: Pick<FetchParts, 'work'>,
  from: SourceTree,
  { src, dest, dirCopyContents, attemptUnpackDockerCompatibility: unpacks }: buildkit.graph.FileActionCopy,
): Promise<SourceTree> {
  if (dest !== '/') throw noGraphs();
  const below = dirCopyContents ? from.below(src) : undefined;
  if (below !== undefined) return below;
  const items = selectItems(from, 'COPY', src);
  if (items.some(({ isFolder }) => isFolder)) throw noGraphs();
  const whole = await Promise.all(
    items.map(async (item) => (unpacks ? await extracted(parts.work, item) : undefined) ?? item),
  );
  return treeOf(parts, whole, '');
}

function treeOf(
  { work }: Pick<FetchParts, 'work'>,
  items: readonly CopyItem[],
  path: string,
): Promise<SourceTree> {
  const target = { path: path.replace(/^\/+/, ''), existing: [] };
  return work.sourceTree(copyLayer(items, target, { intoFolder: path === '', nowSeconds: 0 }));
}
