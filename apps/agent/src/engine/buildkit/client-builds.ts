/**
 * Builds by their references. A client asks for the build, follows it and steers it by calls of their own, which come in any
 * order.
 */
import { EnxameError, describeError, type Digest } from '#libs/model';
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
  /** Empty: the client has none. */
  session: string;
  /** Absent: the client steers the build itself, and ends it with `finish`. */
  frontend?: { name: string; input: FrontendInput };
  exporters: readonly Exporter[];
  cacheExports?: readonly CacheEntry[];
  signal: AbortSignal;
  context?: AsyncIterable<Buffer>;
  /** What the client allows the build: `security.insecure`. */
  entitlements?: readonly string[];
}

type Begun = Pick<BuildOrder, 'session' | 'signal' | 'context' | 'entitlements'> & {
  work: ImageWork;
  keepsSteps: boolean;
};

/** The client's result of a build that it steers: images, nothing, or an error. */
type Verdict = { result: BuildResult | undefined } | { error: Error };

const configMetadata = 'containerimage.config';

/** Ends a build that a client follows and never asks for. */
const idleMs = 15_000;
/** A client may ask how its build goes when that is over already; BuildKit keeps it as long. */
const endedKeptMs = 10_000;

export class ClientBuilds {
  readonly #deps: BuildDependencies;
  readonly #sessions: ClientSessions;
  readonly #builds = new Map<string, ClientBuild>();

  constructor(deps: BuildDependencies, sessions: ClientSessions) {
    this.#deps = deps;
    this.#sessions = sessions;
  }

  /** The build of that reference, whether it has begun or not. */
  at(reference: string): ClientBuild {
    if (reference === '') throw new EnxameError('invalid-argument', 'the request has no build ID (Ref)');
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
  /** What graphs of the client's came to. */
  readonly #files = new Map<string, SourceTree>();
  readonly #steps: DoneStep[] = [];
  /** Frontends at work: what they use must outlast them. */
  readonly #solving = new Set<Promise<unknown>>();
  #isAsked = false;
  readonly #begun = new Deferred<Begun>();
  readonly #verdict = new Deferred<Verdict>();
  readonly #idle: NodeJS.Timeout;
  /** Error of the frontend, whose words are better than the client's own. */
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
    // Rejecting changes nothing where the build has begun.
    this.#begun.reject(new EnxameError('not-found', 'the client never started the requested build'));
    this.progress.end();
    setTimeout(this.#forget, endedKeptMs).unref();
  }

  /** Ends a build that is not done, also for those who follow it. */
  refuse(error: EnxameError): never {
    this.#isAsked = true;
    this.#end();
    throw error;
  }

  /** Lasts until all is exported. Returns what the client is told of the result. */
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
      const begun = { session, work, signal, entitlements, keepsSteps: cacheExports.length > 0 };
      this.#begun.resolve({ ...begun, ...(context === undefined ? {} : { context }) });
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
      await Promise.allSettled(this.#solving);
      this.#end();
      await work.end();
    }
  }

  /** Runs a frontend; `finish` takes the result by `referenceOf` it. */
  solve(frontend: string, input: FrontendInput): Promise<BuildResult> {
    return this.#during(this.#solve(frontend, input));
  }

  /** Fetches the files that a graph names; returns what `filesAt` and `finish` know them by. */
  async solveGraph(graph: Buffer): Promise<string> {
    const { session, work, signal } = await this.#begun.promise;
    const client = await this.#sessions.find(session, signal);
    const reference = digestOf(graph);
    const { outbound } = this.#deps.images;
    this.#files.set(reference, await this.#during(filesOfGraph({ work, outbound, signal, client }, graph)));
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

  async #during<Solved>(solving: Promise<Solved>): Promise<Solved> {
    this.#solving.add(solving);
    try {
      return await solving;
    } finally {
      this.#solving.delete(solving);
    }
  }

  /** The images' configurations, as clients that go on from a result look for them. */
  async configsOf({ images, isIndex }: BuildResult): Promise<Record<string, Buffer>> {
    const { work } = await this.#begun.promise;
    const configs: Record<string, Buffer> = {};
    for (const { image, platform } of images) {
      const name = isIndex ? `${configMetadata}/${platformText(platform)}` : configMetadata;
      configs[name] = await buffer(work.readBlob(image as string as Digest));
    }
    return configs;
  }

  /** Answers a request of a frontend's that builds nothing. */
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

  /** Ends a build that the client steers. */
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

/** A promise that others settle. */
class Deferred<Value> {
  resolve!: (value: Value) => void;
  reject!: (error: Error) => void;
  readonly promise = new Promise<Value>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
}
