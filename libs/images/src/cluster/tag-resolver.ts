/** Finds out what a tag means in the cluster now: asks the leader, then the registry, and lets `chooseTag` decide. */
import type { Digest, RegistryAuth } from '#libs/model';
import { hostPlatform } from '../content/platform.js';
import type { ClusterImages, PeerSource, TagClaim } from '../contract.js';
import { canonicalString, type Reference } from '../reference/reference.js';
import type { RegistryContext } from '../registry/context.js';
import { claimAtPeer } from '../registry/describe.js';
import { chooseTag, isFromRegistry } from './choose-tag.js';
import { RegistryProbe } from './registry-probe.js';

export interface TagRequest {
  reference: Reference;
  auth: RegistryAuth | undefined;
  cluster: ClusterImages | undefined;
  /**
   * A task starts with whatever is best. A user's pull and the pinning of a digest report the registry's error instead of
   * taking a cached image of it, and a pull is never content with this node's own tag.
   */
  purpose: 'task' | 'pull' | 'describe';
}

export interface ResolvedTag {
  /** Absent: the registry decides. */
  claim?: TagClaim;
  /** The registry's answer, if it was asked already. */
  digest?: Digest;
  /** This node's tag, where it has one. */
  own: TagClaim | undefined;
  /** Nodes that have the tag, whatever it means there. */
  peers: readonly PeerSource[];
}

/** Of old workers, which have to be asked one by one, only so many are. */
const oldWorkersAskedMax = 3;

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
    const others = located && [...located.claims, ...(await this.#askOldNodes(reference, peers, own))];
    // A pull fetches the tag again from wherever this copy came from.
    const isIgnored = purpose === 'pull' && own?.source === 'worker';
    const { architecture } = hostPlatform();
    const choice = chooseTag({ own: isIgnored ? undefined : own, others, architecture });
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

  /** Nodes before 0.3.0 do not tell the leader where their tags came from. */
  async #askOldNodes(
    reference: Reference,
    peers: readonly PeerSource[],
    own: TagClaim | undefined,
  ): Promise<TagClaim[]> {
    const managers = peers.filter(({ unlisted }) => unlisted === 'manager');
    const workers = own === undefined ? peers.filter(({ unlisted }) => unlisted === 'worker') : [];
    const asked = [...managers, ...workers.slice(0, oldWorkersAskedMax)];
    const claims = await Promise.all(asked.map((peer) => claimAtPeer(this.#context, reference, peer)));
    return claims.filter((claim) => claim !== undefined);
  }
}
