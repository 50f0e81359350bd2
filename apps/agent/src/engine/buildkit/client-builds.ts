/**
 * Tracks builds by their references. A client starts a build, follows its progress and drives it in separate calls,
 * which may arrive in any order.
 */
import { Users } from '#libs/concurrency';
import { describeError, EnxameError, invalidArgument, type Digest } from '#libs/model';
import {
  copyLayer,
  digestOf,
  hostPlatform,
  itemOf,
  platformText,
  type ImageWork,
  type SourceTree,
} from '#libs/images';
import { buffer } from 'node:stream/consumers';
import type { BuildDependencies } from '../build/dependencies.js';
import type { DoneStep } from '../build/build-parts.js';
import { BuildProgress } from './build-progress.js';
import { checkCacheExport, exportCache, withStepsInside } from './cache-exports.js';
import type { CacheEntry } from './cache-imports.js';
import { filesOfGraph } from './client-graph.js';
import type { ClientSessions } from './client-sessions.js';
import { checkExporter, exportResult } from './exporters.js';
import type { Exporter } from './image-content.js';
import { buildDockerfile, describedDockerfile, type FrontendInput } from './frontend.js';
import type { BuildResult } from './image-content.js';
import { referenceOf } from './image-graph.js';

export interface BuildOrder {
  /** Empty if the client has no session. */
  session: string;
  /** If absent, the client drives the build itself and ends it with `finish`. */
  frontend?: { name: string; input: FrontendInput };
  exporters: readonly Exporter[];
  cacheExports?: readonly CacheEntry[];
  signal: AbortSignal;
  context?: AsyncIterable<Buffer>;
  /** The privileges that the client grants the build, such as `security.insecure`. */
  entitlements?: readonly string[];
}

type Begun = Pick<BuildOrder, 'session' | 'signal' | 'context' | 'entitlements'> & {
  work: ImageWork;
  keepsSteps: boolean;
};

/** The outcome of a build that the client drives: images, nothing, or an error. */
type Verdict = { result: BuildResult | undefined } | { error: Error };

const configMetadata = 'containerimage.config';

/** A build that a client follows but never starts is ended after this time. */
const idleMs = 15_000;
/** A client may ask for progress after the build has ended. BuildKit keeps ended builds for the same time. */
const endedKeptMs = 10_000;

export class ClientBuilds {
  readonly #deps: BuildDependencies;
  readonly #sessions: ClientSessions;
  readonly #builds = new Map<string, ClientBuild>();

  constructor(deps: BuildDependencies, sessions: ClientSessions) {
    this.#deps = deps;
    this.#sessions = sessions;
  }

  /** Returns the build with this reference, creating it if it is not known yet. */
  at(reference: string): ClientBuild {
    if (reference === '') throw invalidArgument('the request has no build ID (Ref)');
    const present = this.#builds.get(reference);
    if (present !== undefined) return present;
    const build = new ClientBuild(this.#deps, this.#sessions, () => this.#builds.delete(reference));
    this.#builds.set(reference, build);
    return build;
  }
}

export class ClientBuild {
  readonly #deps: BuildDependencies;
  readonly #sessions: ClientSessions;
  readonly #forget: () => void;
  readonly progress: BuildProgress;
  readonly #results = new Map<string, BuildResult>();
  /** The files that the client's graphs produced. */
  readonly #files = new Map<string, SourceTree>();
  readonly #steps: DoneStep[] = [];
  /** The solves in progress. The resources that they use must not be released before they finish. */
  readonly #solving = new Users();
  #isAsked = false;
  readonly #begun = new Deferred<Begun>();
  readonly #verdict = new Deferred<Verdict>();
  readonly #idle: NodeJS.Timeout;
  /** The frontend's error, whose message is better than the client's. */
  #failure: Error | undefined;

  constructor(deps: BuildDependencies, sessions: ClientSessions, forget: () => void) {
    this.#deps = deps;
    this.#sessions = sessions;
    this.#forget = forget;
    this.progress = new BuildProgress(deps.nowMs);
    this.#idle = setTimeout(() => this.#end(), idleMs);
    this.#begun.promise.catch(() => undefined);
  }

