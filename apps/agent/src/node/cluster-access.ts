/** Access to the cluster's leader, for parts of the agent that exist before the node joins a cluster. */
import type { ClusterImages, Image, LocatedImage } from '#libs/images';
import type { Renewal, RenewalAnswer } from '#libs/leases';
import type { ClusterHistory, NodeLocalNetwork, ReportKind, TaskStatus } from '#libs/model';
import type { session } from '#libs/rpc';

/** A network of the cluster, as the leader knows it. */
export interface FoundNetwork {
  id: string;
  name: string;
  attachable: boolean;
  /** The settings, if each node creates its own instance of the network. */
  nodeLocal?: NodeLocalNetwork;
}

/** The leader's answer about a node that wants to fetch an image. */
export interface ImageAccess {
  isMember: boolean;
  /** True if one of the node's tasks uses the image, or if the node must keep a spare copy. */
  hasTask: boolean;
}

export interface LeaderSession extends ClusterImages {
  /** True while the node is registered with a leader. */
  readonly connected: boolean;
  /** For `docker info`. */
  readonly warnings: string[];
  /** Undefined if the cluster has no such network, or if no leader answers. */
  findNetwork(reference: string): Promise<FoundNetwork | undefined>;
  /** `references`: the names of a private image. Undefined when no leader can be asked. */
  imageAccess(nodeId: string, references: string[]): Promise<ImageAccess | undefined>;
  /** Asks which of these images and volumes the cluster still needs. Undefined when no leader answers. */
  askCleanup(images: session.UnusedImage[], volumes: string[]): Promise<session.ImageCleanup | undefined>;
  /** Undefined when no leader with a quorum answers. */
  renewLeases(renewal: Renewal): Promise<RenewalAnswer | undefined>;
  /** Called when the set of containers on cluster networks changes. */
  claimsChanged(): void;
  /** Sends JSON to the leader's `NodeReports`. It is dropped while there is no session. */
  publishReport(kind: ReportKind, body: unknown): void;
  /** Called when a manager announces that it is the new leader. */
  leaderIs(address: string, history?: ClusterHistory): void;
  /** Tells the leader that this agent is restarting. */
  restarting(): Promise<void>;
}

export interface ManagerPeer {
  /** Empty while only the address is known. */
  nodeId: string;
  /** host:port of the manager's cluster port. */
  address: string;
  /** Engine port of the manager's node; 0 or absent while unknown. */
  enginePort?: number;
}

interface ClusterTasks {
  startRun(container: string, clientGone: AbortSignal): Promise<TaskStatus>;
  /** Whether the container's task has yet to start, or to record how it ended. */
  isUnfinished(container: string): boolean;
}

export class ClusterAccess
  implements Pick<LeaderSession, 'findNetwork' | 'locateImage' | 'imageAccess' | 'claimsChanged'>
{
  /** Set while the node is in a cluster, except while it starts or is locked. */
  session: LeaderSession | undefined;
  /** Set and cleared together with `session`. */
  builtImages?:
    | {
        isNeeded(image: Image): boolean;
        isListed(image: Image): boolean;
        copiesWanted(reference: string): number;
      }
    | undefined;
  /**
   * True if the node is in no cluster. A missing `session` is not enough, because a starting or locked member has none
   * either.
   */
  isAlone = (): boolean => false;
  /** The other managers, if this node is one. */
  fellowManagers = (): ManagerPeer[] => [];
  /** Schedules an early test of the links to the other nodes. */
  suspectLinks: (() => void) | undefined;
  /** The credentials that this node presents when it calls another node. */
  identity?: Record<'keyPem' | 'certificatePem' | 'rootCertificatePem', string>;

  /** Set and cleared together with `session`. */
  runs?: ClusterTasks | undefined;

  async findNetwork(reference: string): Promise<FoundNetwork | undefined> {
    return this.session?.findNetwork(reference);
  }

  async locateImage(reference: string, options: { isHeld: boolean }): Promise<LocatedImage | undefined> {
    return this.session?.locateImage(reference, options);
  }

  async imageAccess(nodeId: string, references: string[]): Promise<ImageAccess | undefined> {
    return this.session?.imageAccess(nodeId, references);
  }

  /** Returns the IDs of the images that the cluster does not need on this node. Empty if no leader answers. */
  async removableImages(images: session.UnusedImage[]): Promise<string[]> {
    return (await this.session?.askCleanup(images, []))?.removableIds ?? [];
  }

  /** Returns the IDs of the images that no service uses and no history leads back to. Empty if no leader answers. */
  async oldBuilds(images: readonly Image[]): Promise<string[]> {
    return (await this.session?.askCleanup(images.map(asUnused), []))?.oldBuildIds ?? [];
  }

  /** Ids of the images that a service names in any of its revisions. Undefined when no leader answers. */
  async neededImages(images: readonly Image[]): Promise<Set<string> | undefined> {
    if (this.isAlone() || images.length === 0) return new Set();
    const answer = await this.session?.askCleanup(images.map(asUnused), []);
    if (answer === undefined) return undefined;
    const needed = new Set<string>(images.map(({ id }) => id));
    for (const id of answer.removableIds) needed.delete(id);
    return needed;
  }

  /** The volumes that a service mounts in any of its revisions. Undefined when no leader answers. */
  async neededVolumes(names: string[]): Promise<string[] | undefined> {
    if (this.isAlone() || names.length === 0) return [];
    return (await this.session?.askCleanup([], names))?.neededVolumes;
  }

  claimsChanged(): void {
    this.session?.claimsChanged();
  }
}

/** Marks the image as `isInRegistry`, so that the leader checks only whether a service names it. */
function asUnused({ id, tags, repoDigests, manifestDigest }: Image): session.UnusedImage {
  return { id, references: [...tags, ...repoDigests, manifestDigest], isInRegistry: true };
}
