/** Serves BuildKit's control and gateway APIs on a client's connection. */
import { hostPlatform, type SourceEntry, type SourceTree } from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import { buildkit } from '#libs/rpc';
import {
  Server,
  ServerCredentials,
  type handleServerStreamingCall,
  type handleUnaryCall,
  type ServerUnaryCall,
  type ServerWritableStream,
} from '@grpc/grpc-js';
import { once } from 'node:events';
import type { IncomingHttpHeaders } from 'node:http';
import type { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { BuildDependencies } from '../build/dependencies.js';
import { choiceOfBuildkit, type CacheRecord } from '../build/prune-choice.js';
import { cacheUsage } from '../build/cache-usage.js';
import { pruneBuildCache } from '../build/prune.js';
import { productName, productVersion } from '#libs/configuration';
import { duplexOfAnswered } from './byte-messages.js';
import { graphFeatures, noGraphs } from './client-graph.js';
import type { ClientBuild, ClientBuilds } from './client-builds.js';
import type { ClientSessions } from './client-sessions.js';
import { containCalls, failureOf } from './contained-calls.js';
import { isQuestion } from './frontend.js';
import { cacheImportsOf } from './frontend-options.js';
import { graphOf, referenceOf } from './image-graph.js';

const { ControlService, UsageRecord } = buildkit.control;
type UsageRecord = buildkit.control.UsageRecord;
const { LLBBridgeService } = buildkit.gateway;

/** The metadata key that identifies the build in gateway calls. */
const buildHeader = 'buildkit-controlapi-buildid';
const messageBytesMax = 16 * 1024 * 1024;

function workerLabelsOf({ hostGateway }: Pick<BuildDependencies, 'hostGateway'>): Record<string, string> {
  const prefix = 'org.mobyproject.buildkit.worker';
  return {
    // Without this label, the docker CLI assumes Docker's classic image store and refuses the features that dockerd
    // supports only with containerd's store, such as cache exports and other outputs.
    [`${prefix}.snapshotter`]: 'overlayfs',
    // The address that `--add-host NAME:host-gateway` resolves to.
    [`${prefix}.moby.host-gateway-ip`]: hostGateway(),
  };
}
/** Clients silently omit these cache types unless the server advertises them. */
const graphCapabilities = [
  ...graphFeatures,
  'source.local',
  'cache.gha',
  'cache.s3',
  'exporter.image.attestations',
  'exporter.multiple',
];

/** The gateway capabilities that clients may use. For any other capability, clients fall back to older calls. */
const gatewayCapabilities = [
  'solve.base',
  'return',
  'frontend.caps',
  'proto.refarray',
  'reference.output',
  'gateway.solve.metadata',
  'gateway.evaluate',
  'readfile',
  'statfile',
];

/** Returns an error if there are source policies, because a build that ignored them would use forbidden sources. */
function noPolicies(policies: readonly Buffer[]): EnxameError | undefined {
  return policies.some(({ length }) => length > 0)
    ? new EnxameError('not-implemented', 'source policies are not available in this version')
    : undefined;
}

function fileIn(files: SourceTree, path: string): SourceEntry {
  const found = files.resolve(path);
  if (found?.type !== 'file') throw new EnxameError('not-found', `${path}: no such file`);
  return found;
}

type AnyCall = ServerUnaryCall<unknown, unknown> | ServerWritableStream<unknown, unknown>;

function signalOf(call: AnyCall): AbortSignal {
  const abort = new AbortController();
  call.once('cancelled', () => abort.abort(new Error('the build was cancelled')));
  return abort.signal;
}

function unary<Request, Response>(
  answer: (request: Request, call: ServerUnaryCall<Request, Response>) => Promise<Response> | Response,
): handleUnaryCall<Request, Response> {
  return (call, callback) => {
    Promise.resolve()
      .then(() => answer(call.request, call))
      .then(
        (response) => callback(null, response),
        (error: unknown) => {
          callback(failureOf(error));
        },
      );
  };
}

function streaming<Request, Response>(
  answer: (request: Request, signal: AbortSignal) => AsyncIterable<Response>,
): handleServerStreamingCall<Request, Response> {
  return (call) => {
    const signal = signalOf(call);
    const send = async (): Promise<void> => {
      for await (const message of answer(call.request, signal))
        if (!call.write(message)) await once(call, 'drain', { signal });
      call.end();
    };
    send().catch((error: unknown) => {
      if (!signal.aborted) call.emit('error', failureOf(error));
    });
  };
}

async function keptCaches(
  deps: BuildDependencies,
  { filter }: buildkit.control.DiskUsageRequest,
): Promise<UsageRecord[]> {
  const { accepts } = choiceOfBuildkit({ filter, keepDurationNano: 0n, keepBytes: 0n }, 0);
  return (await cacheUsage(deps)).filter(accepts).map((record) => usageOf(record, record.createdAtMs));
}

async function* prunedCaches(
  deps: BuildDependencies,
  { filter, keepDuration, keepBytes }: buildkit.control.PruneRequest,
): AsyncGenerator<UsageRecord> {
  const asked = { filter, keepDurationNano: BigInt(keepDuration), keepBytes: BigInt(keepBytes) };
  const choice = choiceOfBuildkit(asked, deps.nowMs());
  for await (const record of pruneBuildCache(deps, choice)) {
    yield usageOf(record, record.lastUsedAtMs);
  }
}

function usageOf(
  { id, parent, type, description, inUse, sizeBytes, lastUsedAtMs }: CacheRecord,
  createdAtMs: number,
): UsageRecord {
  return UsageRecord.fromPartial({
    id,
    parents: parent === '' ? [] : [parent],
    mutable: type === 'exec.cachemount',
    inUse,
    size: sizeBytes,
    createdAt: new Date(createdAtMs),
    lastUsedAt: new Date(lastUsedAtMs),
    description,
    recordType: type,
  });
}

export interface BuilderServices {
  /** Serves a connection whose next bytes are HTTP/2. */
  serve(connection: Duplex): void;
  close(): void;
}

export function createBuilderServices(
  builds: ClientBuilds,
  sessions: ClientSessions,
  deps: BuildDependencies,
): BuilderServices {
  const grpc = new Server({
    'grpc.max_receive_message_length': messageBytesMax,
    'grpc.max_send_message_length': messageBytesMax,
  });
  const version = { package: productName, version: productVersion, revision: '' };
  const control: buildkit.control.ControlServer = {
    info: unary(() => ({ buildkitVersion: version })),
    listWorkers: unary(() => {
      const { architecture, os, variant = '' } = hostPlatform();
      const platforms = [{ architecture, os, variant }];
      return {
        record: [{ id: 'enxame', labels: workerLabelsOf(deps), platforms, buildkitVersion: version }],
      };
    }),
    solve: unary(async (request, call) => {
      const { ref, session, frontend, exporter, exporterAttrs, frontendAttrs: options, cache } = request;
      const { entitlements, sourcePolicy } = request;
      // With neither a frontend nor a graph, the client drives the build through the gateway.
      const graph = frontend === '' ? request.definition : undefined;
      const refusal = noPolicies([sourcePolicy]) ?? (graph?.length ? noGraphs() : undefined);
      const build = builds.at(ref);
      if (refusal !== undefined) build.refuse(refusal);
      // An empty graph (`llb.Scratch()`) has an empty result, and its client sends no further call.
      if (graph !== undefined) await build.finish({ reference: '' });
      const older = exporter === '' ? [] : [{ type: exporter, attrs: exporterAttrs }];
      const exporterResponse = await build.run({
        session,
        entitlements,
        frontend:
          frontend === ''
            ? undefined
            : {
                name: frontend,
                input: { options, inputs: {}, cacheImports: cacheImportsOf(options, cache?.imports) },
              },
        exporters: request.exporters.length > 0 ? request.exporters : older,
        cacheExports: cache?.exports ?? [],
        signal: signalOf(call),
      });
      return { exporterResponse };
    }),
    session(call) {
      const headers = call.metadata.toHttp2Headers() as IncomingHttpHeaders;
      try {
        sessions.check({ headers });
        sessions.accept({ headers }, duplexOfAnswered(call));
      } catch (error) {
        call.emit('error', failureOf(error));
      }
    },
    status: streaming(({ ref }, signal) => builds.at(ref).progress.follow(signal)),
    diskUsage: unary(async (request) => ({ record: await keptCaches(deps, request) })),
    prune: streaming((request) => prunedCaches(deps, request)),
  };
  const buildOf = (call: ServerUnaryCall<unknown, unknown>): ClientBuild =>
    builds.at(String(call.metadata.get(buildHeader)[0] ?? ''));
  const gateway: buildkit.gateway.LLBBridgeServer = {
    ping: unary(() => ({
      frontendCapabilities: gatewayCapabilities.map((id) => ({ id, enabled: true })),
      graphCapabilities: graphCapabilities.map((id) => ({ id, enabled: true })),
    })),
    solve: unary(async (request, call) => {
      const { definition, frontend, frontendOpt, frontendInputs, cacheImports } = request;
      const refusal = noPolicies(request.sourcePolicies);
      if (refusal !== undefined) throw refusal;
      if (frontend === '') {
        if (definition.length === 0) throw noGraphs();
        const id = await buildOf(call).solveGraph(definition);
        return { result: { ref: { id, def: definition }, metadata: {} } };
      }
      const input = {
        options: frontendOpt,
        inputs: frontendInputs,
        cacheImports: cacheImportsOf(frontendOpt, cacheImports),
      };
      if (isQuestion(frontendOpt)) {
        const answer = Object.entries(await buildOf(call).answer(input));
        const metadata = Object.fromEntries(answer.map(([name, text]) => [name, Buffer.from(text)]));
        return { result: { metadata } };
      }
      const build = buildOf(call);
      const result = await build.solve(frontend, input);
      const metadata = await build.configsOf(result);
      return { result: { ref: { id: referenceOf(result), def: graphOf(result) }, metadata } };
    }),
    readFile: unary(async ({ ref, filePath, range }, call) => {
      const files = buildOf(call).filesAt(ref);
      const file = fileIn(files, filePath);
      const { offset = 0, length = 0 } = range ?? {};
      const start = Math.min(Math.max(offset, 0), file.sizeBytes);
      const left = file.sizeBytes - start;
      const sizeBytes = length > 0 ? Math.min(length, left) : left;
      if (sizeBytes > messageBytesMax)
        throw invalidArgument(`${filePath}: cannot read more than ${messageBytesMax} bytes at once`);
      return { data: await buffer(files.content({ ...file, offset: file.offset + start, sizeBytes })) };
    }),
    statFile: unary(({ ref, path }, call) => {
      const { mode, sizeBytes } = fileIn(buildOf(call).filesAt(ref), path);
      return { stat: { path, mode, size: sizeBytes } };
    }),
    // Nothing is left to do, because `solve` evaluates at once.
    evaluate: unary(() => ({})),
    return: unary(async ({ result, error }, call) => {
      await buildOf(call).finish(
        error === undefined ? { reference: result?.ref?.id ?? '' } : { error: error.message },
      );
      return {};
    }),
  };
  grpc.addService(ControlService, containCalls(deps.faults, control));
  grpc.addService(LLBBridgeService, containCalls(deps.faults, gateway));
  const injector = grpc.createConnectionInjector(ServerCredentials.createInsecure());
  return {
    serve: (connection) => injector.injectConnection(connection),
    close() {
      injector.destroy();
      grpc.forceShutdown();
    },
  };
}