  #end(): void {
    clearTimeout(this.#idle);
    // Has no effect if the build has already started.
    this.#begun.reject(new EnxameError('not-found', 'the client never started the requested build'));
    this.progress.end();
    setTimeout(this.#forget, endedKeptMs).unref();
  }

  /** Rejects the build without running it, and ends the progress stream for its followers. */
  refuse(error: EnxameError): never {
    this.#isAsked = true;
    this.#end();
    throw error;
  }

  /** Resolves when all exports are done, with the exporter response for the client. */
  async run(order: BuildOrder): Promise<Record<string, string>> {
    const { session, frontend, exporters, cacheExports = [], signal, context, entitlements = [] } = order;
    if (this.#isAsked)
      throw new EnxameError(
        'conflict',
        'cannot start the build: the client has already used the same build ID',
      );
    this.#isAsked = true;
    clearTimeout(this.#idle);
    const work = this.#deps.images.work();
    try {
      for (const exporter of exporters) checkExporter(exporter);
      for (const entry of cacheExports) checkCacheExport(entry);
      this.#begun.resolve({
        session,
        work,
        signal,
        entitlements,
        context,
        keepsSteps: cacheExports.length > 0,
      });
      const cancel = (): void => this.#verdict.resolve({ error: signal.reason as Error });
      signal.addEventListener('abort', cancel, { once: true });
      if (signal.aborted) cancel();
      const verdict =
        frontend === undefined
          ? await this.#verdict.promise
          : { result: await this.solve(frontend.name, frontend.input) };
      if ('error' in verdict) throw this.#failure ?? verdict.error;
      const told: Record<string, string> = {};
      if (verdict.result === undefined) return told;
      const result = cacheExports.some(({ type }) => type === 'inline')
        ? await withStepsInside({ images: this.#deps.images, work }, verdict.result, this.#steps)
        : verdict.result;
      const client = await this.#sessions.find(session, signal);
      const parts = {
        images: this.#deps.images,
        result,
        session: client,
        work,
        signal,
        progress: this.progress,
        nowMs: this.#deps.nowMs,
      };
      for (const [output, exporter] of exporters.entries())
        Object.assign(told, await exportResult({ ...parts, output }, exporter));
      const cached = { ...parts, steps: this.#steps, results: result.images.map(({ image }) => image) };
      for (const entry of cacheExports) Object.assign(told, await exportCache(cached, entry));
      return told;
    } finally {
      await this.#solving.idle();
      this.#end();
      await work.end();
    }
  }

  /** Runs a frontend. `finish` identifies the result by `referenceOf(result)`. */
  solve(frontend: string, input: FrontendInput): Promise<BuildResult> {
    return this.#solving.use(() => this.#solve(frontend, input));
  }

  /** Fetches the files that a graph describes. Returns a reference for `filesAt` and `finish`. */
  async solveGraph(graph: Buffer): Promise<string> {
    const { session, work, signal } = await this.#begun.promise;
    const client = await this.#sessions.find(session, signal);
    const reference = digestOf(graph);
    const { outbound } = this.#deps.images;
    const files = await this.#solving.use(() => filesOfGraph({ work, outbound, signal, client }, graph));
    this.#files.set(reference, files);
    return reference;
  }

  filesAt(reference: string): SourceTree {
    const files = this.#files.get(reference);
    if (files === undefined)
      throw new EnxameError(
        'not-found',
        `the client requested files from an unknown build result: ${reference}`,
      );
    return files;
  }

  /** Returns the images' configs, under the metadata keys at which clients look for them. */
  async configsOf({ images, isIndex }: BuildResult): Promise<Record<string, Buffer>> {
    const { work } = await this.#begun.promise;
    const configs: Record<string, Buffer> = {};
    for (const { image, platform } of images) {
      const name = isIndex ? `${configMetadata}/${platformText(platform)}` : configMetadata;
      configs[name] = await buffer(work.readBlob(image as string as Digest));
    }
    return configs;
  }

  /** Answers a frontend subrequest, which builds nothing. */
  async answer(input: FrontendInput): Promise<Record<string, string>> {
    const { session, work, signal } = await this.#begun.promise;
    const client = await this.#sessions.find(session, signal);
    const parts = { session: client, work, signal, progress: this.progress, onStep: () => undefined };
    return describedDockerfile(this.#deps, parts, input);
  }

  async #solve(frontend: string, input: FrontendInput): Promise<BuildResult> {
    if (frontend !== 'dockerfile.v0')
      throw new EnxameError(
        'not-implemented',
        `the frontend ${frontend} is not available in this version: use dockerfile.v0`,
      );
    const { session, ...begun } = await this.#begun.promise;
    try {
      const client = await this.#sessions.find(session, begun.signal);
      const onStep = (step: DoneStep): void => void this.#steps.push(step);
      const parts = { ...begun, session: client, progress: this.progress, onStep };
      const result = await buildDockerfile(this.#deps, parts, input);
      this.#results.set(referenceOf(result), result);
      return result;
    } catch (error) {
      this.#failure = error instanceof Error ? error : new Error(describeError(error));
      throw error;
    }
  }

  /** Ends a build that the client drives. */
  async finish(result: { reference: string } | { error: string }): Promise<void> {
    if ('error' in result) {
      this.#verdict.resolve({ error: new EnxameError('failed-precondition', result.error) });
      return;
    }
    const files = this.#files.get(result.reference);
    const found = files === undefined ? this.#results.get(result.reference) : await this.#imageOf(files);
    if (found === undefined && result.reference !== '')
      throw new EnxameError('not-found', `this build has no result with ID ${result.reference}`);
    this.#verdict.resolve({ result: found });
  }

  async #imageOf(files: SourceTree): Promise<BuildResult> {
    const { work } = await this.#begun.promise;
    const all = itemOf(files, '', files.get(''), { keepsOwner: true });
    const createdAtMs = this.#deps.nowMs();
    const options = { intoFolder: true, nowSeconds: Math.floor(createdAtMs / 1000) };
    const layer = await work.addLayer(copyLayer([all], { path: '', existing: [] }, options), 'the result');
    const image = await work.addImage({ config: {}, createdAtMs, createdBy: '', layer });
    return { images: [{ image, platform: hostPlatform() }], isIndex: false };
  }
}

/** A promise that is settled from outside. */
class Deferred<Value> {
  resolve!: (value: Value) => void;
  reject!: (error: Error) => void;
  readonly promise = new Promise<Value>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
}
