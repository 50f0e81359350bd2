/** Finds the digests of a stack's images, and builds those that have sources. */
import { ApiError, jsonLines, type ApiClient } from '#libs/api-client';
import { ComposeError, imageNameOf, pinnedImageOf, planStack, runsSameImage } from '#libs/compose';
import type { Build, ClusterState, Images, Plan, ResolvedImage, Stack, Warning } from '#libs/compose';
import { forEachLimited } from '#libs/concurrency';
import { formatBytes } from '#libs/model';
import { createHash } from 'node:crypto';
import { BuildContext, sentDockerfile } from './build-context.js';
import { builtImagesIn, countCopies } from './built-copies.js';
import type { DeployOptions } from './options.js';
import type { RegistryLogins } from './registry-logins.js';
import { requestsAtOnce } from './stack-client.js';
import type { Terminal } from './terminal.js';

interface Distribution {
  Descriptor: { digest: string };
  Platforms: { architecture: string; os: string }[];
}

interface BuildLine {
  stream?: string;
  status?: string;
  id?: string;
  progress?: string;
  error?: string;
}

/** One run of the builder. Services with the same sources and options share it. */
export interface PendingBuild {
  build: Build;
  images: string[];
}

export class StackImages implements Images {
  readonly resolved = new Map<string, ResolvedImage>();
  readonly fingerprints = new Map<Build, string>();
  readonly lost = new Set<string>();
  readonly unmoved = new Set<string>();
  readonly rebuilds: boolean;
  readonly warnings: Warning[] = [];
  readonly unchecked: string[] = [];
  readonly #contexts = new Map<Build, BuildContext>();
  readonly #stack: Stack;
  readonly #logins: RegistryLogins;

  constructor(stack: Stack, logins: RegistryLogins, options: Pick<DeployOptions, 'build'>) {
    this.#stack = stack;
    this.#logins = logins;
    this.rebuilds = options.build === true;
  }

  async readSources(): Promise<void> {
    const read = new Map<string, { context: BuildContext; hash: string }>();
    const builtFrom = new Map<string, string>();
    for (const { build, spec } of this.#stack.services) {
      if (build === undefined) continue;
      const key = JSON.stringify([build.context, build.dockerfile, build.dockerfileText]);
      if (!build.isRemote && !read.has(key)) {
        const context = BuildContext.read(build);
        read.set(key, { context, hash: await context.hash() });
      }
      const { context, hash = key } = read.get(key) ?? {};
      if (context !== undefined) this.#contexts.set(build, context);
      const fingerprint = createHash('sha256')
        .update(JSON.stringify([hash, build.options, build.tags]))
        .digest('hex')
        .slice(0, 32);
      this.fingerprints.set(build, fingerprint);
      const image = imageNameOf(spec);
      if ((builtFrom.get(image) ?? fingerprint) !== fingerprint)
        throw new ComposeError(
          build.at,
          `another service builds ${image} from different files or build options: give each image its own name`,
        );
      builtFrom.set(image, fingerprint);
    }
  }

