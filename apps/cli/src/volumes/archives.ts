/** `enxame volume import` and `enxame volume export`. */
import { ApiError, jsonLines, pathOf, type ApiClient, type Operations } from '#libs/api-client';
import { describeError, formatBytes } from '#libs/model';
import { createReadStream, createWriteStream, rmSync, statSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { apiClient } from '../api.js';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { UserError } from '../user-error.js';
import { directoryArchive, parseOwner } from './directory-archive.js';
import { awaitStandbys } from './standby-wait.js';
import { waitingLine } from './volume-data.js';

type Import = Operations['importVolume'];

/** The node sends nothing while it takes the snapshot. */
const snapshotWaitMs = 6 * 3_600_000;
const progressMs = 500;

export async function importVolume(
  name: string,
  source: string,
  options: { node?: string; owner?: string; yes: boolean },
): Promise<void> {
  const archive = archiveOf(source, options.owner);
  const client = apiClient();
  const params = { name };
  const { node, hasFiles, services, waitsFor } = await client.call('planVolumeImport', {
    params,
    query: { node: options.node },
  });
  if (hasFiles) {
    const restart = services.length > 0 ? `, and restarts ${services.join(', ')}` : '';
    console.log(`Volume ${name} has files. The import replaces them, keeps the old ones${restart}.`);
    await askWhetherToGoOn(options);
  }
  if (waitsFor !== undefined) console.log(waitingLine(waitsFor));
  // A volume with files may move before the import starts, so the manager chooses the node unless the user did.
  const query = { node: options.node ?? (hasFiles ? undefined : node), replace: hasFiles };
  const { node: filled = node, replacedVolume: replaced } = await upload(
    client,
    { params, query },
    archive(),
  );
  console.log(`Imported ${source === '-' ? 'the archive' : source} into volume ${name} on ${filled}.`);
  if (replaced !== undefined)
    console.log(`The old files are kept. To remove them: enxame volume rm ${replaced}`);
  await awaitStandbys(client, [name]);
}

function archiveOf(source: string, ownerText: string | undefined): () => AsyncIterable<Uint8Array> {
  const stats = source === '-' ? undefined : statSync(source, { throwIfNoEntry: false });
  if (source !== '-' && stats === undefined) throw new UserError(`${source} does not exist`);
  if (!stats?.isDirectory()) {
    if (ownerText !== undefined)
      throw new UserError('--owner works only with a directory. An archive keeps its own owners');
    return () => (source === '-' ? process.stdin : createReadStream(source));
  }
  const owner = parseOwner(ownerText ?? '');
  if (ownerText !== undefined && owner === undefined)
    throw new UserError(`invalid --owner ${ownerText}: use numbers, such as 1000 or 1000:1000`);
  return () => directoryArchive(source, { owner });
}

/** Returns the last line of the response. Throws unless the import has succeeded. */
export async function upload(
  client: ApiClient,
  request: Import['request'],
  archive: AsyncIterable<Uint8Array>,
): Promise<Import['line']> {
  const { name } = request.params;
  let reason: string | undefined;
  let isSent = false;
  async function* sent(): AsyncGenerator<Uint8Array> {
    try {
      yield* withProgress(archive, 'Sent');
      isSent = true;
    } catch (error) {
      reason ??= describeError(error);
      throw error;
    }
  }
  try {
    const { body } = await client.open('PUT', pathOf('importVolume', request), {
      upload: sent(),
      headers: { 'content-type': 'application/x-tar' },
    });
    for await (const line of jsonLines<Import['line']>(body)) {
      if (line.state === 'done') return line;
      if ((reason ??= line.error) !== undefined) break;
    }
  } catch (error) {
    if (error instanceof ApiError) throw error;
  }
  const state = isSent
    ? 'The volume has either all its old files or all the new ones'
    : 'The volume is unchanged';
  throw new UserError(`could not import volume ${name}: ${reason ?? `the connection was lost. ${state}`}`);
}

export async function exportVolume(
  name: string,
  { output = '-', node }: { output?: string; node?: string },
): Promise<void> {
  if (output === '-' && process.stdout.isTTY)
    throw new UserError(
      `cannot write an archive to the terminal. Add -o ${name}.tar, or redirect the output`,
    );
  const { body } = await apiClient(currentEndpoint(), snapshotWaitMs).open(
    'POST',
    pathOf('exportVolume', { params: { name }, query: { node } }),
  );
  await download(body, output, `could not export volume ${name}`);
  if (output !== '-') console.error(`Exported volume ${name} to ${output}.`);
}

/** `output` is a file, or `-` for stdout. `failure` is the prefix of the error message. */
export async function download(
  body: AsyncIterable<Uint8Array>,
  output: string,
  failure: string,
): Promise<void> {
  const archive = withProgress(body, 'Received');
  try {
    await (output === '-' ? pipeline(archive, process.stdout) : save(archive, output));
  } catch (error) {
    const reason =
      (error as NodeJS.ErrnoException).code === 'ECONNRESET'
        ? 'the transfer was cut off'
        : describeError(error);
    throw new UserError(`${failure}: ${reason}${output === '-' ? '. The output is incomplete' : ''}`);
  }
}

/** An existing file is replaced only once the new one is complete. */
async function save(archive: AsyncIterable<Uint8Array>, file: string): Promise<void> {
  // Write directly to anything but a regular file, because a rename would replace a pipe or /dev/null.
  if (statSync(file, { throwIfNoEntry: false })?.isFile() === false)
    return pipeline(archive, createWriteStream(file));
  const partial = `${file}.${process.pid}.partial`;
  process.once('SIGINT', () => process.exit(130)).once('exit', () => rmSync(partial, { force: true }));
  await pipeline(archive, createWriteStream(partial, { mode: 0o600, flags: 'wx', flush: true }));
  await rename(partial, file);
}

async function* withProgress(chunks: AsyncIterable<Uint8Array>, verb: string): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  const show = (text: string): void => void (process.stderr.isTTY && process.stderr.write(`\x1b[K${text}\r`));
  const timer = setInterval(() => show(`${verb} ${formatBytes(bytes)}`), progressMs).unref();
  try {
    for await (const chunk of chunks) {
      bytes += chunk.length;
      yield chunk;
    }
  } finally {
    clearInterval(timer);
    show('');
  }
}
