/** The way to the cluster's leader, for parts of the agent that are there before the node has a cluster. */
import type { ClusterImages, Image, LocatedImage } from '#libs/images';
import type { ClusterHistory, NodeLocalNetwork, ReportKind, TaskStatus } from '#libs/model';
import type { session } from '#libs/rpc';

/** A network of the cluster, as the leader knows it. */
export interface FoundNetwork {
  id: string;
  name: string;
  attachable: boolean;
  /** Settings of a network that each node makes for itself. */
  nodeLocal?: NodeLocalNetwork;
}

/** What the leader says of a node that wants to fetch an image. */
export interface ImageAccess {
  isMember: boolean;
  /** One of its tasks uses the image, or it must keep a spare copy. */
  hasTask: boolean;
}

export interface LeaderSession extends ClusterImages {
  /** True while the node is registered with a leader. */
  readonly connected: boolean;
  /** Undefined when the cluster has no such network, or nobody can be asked. */
  findNetwork(reference: string): Promise<FoundNetwork | undefined>;
  /** `references`: the names of a private image. Undefined when no leader can be asked. */
  imageAccess(nodeId: string, references: string[]): Promise<ImageAccess | undefined>;
  /** Ids of the images that the cluster can do without on this node. None when no leader answers. */
  removableImages(images: session.UnusedImage[]): Promise<string[]>;
  /** Other containers than before are to be on networks of the cluster. */
  claimsChanged(): void;
  /** Sends JSON to the leader's `NodeReports`. It is dropped while there is no session. */
  publishReport(kind: ReportKind, body: unknown): void;
  /** A manager says that it leads now. */
  leaderIs(address: string, history?: ClusterHistory): void;
  /** Tells the leader that this agent is restarted. */
  restarting(): Promise<void>;
}

export class ClusterAccess
  implements Pick<LeaderSession, 'findNetwork' | 'locateImage' | 'imageAccess' | 'claimsChanged'>
{
  /** Set for as long as the node is in a cluster. */
  session: LeaderSession | undefined;
  /** Set and cleared together with `session`. */
  builtImages?: { isNeeded(image: Image): boolean; copiesWanted(reference: string): number } | undefined;
  /** What this node shows when it calls another node. */
  identity?: Record<'keyPem' | 'certificatePem' | 'rootCertificatePem', string>;

  /** Set and cleared together with `session`. */
  runs?: { startRun(container: string, clientGone: AbortSignal): Promise<TaskStatus> } | undefined;

  async findNetwork(reference: string): Promise<FoundNetwork | undefined> {
    return this.session?.findNetwork(reference);
  }

  async locateImage(reference: string, options: { isHeld: boolean }): Promise<LocatedImage | undefined> {
    return this.session?.locateImage(reference, options);
  }

  async imageAccess(nodeId: string, references: string[]): Promise<ImageAccess | undefined> {
    return this.session?.imageAccess(nodeId, references);
  }

  async removableImages(images: session.UnusedImage[]): Promise<string[]> {
    return (await this.session?.removableImages(images)) ?? [];
  }

  claimsChanged(): void {
    this.session?.claimsChanged();
  }
}
