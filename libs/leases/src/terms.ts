/** What a lease's holder exchanges with the leader and with the standby's node, which is called the witness. */
import type { NodeId } from '#libs/model';

export const leaseMs = 30_000;
/** For an agent that announces its restart. The leader waits a minute for such an agent. */
export const longLeaseMs = 90_000;
export const renewEveryMs = 3_000;

/** Only the volumes and the standby define a lease. If either changes, the lease gets a new ID. */
export interface LeaseTerms {
  id: string;
  volumes: string[];
  standbyId: string;
  witness: { nodeId: NodeId; host: string; port: number };
}

export interface Renewal {
  /** The leases that the node enforces, also after a reboot. */
  held: string[];
  /** The leases that are on disk and whose writers have guards. The answer starts their deadlines. Only the holder reads it. */
  prepared?: string[];
  /** Every volume that has a deadline on the node. */
  volumes: string[];
  isLong: boolean;
}

/** A volume that is in neither list keeps its deadline. */
export interface RenewalAnswer {
  granted: LeaseTerms[];
  /** Volumes that need no lease any more. */
  released: string[];
}

/** Tells a node to ask for its leases. It grants nothing, because assignments can arrive late. */
export interface LeaseItem {
  kind: 'volume-failover/lease';
  id: string;
  nodeId: NodeId;
  /** No failover would follow any more. The change makes the node ask at once, and so lose its deadline. */
  isSpare?: true;
}
