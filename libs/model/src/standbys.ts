/** What the leader and the nodes exchange to keep standby copies of volumes. */
import type { NodeId } from './ids.js';

export const standbysFeature = 'volume-standbys';

/** A node's answer to a round for a copy that has become the volumes. */
export const promotedAlready = 'the standby has been promoted already';

export interface CopiedVolume {
  name: string;
  labels: Record<string, string>;
  /** Of the original, by its node's clock. It changes when the volume is replaced. */
  createdAtMs: number;
}

/** The source node's answer when the leader asks it for a round. */
export interface RoundOffer {
  ticket: string;
  /** The round after which the source can send changes without a description of the standby. */
  follows?: string;
  volumes: CopiedVolume[];
}

/** A round that the standby's node has received in full. */
export interface RoundResult {
  /** The time from the offer to the instant that the round shows. */
  takenAfterMs: number;
  pauseMs: number;
  sentBytes: number;
}

/** Volumes that were promoted elsewhere while their node could not be reached. */
export interface DivergedItem {
  kind: 'volume-standbys/diverged';
  id: string;
  nodeId: NodeId;
  /** A volume that the node creates after this time is not the one that was left behind. */
  createdByMs: number;
  volumes: { name: string; keptAs: string }[];
}
