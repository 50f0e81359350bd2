/**
 * `POST /build?version=2`: how docker CLIs without buildx request a BuildKit build. Files arrive through a session, as
 * with buildx. The progress and the result are streamed in the response.
 */
import { queryFlag, type ApiRequest, type ApiResponse } from '#libs/docker-api';
import { describeError, invalidArgument } from '#libs/model';
import { buildkit } from '#libs/rpc';
import { randomUUID } from 'node:crypto';
import { argsOf, extraHostsOf, isRecord, jsonOf, listOf, mapOf } from '../build/build-request.js';
import type { ClientBuild, ClientBuilds } from './client-builds.js';
import type { ContextUploads } from './context-uploads.js';
import type { Exporter } from './image-content.js';
import { uploadedContext } from './frontend.js';
import { cacheImportsOf, type FrontendOptions } from './frontend-options.js';

const { StatusResponse } = buildkit.control;

/** `remote` of a build whose files come through the client's session. */
const clientSession = 'client-session';
/** `remote` of a build whose files another request uploads; a colon and that build's id follow. */
const uploadRequest = 'upload-request';

export interface EngineBuild {
  request: ApiRequest;
  response: ApiResponse;
  signal: AbortSignal;
  uploads: ContextUploads;
}

export async function answerBuild(builds: ClientBuilds, asked: EngineBuild): Promise<void> {
  const { request, response, signal, uploads } = asked;
  const { query } = request;
  const id = query.get('buildid') ?? '';
  if (id.startsWith(`${uploadRequest}:`)) {
    await uploads.give(id.slice(uploadRequest.length + 1), request.raw, signal);
    response.empty(200);
    return;
  }
  const options = frontendOptionsOf(query);
  const input = { options, inputs: {}, cacheImports: cacheImportsOf(options) };
  const exporters = [exporterOf(query)];
  const remote = query.get('remote') ?? '';
  const body = remote === uploadRequest ? await uploads.take(id, signal) : request.raw;
  const context = ['', uploadRequest].includes(remote) ? { context: body } : {};
  if (body === request.raw && remote !== '') request.raw.resume();
  const stream = response.stream(200, { 'Content-Type': 'application/json' });
  const send = (line: object): void => void stream.write(`${JSON.stringify(line)}\r\n`);
  const build = builds.at(randomUUID());
  const told = tellProgress(build, send, signal);
  try {
    const session = query.get('session') ?? '';
    const frontend = { name: 'dockerfile.v0', input };
    const result = await build.run({ session, frontend, exporters, signal, ...context });
    await told;
    const id = result['containerimage.digest'];
    if (id !== undefined) {
      send({ id: 'moby.image.id', aux: { ID: id } });
      if (queryFlag(query, 'q')) send({ stream: `${id}\n` });
    }
  } catch (error) {
    await told;
    const message = describeError(error);
    send({ errorDetail: { message }, error: message });
  }
  stream.end();
}

async function tellProgress(
  build: ClientBuild,
  send: (line: object) => void,
  signal: AbortSignal,
): Promise<void> {
  try {
    for await (const status of build.progress.follow(signal)) {
      const aux = Buffer.from(StatusResponse.encode(status).finish()).toString('base64');
      send({ id: 'moby.buildkit.trace', aux });
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** Converts the query to options of BuildKit's frontend. Throws `invalid-argument`. */
export function frontendOptionsOf(query: URLSearchParams): FrontendOptions {
  const options: Record<string, string> = {};
  const put = (name: string, value: string | null): void => {
    if (value) options[name] = value;
  };
  const remote = query.get('remote') ?? '';
  if (remote === '' || remote === uploadRequest) put('context', uploadedContext);
  else if (remote !== clientSession) put('context', remote);
  put('filename', query.get('dockerfile'));
  put('target', query.get('target'));
  put('platform', query.get('platform'));
  put('cache-from', listOf(query, 'cachefrom').join(','));
  put('add-hosts', extraHostsOf(query).join(','));
  put('shm-size', query.get('shmsize') === '0' ? null : query.get('shmsize'));
  put('cgroup-parent', query.get('cgroupparent'));
  put('ulimit', ulimitsOf(query));
  const network = query.get('networkmode');
  if (network !== 'default') put('force-network-mode', network);
  if (queryFlag(query, 'nocache')) options['no-cache'] = '';
  if (queryFlag(query, 'pull')) options['image-resolve-mode'] = 'pull';
  for (const [name, value] of Object.entries(argsOf(query)))
    if (value !== null && value !== undefined) options[`build-arg:${name}`] = value;
  for (const [name, value] of Object.entries(mapOf(query, 'labels'))) options[`label:${name}`] = value;
  return options;
}

function ulimitsOf(query: URLSearchParams): string {
  const limits = jsonOf(query, 'ulimits');
  if (!Array.isArray(limits)) return '';
  return limits.map(({ Name, Soft, Hard }: Record<string, unknown>) => `${Name}=${Soft}:${Hard}`).join(',');
}

/** Returns the exporter for the build's single output. Without an output, the image goes to the node's store. */
function exporterOf(query: URLSearchParams): Exporter {
  const outputs = jsonOf(query, 'outputs') ?? [];
  if (!Array.isArray(outputs) || !outputs.every(isRecord))
    throw invalidArgument('"outputs" must be a list of objects');
  if (outputs.length > 1) throw invalidArgument('multiple outputs not supported by this endpoint');
  const { Type: type = 'moby', Attrs: attrs } = outputs[0] ?? {};
  const names = query.getAll('t').filter((name) => name !== '');
  return {
    type: String(type || 'moby'),
    attrs: { ...(names.length === 0 ? {} : { name: names.join(',') }), ...(attrs as Exporter['attrs']) },
  };
}
