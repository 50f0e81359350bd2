/** Implements BuildKit's Dockerfile frontend with our builder: it builds an image from a client's files. */
import {
  checkDockerfile,
  DockerfileError,
  fitsPlatform,
  hostPlatform,
  MissingSource,
  neededStages,
  platformText,
  type CheckWarning,
  type ImageStore,
  type ImageWork,
  type Outbound,
  type SourceTree,
} from '#libs/images';
import { describeError, EnxameError, invalidArgument, type ImageId } from '#libs/model';
import { Build } from '../build/build.js';
import type { BuildParts } from '../build/build-parts.js';
import type { BuildClient, BuildContext } from '../build/build-client.js';
import { findDockerfile, ignoreFile, planOf, textOf, type BuildPlan } from '../build/build-plan.js';
import type { BuildRequest } from '../build/build-request.js';
import type { BuildDependencies } from '../build/dependencies.js';
import { fetchContext, type RemoteContext } from '../build/remote-context.js';
import { CommandFailure } from '../build/run-step.js';
import type { DoneStep } from '../build/build-parts.js';
import type { BuildProgress } from './build-progress.js';
import { CacheImports, type CacheEntry } from './cache-imports.js';
import { ClientFolder, type LoadFolder } from './client-folder.js';
import { filesOfGraph } from './client-graph.js';
import { clientImageAt, takeClientImage } from './client-image.js';
import { answerCheck, checkedWith, checkRequest, warningOf } from './check-request.js';
import {
  answerOutline,
  answerTargets,
  outlineRequest,
  targetsRequest,
  type DescribedBuild,
} from './description-requests.js';
import type { ClientSession, FolderRequest } from './client-sessions.js';
import { DockerfileFailure } from './dockerfile-failure.js';
import { receiveFolder, type ReceiveOptions } from './file-packets.js';
import { ContextCache, keptBytesMin } from './context-cache.js';
import {
  buildRequestFrom,
  inputScheme,
  platformsOf,
  sourcesOf,
  type BuildSources,
  type FrontendOptions,
} from './frontend-options.js';
import type { BuildResult, BuiltImage } from './image-content.js';
import { imagesIn } from './image-graph.js';
import { BuildRecord, packageUrl, provenanceWishOf } from './provenance.js';
import { stepNames } from './step-names.js';
import { StepOutput } from './step-output.js';
import type { FetchedSource } from '../build/repository.js';

const nothing = Buffer.alloc(0);
/** The pseudo-URL of a context that was uploaded with the build request. */
export const uploadedContext = 'http://uploaded/';

export interface FrontendParts {
  session: ClientSession;
  work: ImageWork;
  progress: BuildProgress;
  signal: AbortSignal;
  entitlements?: readonly string[];
  /** The archive that `uploadedContext` refers to. */
  context?: AsyncIterable<Buffer>;
  onStep(step: DoneStep): void;
  /** True if the client exports the build's steps to a cache. */
  keepsSteps?: boolean;
}

export interface FrontendInput {
  options: FrontendOptions;
  /** Results of other builds, as graphs, by name. */
  inputs: Readonly<Record<string, Buffer>>;
  cacheImports?: readonly CacheEntry[];
}