  /** For a new plan, which must not rely on what an earlier one found in the cluster. */
  withSameSources(): StackImages {
    const next = new StackImages(this.#stack, this.#logins, { build: this.rebuilds });
    for (const [build, fingerprint] of this.fingerprints) next.fingerprints.set(build, fingerprint);
    for (const [build, context] of this.#contexts) next.#contexts.set(build, context);
    return next;
  }

  /** Looks up the images that are not built here, by the rules of `docker stack deploy`. */
  async lookUp(api: ApiClient, cluster: ClusterState, when: DeployOptions['resolveImage']): Promise<void> {
    const live = new Map(cluster.services.map((service) => [service.Spec.Name, service]));
    const wanted = this.#stack.services.filter((service) => {
      const running = live.get(service.spec.Name);
      const isChanged = running === undefined || !runsSameImage(service, running);
      return service.build === undefined && (when === 'always' || (when === 'changed' && isChanged));
    });
    const places = new Map(wanted.map(({ spec, at }) => [imageNameOf(spec), at]));
    await forEachLimited([...places], 2 * requestsAtOnce, async ([image, at]) => {
      try {
        await this.#resolve(api, image);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        const isKept = wanted.some((service) => {
          const running = live.get(service.spec.Name);
          return imageNameOf(service.spec) === image && running && runsSameImage(service, running);
        });
        if (isKept && !image.includes('@')) this.unchecked.push(image);
        const hasLogin = Object.keys(this.#logins.forImage(image)).length > 0;
        const hint = hasLogin
          ? ''
          : '. If the image is private, run "docker login" and add --with-registry-auth';
        this.warnings.push({
          ...at,
          message: `cannot resolve image ${image} to its latest digest: ${error.message}${hint}`,
        });
      }
    });
    const pinned = this.#stack.services.flatMap((service) => {
      const running = live.get(service.spec.Name);
      const isResolved = this.resolved.has(imageNameOf(service.spec));
      return (running && !isResolved && pinnedImageOf(service, running)) || [];
    });
    await forEachLimited([...new Set(pinned)], requestsAtOnce, (image) => this.#compareWithTag(api, image));
  }

  /** Asks only the manager's own images, because no registry was to be asked, or none has answered. */
  async #compareWithTag(api: ApiClient, pinned: string): Promise<void> {
    const idOf = async (name: string): Promise<string | undefined> => {
      try {
        return (await api.json<{ Id: string }>('GET', `/images/${name}/json`)).Id;
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        return undefined;
      }
    };
    const tag = pinned.split('@')[0]!;
    const meant = await idOf(tag);
    if (meant === undefined && !this.unchecked.includes(tag)) this.unchecked.push(tag);
    if (meant === undefined || meant === (await idOf(pinned))) this.unmoved.add(pinned);
  }

  /** Records the previously built images that no connected node has, so that they are built again. */
  async findLost(api: ApiClient, cluster: ClusterState): Promise<void> {
    if (this.fingerprints.size === 0) return;
    const plan = planStack(this.#stack, cluster, this);
    await forEachLimited([...builtImagesIn(plan)], requestsAtOnce, async (image) => {
      if ((await countCopies(api, image)).copies > 0) return;
      this.lost.add(image);
      const { service } = plan.services.find(({ spec }) => imageNameOf(spec) === image)!;
      this.warnings.push({
        ...service.at,
        message: `no connected node has the image ${imageNameOf(service.spec)}, so it is built again`,
      });
    });
  }

  pending({ services }: Plan): PendingBuild[] {
    const builds = new Map<string | undefined, PendingBuild>();
    for (const { service, needsBuild } of services) {
      if (!needsBuild || service.build === undefined) continue;
      const fingerprint = this.fingerprints.get(service.build);
      const { build = service.build, images = [] } = builds.get(fingerprint) ?? {};
      builds.set(fingerprint, { build, images: [...new Set([...images, imageNameOf(service.spec)])] });
    }
    return [...builds.values()];
  }

  /** Builds on the manager that the context names. The other nodes fetch the image from there. */
  async build(api: ApiClient, { build, images }: PendingBuild, terminal: Terminal): Promise<void> {
    const context = this.#contexts.get(build);
    terminal.print(`Building ${build.title}${context ? ` (${formatBytes(context.sizeBytes)})` : ''}`);
    const source = context
      ? { dockerfile: sentDockerfile }
      : { remote: build.context, dockerfile: build.dockerfile };
    try {
      const { body } = await api.open('POST', '/build', {
        query: { ...build.options, ...source, t: [...images, ...build.tags], forcerm: 1, rules: 'buildkit' },
        headers: { 'content-type': 'application/x-tar', ...this.#logins.forBuild() },
        upload: context?.archive(),
      });
      await followBuild(jsonLines<BuildLine>(body), terminal);
      for (const image of images) await this.#resolve(api, image);
    } catch (error) {
      // The client reports a file that cannot be sent as a lost connection.
      if (error instanceof Error && error.cause instanceof ComposeError) throw error.cause;
      if (!(error instanceof ApiError)) throw error;
      throw new ComposeError(
        build.at,
        `cannot build ${build.title}: ${error.message.replaceAll(sentDockerfile, build.dockerfile)}`,
      );
    }
  }

  async #resolve(api: ApiClient, image: string): Promise<void> {
    const found = await api.json<Distribution>('GET', `/distribution/${image}/json`, {
      headers: this.#logins.forImage(image),
    });
    // Like the docker CLI, leave out "arm": nodes report it under other names, such as armv7l.
    const platforms = found.Platforms.map(({ architecture, os }) => ({
      ...(architecture !== 'arm' && { Architecture: architecture }),
      OS: os,
    }));
    this.resolved.set(image, { digest: found.Descriptor.digest, platforms });
  }
}

async function followBuild(lines: AsyncIterable<BuildLine>, terminal: Terminal): Promise<void> {
  let unfinished = '';
  let isBuilt = false;
  for await (const { stream = '', status, id, progress, error } of lines) {
    const complete = (unfinished + stream + (error === undefined ? '' : '\n')).split('\n');
    unfinished = (complete.pop() ?? '').slice(-10_000);
    for (const line of complete) {
      isBuilt ||= line.startsWith('Successfully built ');
      if (!/^( ---> |Removing intermediate |Successfully (built|tagged) |$)/.test(line))
        terminal.print(`  ${line}`);
    }
    terminal.showLive(status === undefined ? [] : [`  ${[id, status, progress].filter(Boolean).join(' ')}`]);
    if (error !== undefined) throw new ApiError(500, error);
  }
  if (!isBuilt) throw new ApiError(500, 'the connection closed before the build finished');
}
