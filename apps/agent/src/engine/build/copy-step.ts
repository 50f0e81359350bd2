/** COPY and ADD: finds what is to be copied and makes the step's layer of it. */
import {
  checkClassicCopy,
  copyLayer,
  hashOfItems,
  heredocOpenedBy,
  itemOf,
  itemOfBytes,
  readFileMode,
  readIgnoreFile,
  rootedPath,
  substitute,
  substituteText,
  withoutIgnored,
  workdirOf,
  type CopyInstruction,
  type CopyItem,
  type ImageWork,
  type StoredLayer,
  digestOf,
} from '#libs/images';
import { EnxameError, invalidArgument, type ImageId } from '#libs/model';
import { posix } from 'node:path';
import { Readable } from 'node:stream';
import type { BuildRules } from './build-rules.js';
import { variablesIn } from './build-state.js';
import type { BuildDependencies } from './dependencies.js';
import { downloadFor, isUrl, shownUrl } from './download.js';
import { filesOf, filesWithParents, type FileStep } from './file-step.js';
import { ownerOf } from './ownership.js';
import { sha256Of } from './remote-context.js';
import { fetchRepository, gitPlaceOf, type FetchedSource, type RepositoryKeys } from './repository.js';
import type { BuildRequest } from './build-request.js';

export interface CopyStep extends FileStep {
  rules: BuildRules;
  instruction: { kind: 'COPY' | 'ADD' } & CopyInstruction;
  onSource?(source: FetchedSource): void;
  client: RepositoryKeys;
  request: Pick<BuildRequest, 'confinement'>;
}

export interface PreparedCopy {
  /** Entry in the image's history: `COPY file:HASH in /to `. */
  comment: string;
  /** The history entry in BuildKit's format. */
  told: string;
  /** Further parts of the step's cache key. */
  key: readonly unknown[];
  /** Creates the layer. Not called if the step is cached. */
  layer(image: ImageId | undefined): Promise<StoredLayer>;
}

export async function prepareCopy(deps: BuildDependencies, step: CopyStep): Promise<PreparedCopy> {
  const { instruction, state, escape, rules } = step;
  const { kind, chown: chownWord, chmod: chmodWord } = instruction;
  const variables = variablesIn(state);
  const expand = (text: string): string => substitute(text, variables, escape);
  const chown = chownWord === undefined ? undefined : expand(chownWord);
  const chmod = chmodWord === undefined ? undefined : expand(chmodWord);
  const mode = chmod === undefined ? undefined : readFileMode(chmod);
  const written = expand(instruction.destination);
  const destination = destinationOf(state.config.WorkingDir, written);
  const found: CopyItem[] = [];
  for (const source of instruction.sources)
    found.push(...(await itemsOf(deps, step, source, expand, destination)));
  const excluded = readIgnoreFile(instruction.excludes.map(expand).join('\n'));
  const items = found.flatMap((item) => withoutIgnored(item, excluded) ?? []);
  if (!rules.copiesFreely) checkClassicCopy(kind, items, destination);
  return {
    comment: `${kind} ${ownershipIn(instruction, expand)}${hashOfItems(items)} in ${destination} `,
    key: mode?.ofNewFolders === undefined ? [] : ['folders have the mode'],
    told: describeCopy(instruction, expand),
    async layer(image) {
      const layers = image === undefined ? [] : await deps.images.rootLayers(image);
      const owner = chown === undefined ? undefined : await ownerOf(step.work, layers, chown, rules);
      const target = await step.work.lookUp(
        instruction.link && rules.copiesFreely ? [] : layers,
        destination,
      );
      const nowSeconds = Math.floor(deps.nowMs() / 1000);
      const options = { intoFolder: destination.endsWith('/'), owner, mode, nowSeconds };
      return step.work.addLayer(copyLayer(items, target, options), `the files of ${kind}`);
    },
  };
}

/** Formats the ownership flags, such as `--chown=1 --chmod=2 `. */
function ownershipIn({ chown, chmod }: CopyInstruction, expand: (text: string) => string): string {
  return [
    chown === undefined ? '' : `--chown=${expand(chown)} `,
    chmod === undefined ? '' : `--chmod=${expand(chmod)} `,
  ].join('');
}

/** Formats an instruction as BuildKit does in an image's history: `COPY a b /to # buildkit`. */
export function describeCopy(instruction: CopyStep['instruction'], expand: (text: string) => string): string {
  const { kind, parents, sources, destination } = instruction;
  const flags = `${parents ? '--parents ' : ''}${ownershipIn(instruction, expand)}`;
  return `${kind} ${flags}${[...sources, destination].map(expand).join(' ')} # buildkit`;
}

/**
 * Returns the absolute destination. The result ends with a slash if a trailing slash or `.` marks it as a directory.
 */
function destinationOf(workdir: string | undefined, written: string): string {
  const path = workdirOf(workdir, written);
  const isFolder = /(?:^|\/)\.?$/.test(written);
  return isFolder && path !== '/' ? `${path}/` : path;
}