/** Rejects with an error in the form that BuildKit clients expect. */
export async function buildDockerfile(
  deps: BuildDependencies,
  parts: FrontendParts,
  { options, inputs, cacheImports = [] }: FrontendInput,
): Promise<BuildResult> {
  const wish = provenanceWishOf(options);
  const { requests, isIndex } = platformsOf(options);
  const given = new GivenFiles(deps, parts, { options, inputs });
  const { sources } = given;
  const [first] = requests as [BuildRequest];
  const { path, text } = await given.dockerfile(first.dockerfile);
  const plan = wholePlan(text, { ...first, dockerfile: path }, sources);
  const { warnings, isError } = checkDockerfile(text, checkedWith(deps.images, options, first.buildArgs));
  given.warn(warnings);
  if (isError) {
    const rules = [...new Set(warnings.map(({ rule }) => rule))].join(', ');
    throw invalidArgument(`lint violation found for rules: ${rules}`);
  }
  const platforms = requests.map(({ platform = hostPlatform() }) => platform);
  const caches = new CacheImports({ ...parts, images: deps.images, platforms }, cacheImports);
  const hasCaches = cacheImports.length > 0 || parts.keepsSteps === true;
  const images: BuiltImage[] = [];
  for (const asked of requests) {
    const request = {
      ...asked,
      target: plan.stages.at(-1)?.from.stageName ?? '',
      allowsInsecure: parts.entitlements?.includes('security.insecure') === true,
    };
    const client = clientOf(given, { ...parts, sources, inputs, images: deps.images, request });
    const record = new BuildRecord(options, { path, text }, deps.nowMs);
    const build = {
      ...parts,
      request,
      client,
      context: given,
      caches,
      onImage: record.onImage,
      onSource: given.onSource,
      hasCaches,
    };
    const image = await buildPlan(deps, build, { plan, file: path, text, isOne: !isIndex });
    const { architecture, os, variant } = deps.images.find(image) ?? hostPlatform();
    const platform = request.platform ?? { architecture, os, ...(variant === undefined ? {} : { variant }) };
    images.push({
      image,
      platform,
      provenance: wish && { statement: record.statement(wish, given.fetched), inlineOnly: wish.inlineOnly },
    });
  }
  return { images, isIndex };
}

interface PlannedBuild {
  plan: BuildPlan;
  file: string;
  text: string;
  /** False for a multi-platform build, even if it lists only one platform. */
  isOne: boolean;
}

async function buildPlan(
  deps: BuildDependencies,
  parts: Omit<BuildParts, 'output'> & Pick<FrontendParts, 'progress'>,
  { plan, file, text, isOne }: PlannedBuild,
): Promise<ImageId> {
  const { platform = hostPlatform() } = parts.request;
  const output = new StepOutput(parts.progress, stepNames(plan, isOne ? '' : platformText(platform)));
  try {
    return await new Build(deps, { ...parts, output }).run(plan);
  } catch (error) {
    const told = inBuildKitsWords(error);
    output.failed(describeError(told));
    if (!(told instanceof EnxameError) || output.line === 0) throw told;
    throw new DockerfileFailure(told, { file, text, line: output.line });
  }
}

const answers: Readonly<Record<string, (build: DescribedBuild) => Record<string, string>>> = {
  [checkRequest]: ({ file, text, checked }) => answerCheck(file, text, checked),
  [outlineRequest]: answerOutline,
  [targetsRequest]: answerTargets,
};

/** True for BuildKit's subrequests (check, outline, targets): they ask about the Dockerfile and build nothing. */
export function isQuestion(options: FrontendOptions): boolean {
  return Object.hasOwn(answers, options['requestid'] ?? '');
}

/** Reads the Dockerfile and answers a subrequest about it. */
export async function describedDockerfile(
  deps: BuildDependencies,
  parts: FrontendParts,
  { options, inputs }: FrontendInput,
): Promise<Record<string, string>> {
  const given = new GivenFiles(deps, parts, { options, inputs });
  const { path, text } = await given.dockerfile(options['filename'] || 'Dockerfile');
  const { requestid: question = '', ...order } = options;
  const { target, buildArgs } = buildRequestFrom(order);
  const checked = checkedWith(deps.images, options, buildArgs);
  return answers[question]!({ file: path, text, target, buildArgs, checked });
}

function wholePlan(text: string, request: BuildRequest, { named }: BuildSources): BuildPlan {
  try {
    const plan = planOf(text, request);
    return { ...plan, needed: neededStages(plan.stages, (name) => named.has(name)) };
  } catch (error) {
    if (!(error instanceof DockerfileError)) throw error;
    throw new DockerfileFailure(error, { file: request.dockerfile, text, line: error.line });
  }
}

function inBuildKitsWords(error: unknown): unknown {
  if (error instanceof MissingSource) {
    const path = `/${error.path.replace(/^\/+/, '')}`;
    return new EnxameError(
      error.code,
      `${error.verb} failed: "${path}": not found: the file does not exist, or ${ignoreFile} excludes it`,
    );
  }
  if (!(error instanceof CommandFailure)) return error;
  const command = error.command.join(' ');
  return new EnxameError(
    'failed-precondition',
    `process "${command}" did not complete successfully: exit code: ${error.exitCode}${error.explanation}`,
  );
}

