/** `POST /build` and related routes. */
import type { ApiRequest, ApiResponse, Route } from '#libs/docker-api';
import type { Progress, SourceTree } from '#libs/images';
import { describeError, invalidArgument } from '#libs/model';
import { Build } from './build.js';
import { classicClient } from './build-client.js';
import { ClassicOutput } from './build-output.js';
import { planOfContext } from './build-plan.js';
import { buildRequestOf, credentialsOf, type BuildRequest } from './build-request.js';
import type { BuildDependencies } from './dependencies.js';
import { choiceOfQuery } from './prune-choice.js';
import { pruneBuildCache } from './prune.js';
import { fetchContext } from './remote-context.js';
import { CommandFailure } from './run-step.js';
import type { RunningBuilds } from './running-builds.js';
import type { FetchParts } from './repository.js';

/** Handles `POST /build` for a BuildKit client. The signal cancels the build. */
export type BuildkitAnswer = (
  request: ApiRequest,
  response: ApiResponse,
  signal: AbortSignal,
) => Promise<void>;

export function buildRoutes(
  deps: BuildDependencies,
  byBuildkit: BuildkitAnswer,
  running: RunningBuilds,
): Route[] {
  return [
    {
      method: 'POST',
      path: '/build',
      async handler(request, response) {
        const { query } = request;
        await running.run(query, (cancelled) => {
          const signal = AbortSignal.any([cancelled, request.signal]);
          return query.get('version') === '2'
            ? byBuildkit(request, response, signal)
            : build(deps, request, response, signal);
        });
      },
    },
    {
      method: 'POST',
      path: '/build/cancel',
      async handler(request, response) {
        const id = request.query.get('id') ?? '';
        if (id === '') throw invalidArgument('build ID not provided');
        void running.cancel((query) => query.get('buildid') === id, 'the build was cancelled');
        response.empty(200);
      },
    },
    {
      method: 'POST',
      path: '/build/prune',
      async handler(request, response) {
        const choice = choiceOfQuery(request.query, deps.nowMs());
        const deleted: string[] = [];
        let bytes = 0;
        for await (const { id, sizeBytes } of pruneBuildCache(deps, choice)) {
          deleted.push(id);
          bytes += sizeBytes;
        }
        response.json(200, { CachesDeleted: deleted, SpaceReclaimed: bytes });
      },
    },
  ];
}

async function build(
  deps: BuildDependencies,
  request: ApiRequest,
  response: ApiResponse,
  signal: AbortSignal,
): Promise<void> {
  const asked = buildRequestOf(request.query);
  const client = classicClient(credentialsOf(request.headers));
  const work = deps.images.work();
  try {
    const files = await readContext(asked, { work, outbound: deps.images.outbound, signal }, request);
    // Plan before the first output, while a Dockerfile error can still be reported with an HTTP error status.
    const plan = await planOfContext(files, asked);
    const stream = response.stream(200, { 'Content-Type': 'application/json' });
    const send = (line: Progress | object): void => void stream.write(`${JSON.stringify(line)}\r\n`);
    const context = { holding: async () => files };
    const output = new ClassicOutput(send, asked.quiet);
    try {
      const options = { request: asked, client, work, context, output, signal };
      deps.images.announceBuilt(await new Build(deps, options).run(plan));
    } catch (error) {
      const message = describeError(error);
      const code = error instanceof CommandFailure ? { code: error.exitCode } : {};
      send({ errorDetail: { ...code, message }, error: message });
    }
    stream.end();
  } finally {
    await work.end();
  }
}

async function readContext(asked: BuildRequest, place: FetchParts, request: ApiRequest): Promise<SourceTree> {
  const { work } = place;
  if (asked.remote === '') {
    return work.sourceTree(work.unpacked(request.raw as AsyncIterable<Buffer>, 'the build context'));
  }
  request.raw.resume();
  const { files, isDockerfile } = await fetchContext(place, asked.remote);
  if (isDockerfile) asked.dockerfile = 'Dockerfile';
  return files;
}