async function itemsOf(
  deps: BuildDependencies,
  step: CopyStep,
  source: string,
  expand: (text: string) => string,
  destination: string,
): Promise<CopyItem[]> {
  const { instruction, work, signal, rules } = step;
  const { kind, unpack } = instruction;
  const opened = heredocOpenedBy(source);
  const heredoc = instruction.heredocs.find(({ name }) => opened?.name === name);
  if (heredoc !== undefined) {
    const content = heredoc.expand
      ? substituteText(heredoc.content, variablesIn(step.state))
      : heredoc.content;
    const file = { mode: 0o644, mtimeSeconds: Math.floor(deps.nowMs() / 1000) };
    return [itemOfBytes(heredoc.name, Buffer.from(content), file)];
  }
  const path = expand(source);
  const place = kind === 'ADD' ? gitPlaceOf(path) : undefined;
  const checksum = expand(instruction.checksum ?? '');
  if (checksum !== '' && place === undefined && !isUrl(path))
    throw invalidArgument("checksum can't be specified for non-HTTP sources");
  // A deployer's build may not ADD a URL: the agent would fetch it from the node's own network, including loopback.
  if (step.request.confinement !== undefined && kind === 'ADD' && (place !== undefined || isUrl(path)))
    throw new EnxameError(
      'forbidden',
      'ADD from a URL needs the admin role: download the file in a RUN step instead',
    );
  if (place !== undefined) {
    const parts = { ...step, outbound: deps.images.outbound };
    const tree = await fetchRepository(parts, place, {
      uri: path,
      keepGitDir: instruction.keepGitDir,
      commit: checksum,
    });
    return [itemOf(tree, '', tree.get(''))];
  }
  if (kind === 'COPY' && isUrl(path)) throw invalidArgument("source can't be a URL for COPY");
  if (isUrl(path)) {
    const { name, bytes, mtimeSeconds } = await downloadFor('ADD failed', deps.images.outbound, path, signal);
    checkSum(bytes, checksum, path);
    step.onSource?.({ uri: path, digest: { sha256: sha256Of(bytes) } });
    if (name === '' && destination.endsWith('/') && !rules.copiesFreely) {
      throw invalidArgument(`cannot determine filename from url: ${shownUrl(path)}`);
    }
    // If the URL ends with a slash, BuildKit uses its last directory as the file name.
    const last = rules.copiesFreely ? decodeURIComponent(posix.basename(new URL(path).pathname)) : name;
    const item = itemOfBytes(last || '__unnamed__', bytes, { mode: 0o600, mtimeSeconds });
    return [(unpack === true ? await extracted(work, item) : undefined) ?? item];
  }
  const from = instruction.from === undefined ? undefined : expand(instruction.from);
  const inside = rules.copiesFreely ? `/${rootedPath(path)}` : path;
  if (instruction.parents) return filesWithParents(deps, step, { verb: kind, from, path });
  const items = await filesOf(deps, step, { verb: kind, from, path: inside });
  if (!(unpack ?? kind === 'ADD')) return items;
  return Promise.all(items.map(async (item) => (await extracted(work, item)) ?? item));
}

export function checkSum(bytes: Buffer, wanted: string, url: string): void {
  if (wanted === '') return;
  const digest: string = digestOf(bytes);
  if (digest !== wanted)
    throw invalidArgument(
      `ADD failed: digest mismatch for ${shownUrl(url)}: got ${digest}, expected ${wanted}`,
    );
}

/** Unpacks the item if it is a tar archive, whatever its name. Returns undefined for any other file. */
export async function extracted(work: ImageWork, item: CopyItem): Promise<CopyItem | undefined> {
  const [only] = item.entries;
  if (item.isFolder || only === undefined || only.entry.type !== 'file' || only.entry.sizeBytes === 0)
    return undefined;
  const open = (): AsyncGenerator<Buffer> =>
    work.unpacked(Readable.from(item.content(only.entry)) as AsyncIterable<Buffer>, item.name);
  if (!(await beginsLikeTar(open()))) return undefined;
  const tree = await work.sourceTree(open());
  const whole = itemOf(tree, '', tree.get(''));
  return { ...whole, name: item.name, hash: item.hash, keepsOwner: true, keepsMode: true };
}

const headerBytes = 512;

async function beginsLikeTar(bytes: AsyncGenerator<Buffer>): Promise<boolean> {
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of bytes) {
      chunks.push(chunk);
      length += chunk.length;
      if (length >= headerBytes) break;
    }
  } catch (error) {
    // The data is not validly compressed, or the format is unknown. Treat it as an ordinary file.
    if (error instanceof EnxameError) return false;
    throw error;
  }
  if (length < headerBytes) return false;
  const header = Buffer.concat(chunks).subarray(0, headerBytes);
  const sum = header.reduce((total, byte, at) => total + (at >= 148 && at < 156 ? 32 : byte), 0);
  const written = /^[ 0]*([0-7]+)/.exec(header.toString('latin1', 148, 156))?.[1];
  return written !== undefined && Number.parseInt(written, 8) === sum;
}