interface ClientParts
  extends Pick<FrontendInput, 'inputs'>,
    Pick<FrontendParts, 'session' | 'work' | 'signal'> {
  sources: BuildSources;
  images: ImageStore;
  request: BuildRequest;
}

function clientOf(
  files: GivenFiles,
  { session, sources: { named }, inputs, images, request, work, signal }: ClientParts,
): BuildClient {
  return {
    credentials: (domain) => session.credentialsFor(domain),
    secret: (id) => session.secret(id),
    sshAgent: (id) => session.sshAgent(id),
    async namedContext(name) {
      const place = named.get(name) ?? named.get(name.toLowerCase());
      if (place === undefined) return undefined;
      const [, image] = /^docker-image:(?:\/\/)?(.+)$/.exec(place) ?? [];
      if (image !== undefined) return { image };
      const results = place.startsWith(inputScheme)
        ? imagesIn(inputs[place.slice(inputScheme.length)] ?? nothing)
        : [];
      const platform = request.platform ?? hostPlatform();
      const fits = (id: ImageId): boolean => fitsPlatform(images.find(id) ?? platform, platform);
      const result = results.find(fits) ?? results[0];
      if (result !== undefined) return { image: result };
      const found = clientImageAt(place);
      if (found !== undefined) {
        const source = session.content(found.store, signal);
        const uri = packageUrl(`${name}@${found.digest}`, platform, 'oci');
        files.onSource({ uri, digest: { sha256: found.digest.slice('sha256:'.length) } });
        return { image: await takeClientImage(work, source, { digest: found.digest, platform }) };
      }
      if (place.startsWith('local:')) return { files: files.named(name, place.slice('local:'.length)) };
      if (
        (/^[a-z-]+:(?!\/\/)/.test(place) && !place.startsWith(inputScheme)) ||
        place.startsWith('oci-layout:')
      ) {
        throw new EnxameError(
          'not-implemented',
          `build context ${name}: the source type "${place.split(':')[0]}:" is not available in this version`,
        );
      }
      const { files: there } = await files.remote(place);
      return { files: { holding: async () => there } };
    },
  };
}

type GivenParts = FrontendParts &
  Pick<FrontendInput, 'inputs'> &
  Pick<BuildDependencies, 'caches'> & { outbound: Outbound };

/** The client's files, which are fetched when a step needs them. */
class GivenFiles implements BuildContext {
  readonly #parts: GivenParts;
  readonly sources: BuildSources;
  readonly #loader: LoadFolder = (...given) => this.#load(...given);
  #remote: Promise<RemoteContext> | undefined;
  /** The subdirectory of the remote source that is the context. */
  #below: SourceTree | undefined;
  readonly fetched: FetchedSource[] = [];
  readonly onSource = (source: FetchedSource): void => void this.fetched.push(source);
  #context: ClientFolder | undefined;
  /** The first step, which loaded the Dockerfile. */
  #definitionStep: string | undefined;

  constructor(
    { caches, images }: BuildDependencies,
    parts: FrontendParts,
    { options, inputs }: FrontendInput,
  ) {
    this.#parts = { ...parts, caches, outbound: images.outbound, inputs };
    this.sources = sourcesOf(options, Object.keys(inputs));
  }

  /** Reports the warnings of the Dockerfile checks to the client. */
  warn(warnings: readonly CheckWarning[]): void {
    if (warnings.length === 0) return;
    const step = this.#definitionStep ?? '';
    this.#parts.progress.tell({ warnings: warnings.map((each) => warningOf(each, step)) });
  }

