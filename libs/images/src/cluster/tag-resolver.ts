/** Resolves a tag in the cluster: asks the leader, then the registry, and lets `chooseTag` decide. */
import type { Digest, RegistryAuth } from '#libs/model';
import { hostPlatform } from '../content/platform.js';
import type { ClusterImages, PeerSource, TagClaim } from '../contract.js';
import { canonicalString, type Reference } from '../reference/reference.js';
import type { RegistryContext } from '../registry/context.js';
import { chooseTag, isFromRegistry } from './choose-tag.js';
import { RegistryProbe } from './registry-probe.js';

export interface TagRequest {
  reference: Reference;
  auth: RegistryAuth | undefined;
  cluster: ClusterImages | undefined;
  /**
   * `task`: uses the best image available. `describe` (digest pinning): fails if the registry fails, even if a copy of
   * the registry's image is cached. `pull`: like `describe`, and also never settles for this node's own tag.
   */
  purpose: 'task' | 'pull' | 'describe';
}

export interface ResolvedTag {
  /** If absent, the registry decides. */
  claim?: TagClaim;
  /** The registry's answer, if it was asked already. */
  digest?: Digest;
  /** This node's tag, where it has one. */
  own: TagClaim | undefined;
  /** The nodes that have the tag, whichever image it refers to there. */
  peers: readonly PeerSource[];
}

export class TagResolver {
  readonly #context: RegistryContext;
  readonly #probe: RegistryProbe;

  constructor(context: RegistryContext) {
    this.#context = context;
    this.#probe = new RegistryProbe(context);
  }

  async resolve({ reference, auth, cluster, purpose }: TagRequest): Promise<ResolvedTag> {
    const { catalog } = this.#context.storage;
    const name = canonicalString(reference);
    const located = await cluster?.locateImage(name, { isHeld: catalog.heldTag(name) !== undefined });
    const held = catalog.heldTag(name);
    const own = held && { ...held, isManager: located?.isManager ?? true };
    const peers = located?.peers ?? [];
    // A user's pull ignores a local tag that was copied from a worker, so that it is fetched again.
    const isIgnored = purpose === 'pull' && own?.source === 'worker';
    const { architecture } = hostPlatform();
    const choice = chooseTag({ own: isIgnored ? undefined : own, others: located?.claims, architecture });
    if (choice === undefined) return { own, peers };
    const { claim, overridesRegistry } = choice;
    if ((purpose !== 'task' && isFromRegistry(claim)) || (purpose === 'pull' && claim === own)) {
      return { own, peers };
    }
    const digest = overridesRegistry ? undefined : await this.#probe.digestOf(reference, auth);
    return digest === undefined ? { claim, own, peers } : { digest, own, peers };
  }

  close(): void {
    this.#probe.close();
  }
}
