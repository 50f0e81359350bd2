/** Pulls and describes images, resolving their names across the cluster. */
import { EnxameError, type Digest, type FaultDomains, type ImageId, type RegistryAuth } from '#libs/model';
import type { ClusterImages, PeerSource, Progress, PullOptions, TagClaim } from '../contract.js';
import {
  canonicalString,
  familiarString,
  parseReference,
  repositoryOf,
  withDefaultTag,
  type Reference,
} from '../reference/reference.js';
import type { RegistryContext } from '../registry/context.js';
import {
  describeAtPeers,
  describeLocal,
  describeRemote,
  type RemoteDescription,
} from '../registry/describe.js';
import { isFullDisk } from '../registry/mirrors.js';
import { pullImage, type PullRequest } from '../registry/pull.js';
import { SharedWork } from '../registry/shared-work.js';
import type { Garbage } from '../store/garbage.js';
import { sourceOfCopy } from './choose-tag.js';
import { TagResolver, type ResolvedTag } from './tag-resolver.js';

export interface ClusterPullsOptions {
  context: RegistryContext;
  garbage: Garbage;
  faults: FaultDomains;
  pulled(id: ImageId, name: string): void;
}

type Sources = Pick<PullRequest, 'peers' | 'digest' | 'copy'>;

export class ClusterPulls {
  readonly #options: ClusterPullsOptions;
  readonly #tags: TagResolver;
  readonly #pulls: SharedWork<ImageId, Progress>;

  constructor(options: ClusterPullsOptions) {
    this.#options = options;
    this.#tags = new TagResolver(options.context);
    this.#pulls = new SharedWork('pull', options.faults);
  }

  close(): void {
    this.#tags.close();
    this.#pulls.abortAll(
      new EnxameError('unavailable', 'the pull was cancelled because the image store is shutting down'),
    );
  }

  async pull(reference: Reference, options: PullOptions): Promise<ImageId> {
    const { auth, cluster, platform, forTask, signal } = options;
    // Skip tag resolution for a digest, which means the same everywhere, and for an explicit platform, because other
    // nodes only have images of their own platform.
    if (reference.digest !== undefined || platform !== undefined) {
      return this.#run(reference, options, { peers: await holdersOf(cluster, canonicalString(reference)) });
    }
    const resolving = this.#tags.resolve({ reference, auth, cluster, purpose: forTask ? 'task' : 'pull' });
    const resolved = await orAborted(resolving, signal);
    const { claim, digest, own, peers } = resolved;
    if (
      forTask &&
      own !== undefined &&
      ((claim?.digest ?? digest) === own.digest || claim?.imageId === own.imageId)
    )
      return own.imageId;
    try {
      return await (claim === undefined
        ? this.#run(reference, options, { peers, digest })
        : this.#copy(reference, options, claim));
    } catch (error) {
      if (signal?.aborted === true) throw error;
      return this.#afterFailure(reference, options, resolved, error);
    }
  }

  async #afterFailure(
    reference: Reference,
    options: PullOptions,
    { claim, own, peers }: ResolvedTag,
    error: unknown,
  ): Promise<ImageId> {
    if (!options.forTask) {
      if (claim === undefined || isFullDisk(error)) throw error;
      return this.#run(reference, options, { peers });
    }
    // After a failed pull the task uses the local image, as in Swarm. It fails instead if the tag names an image that a
    // user built on a manager, because the local image is then outdated.
    if (own === undefined || (claim?.isManager === true && claim.source === 'user')) throw error;
    const words = `cannot update ${familiarString(reference)}; using the version that is already on this node`;
    this.#options.context.log(words, error);
    return own.imageId;
  }

  async #copy(reference: Reference, options: PullOptions, claim: TagClaim): Promise<ImageId> {
    const { digest, namedAtMs } = claim;
    const peers = await holdersOf(options.cluster, `${repositoryOf(reference)}@${digest}`);
    return this.#run(reference, options, { peers, digest, copy: { source: sourceOfCopy(claim), namedAtMs } });
  }

  /** Concurrent identical requests share one pull. */
  #run(reference: Reference, options: PullOptions, sources: Sources): Promise<ImageId> {
    const { context, garbage, pulled } = this.#options;
    const {
      auth,
      platform,
      keepsNames = false,
      forTask = false,
      forDeploy = false,
      progress = () => undefined,
      signal,
    } = options;
    const asked = { auth, platform, keepsNames, forTask, forDeploy };
    const key = JSON.stringify([canonicalString(reference), asked, sources.digest, sources.copy]);
    return this.#pulls.run(key, { listener: progress, signal }, (emit, sharedSignal) =>
      garbage.withLease(async (lease) => {
        const request = { reference, ...asked, ...sources, progress: emit, signal: sharedSignal };
        const id = await pullImage(context, request, lease);
        pulled(id, familiarString(reference));
        return id;
      }),
    );
  }

  async describe(text: string, auth?: RegistryAuth, cluster?: ClusterImages): Promise<RemoteDescription> {
    const { context } = this.#options;
    const reference = withDefaultTag(parseReference(text));
    const claim =
      reference.digest === undefined
        ? (await this.#tags.resolve({ reference, auth, cluster, purpose: 'describe' })).claim
        : undefined;
    const digest = reference.digest ?? claim?.digest;
    const inCluster = digest && (await this.#describeInCluster(reference, digest, cluster));
    return inCluster ?? describeRemote(context, { reference, auth });
  }

  async #describeInCluster(
    reference: Reference,
    digest: Digest,
    cluster: ClusterImages | undefined,
  ): Promise<RemoteDescription | undefined> {
    const { context } = this.#options;
    const pinned = `${repositoryOf(reference)}@${digest}`;
    return (
      (await describeLocal(context, pinned)) ??
      describeAtPeers(context, { reference: parseReference(pinned), peers: await holdersOf(cluster, pinned) })
    );
  }
}

async function holdersOf(
  cluster: ClusterImages | undefined,
  reference: string,
): Promise<readonly PeerSource[]> {
  return (await cluster?.locateImage(reference, { isHeld: false }))?.peers ?? [];
}

/** Stops waiting when the signal aborts. The work itself continues until its own deadlines. */
function orAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal?.reason);
    if (signal?.aborted === true) abort();
    signal?.addEventListener('abort', abort, { once: true });
    work.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort));
  });
}