  async dockerfile(asked: string): Promise<{ path: string; text: string }> {
    const { dockerfileFolder, context } = this.sources;
    const isAlone =
      dockerfileFolder === undefined &&
      'address' in context &&
      (await this.#remoteContext(context.address)).isDockerfile;
    // A URL may point directly to a Dockerfile, under any name.
    const wanted = isAlone ? 'Dockerfile' : asked;
    const ownIgnoreFile = `${wanted}${ignoreFile}`;
    const files =
      dockerfileFolder === undefined
        ? await this.#whole(wanted)
        : await this.#load(`[internal] load build definition from ${wanted}`, 'transferring dockerfile:', {
            name: dockerfileFolder,
            followPaths: [wanted, wanted.toLowerCase(), ownIgnoreFile],
          });
    // The Dockerfile's own ignore file takes precedence over the context's.
    if ('folder' in context) this.#folder(context.folder).ownIgnore = await textOf(files, ownIgnoreFile);
    return findDockerfile(files, wanted);
  }

  async holding(path: string): Promise<SourceTree> {
    const { context } = this.sources;
    const subfolder = 'address' in context ? (context.subfolder ?? '') : '';
    const files = await this.#whole(path);
    if (subfolder === '') return files;
    const below = (this.#below ??= files.below(subfolder));
    if (below === undefined) throw invalidArgument(`the build context has no directory "${subfolder}"`);
    return below;
  }

  async #whole(path: string): Promise<SourceTree> {
    const { context } = this.sources;
    if ('address' in context) return (await this.#remoteContext(context.address)).files;
    return this.#folder(context.folder).holding(path);
  }

  /** Returns the client directory with the context. */
  #folder(folder: string): ClientFolder {
    this.#context ??= new ClientFolder(this.#loader, folder, {
      ignoring: `[internal] load ${ignoreFile}`,
      loading: '[internal] load build context',
      transferring: 'transferring context:',
    });
    return this.#context;
  }

  named(name: string, folder: string): BuildContext {
    return new ClientFolder(this.#loader, folder, {
      ignoring: `[context ${name}] load ${ignoreFile}`,
      loading: `[context ${name}] load from client`,
      transferring: `transferring ${name}:`,
    });
  }

  #remoteContext(address: string): Promise<RemoteContext> {
    return (this.#remote ??= this.remote(address));
  }

  async remote(address: string): Promise<RemoteContext> {
    const { work, signal, session, progress, context, outbound, inputs } = this.#parts;
    const step = progress.step(`[internal] load remote build context`);
    this.#definitionStep ??= step.digest;
    const unpacked = async (archive: AsyncIterable<Buffer>): Promise<RemoteContext> => ({
      files: await work.sourceTree(work.unpacked(archive, 'the build context')),
      isDockerfile: false,
    });
    return step.during(async () => {
      if (address === uploadedContext && context !== undefined) return unpacked(context);
      const place = { work, outbound, signal, onSource: this.onSource, client: session };
      if (address.startsWith(inputScheme)) {
        const files = await filesOfGraph(place, inputs[address.slice(inputScheme.length)] ?? nothing);
        return { files, isDockerfile: false };
      }
      if (!address.startsWith('http://buildkit-session/')) return fetchContext(place, address);
      return unpacked(session.upload(new URL(address), signal));
    });
  }

  /**
   * Reuses files from the previous build. This needs the session's `sharedKey`, which identifies the client's
   * directory.
   */
  async #withKept(
    { name, followPaths = [] }: FolderRequest,
    receive: (kept?: ReceiveOptions['kept']) => Promise<SourceTree>,
  ): Promise<SourceTree> {
    const { caches, session, signal } = this.#parts;
    if (session.sharedKey === '') return receive();
    const key = JSON.stringify([session.sharedKey, name, followPaths]);
    const taken: ContextCache[] = [];
    try {
      const tree = await receive(async (sizeBytes) => {
        if (sizeBytes < keptBytesMin) return undefined;
        const kept = await ContextCache.take(caches, key, signal);
        taken.push(kept);
        return (stat) => kept.contentOf(stat);
      });
      const [kept] = taken;
      if (kept === undefined) return tree;
      const whole = kept.isFaithful(tree) ? tree : await receive();
      await kept.keep(whole);
      return whole;
    } finally {
      for (const kept of taken) await kept.close();
    }
  }

  #load(name: string, what: string, request: FolderRequest): Promise<SourceTree> {
    const { work, signal, session, progress } = this.#parts;
    const step = progress.step(name);
    this.#definitionStep ??= step.digest;
    return step.during(async () => {
      step.status(what);
      let bytes = 0;
      const onBytes = (more: number): void => void (bytes += more);
      const receive = (kept?: ReceiveOptions['kept']): Promise<SourceTree> =>
        work.sourceTreeOf(receiveFolder(session.folder(request, signal), { onBytes, kept }));
      const tree = await this.#withKept(request, receive);
      step.status(what, { current: bytes, isDone: true });
      return tree;
    });
  }
}
