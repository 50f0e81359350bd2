/** The image queries of this node's session: which images it has, where others are, and who may fetch its own. */
import { isDigest, tagSources, type ImageStore, type LocatedImage, type TagClaim } from '#libs/images';
import { joinHostPort, type ImageId } from '#libs/model';
import type { NodeIdentity } from '#libs/pki';
import type { session } from '#libs/rpc';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { ImageAccess } from '../node/cluster-access.js';
import type { AgentBody } from './messages.js';
import type { Questions } from './questions.js';

export interface ImageQueriesOptions {
  questions: Questions;
  send(body: AgentBody): void;
  /** Undefined while there is no session. */
  sessionAgeMs(): number | undefined;
  isStopped(): boolean;
  identity(): NodeIdentity;
  isManager(nodeId: string): boolean;
}

/** How long a new leader may take to be elected, and then to learn which images each node has. */
const nextLeaderWaitMs = 5_000;
const imagesToldWaitMs = 2_000;
const locationRetryMs = 100;
/** The leader's answers are cached for this long, so that downloads continue during an election. */
const accessKeptMs = 60_000;
const accessesKeptMax = 1_000;

export class ImageQueries {
  readonly #options: ImageQueriesOptions;
  /** Oldest first. */
  readonly #accesses = new Map<string, { access: ImageAccess; atMs: number }>();
  /** Location queries that will be sent in the next turn of the event loop, by reference. */
  readonly #unsent = new Map<string, Promise<session.ImageLocations | undefined>>();

  constructor(options: ImageQueriesOptions) {
    this.#options = options;
  }

  /**
   * Retries for up to `nextLeaderWaitMs` until a leader has enough information. Without that wait, an image that exists
   * only on nodes would be looked up in a registry.
   */
  async locate(reference: string, { isHeld }: { isHeld: boolean }): Promise<LocatedImage | undefined> {
    const { sessionAgeMs, isStopped } = this.#options;
    const untilMs = performance.now() + nextLeaderWaitMs;
    for (;;) {
      const answer = await this.#askLocations(reference);
      const isEnough =
        answer !== undefined && !answer.awaitsManagers && (isHeld || answer.locations.length > 0);
      const isSettled = answer !== undefined && (sessionAgeMs() ?? 0) > imagesToldWaitMs;
      if (isEnough || isSettled || isStopped() || performance.now() >= untilMs)
        return answer && this.#located(answer);
      await sleep(locationRetryMs);
    }
  }

  async access(nodeId: string, references: string[]): Promise<ImageAccess | undefined> {
    const key = JSON.stringify([nodeId, references]);
    const access = await this.#ask<session.ImageAccess>((queryId) => ({
      $case: 'imageAccessQuery',
      imageAccessQuery: { queryId, nodeId, references },
    }));
    const nowMs = performance.now();
    if (access === undefined) {
      const last = this.#accesses.get(key);
      return last !== undefined && nowMs - last.atMs < accessKeptMs ? last.access : undefined;
    }
    this.#accesses.delete(key);
    this.#accesses.set(key, { access, atMs: nowMs });
    const [oldest = key] = this.#accesses.keys();
    if (this.#accesses.size > accessesKeptMax) this.#accesses.delete(oldest);
    return access;
  }

  cleanup(images: session.UnusedImage[], volumes: string[]): Promise<session.ImageCleanup | undefined> {
    return this.#ask<session.ImageCleanup>((queryId) => ({
      $case: 'imageCleanupQuery',
      imageCleanupQuery: { queryId, images, volumes },
    }));
  }

  /**
   * Tasks that arrive together share one query. A query that has been sent is never shared: the tag may have changed since,
   * and a later task must run the new image.
   */
  #askLocations(reference: string): Promise<session.ImageLocations | undefined> {
    const answer =
      this.#unsent.get(reference) ??
      nextTurn().then(() => {
        this.#unsent.delete(reference);
        return this.#ask<session.ImageLocations>((queryId) => ({
          $case: 'imageQuery',
          imageQuery: { queryId, reference },
        }));
      });
    this.#unsent.set(reference, answer);
    return answer;
  }

  async #ask<T extends session.ImageLocations | session.ImageCleanup | session.ImageAccess>(
    query: (queryId: number) => AgentBody,
  ): Promise<T | undefined> {
    const { questions, send, sessionAgeMs } = this.#options;
    return sessionAgeMs() === undefined ? undefined : questions.ask<T>((queryId) => send(query(queryId)));
  }

  #located({ locations, tags }: session.ImageLocations): LocatedImage {
    const { isManager } = this.#options;
    const { keyPem, certificatePem, rootCertificatePem, identity } = this.#options.identity();
    return {
      peers: locations.map(({ nodeId, address, enginePort }) => ({
        baseUrl: `https://${joinHostPort(address, enginePort)}`,
        tls: { ca: rootCertificatePem, cert: certificatePem, key: keyPem, servername: nodeId },
      })),
      claims: tags.flatMap((tag) => claimOf(tag) ?? []),
      isManager: isManager(identity.nodeId),
    };
  }
}

/** Validates a tag, because the leader only relays what other nodes reported, and the digest ends up in a URL. */
function claimOf(tag: session.ImageTag): TagClaim | undefined {
  const { digest, namedAtMs, architecture, isManager } = tag;
  const source = tagSources.find((known) => known === tag.source);
  if (source === undefined || !isDigest(digest)) return undefined;
  return { digest, imageId: tag.imageId as ImageId, source, namedAtMs, architecture, isManager };
}

export function imageListOf(store: Pick<ImageStore, 'list' | 'heldTags'>): session.ImageList {
  return {
    images: store.list().map((image) => ({
      id: image.id,
      references: [...image.tags, ...image.repoDigests, `manifest@${image.manifestDigest}`],
    })),
    tags: [...store.heldTags()].map(([reference, tag]) => ({
      ...tag,
      reference,
      // Clamp the time to 0, because an image may claim to be from before 1970.
      namedAtMs: Math.max(0, Math.floor(tag.namedAtMs)),
      isManager: false,
    })),
    listsTags: true,
  };
}
