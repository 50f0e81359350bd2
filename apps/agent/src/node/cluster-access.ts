/** The way to the cluster's leader, for parts of the agent that are there before the node has a cluster. */
import type { PeerSource } from '#libs/images';
import type { ClusterHistory, NodeLocalNetwork } from '#libs/model';

/** A network of the cluster, as the leader knows it. */
export interface FoundNetwork {
  id: string;
  name: string;
  attachable: boolean;
  /** Settings of a network that each node makes for itself. */
  nodeLocal?: NodeLocalNetwork;
}

export interface LeaderSession {
  /** True while the node is registered with a leader. */
  readonly connected: boolean;
  /** Undefined when the cluster has no such network, or nobody can be asked. */
  findNetwork(reference: string): Promise<FoundNetwork | undefined>;
  /** Nodes that hold an image, as sources to fetch it from. Empty when nobody has it, or nobody can be asked. */
  peersFor(reference: string): Promise<PeerSource[]>;
  /** Other containers than before are to be on networks of the cluster. */
  claimsChanged(): void;
  /** A manager says that it leads now. */
  leaderIs(address: string, history?: ClusterHistory): void;
  /** Tells the leader that this agent is restarted. */
  restarting(): Promise<void>;
}

export class ClusterAccess implements Pick<LeaderSession, 'findNetwork' | 'peersFor' | 'claimsChanged'> {
  /** Set for as long as the node is in a cluster. */
  session: LeaderSession | undefined;

  async findNetwork(reference: string): Promise<FoundNetwork | undefined> {
    return this.session?.findNetwork(reference);
  }

  async peersFor(reference: string): Promise<PeerSource[]> {
    return this.session?.peersFor(reference) ?? [];
  }

  claimsChanged(): void {
    this.session?.claimsChanged();
  }
}
