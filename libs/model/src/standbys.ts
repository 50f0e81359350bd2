/**
 * What the leader and the nodes exchange to keep standby copies of volumes. A round is one transfer that brings a
 * standby up to date.
 */
import { EnxameError } from './errors.js';
import type { NodeId } from './ids.js';

export interface CopiedVolume {
  name: string;
  labels: Record<string, string>;
  /** When the original volume was created, by its node's clock. It changes when the volume is replaced. */
  createdAtMs: number;
}

/** The source node's answer when the leader asks it for a round. */
export interface RoundOffer {
  /** A volume whose own disk has turned read-only. */
  readOnlyVolume?: string | undefined;
  ticket: string;
  /**
   * The ID of the last round that the source sent. If the standby has that round, the source can send changes without
   * first getting a description of the standby's files.
   */
  follows?: string;
  volumes: CopiedVolume[];
}

/** A round that the standby's node has received in full. */
export interface RoundResult {
  /** The time from the offer until the volumes' writers were frozen. The copy shows the data at that moment. */
  takenAfterMs: number;
  pauseMs: number;
  sentBytes: number;
}

/** Volumes whose standby was promoted on another node while their own node could not be reached. */
export interface DivergedItem {
  kind: 'volume-standbys/diverged';
  id: string;
  nodeId: NodeId;
  /** The item applies only to volumes that were created by this time. A later volume of the same name is left alone. */
  createdByMs: number;
  volumes: { name: string; keptAs: string }[];
}

/** Volumes that a drain or a promotion is about to take from this node, which must not switch off before that. */
export interface HandoverItem {
  kind: 'volume-standbys/handover';
  id: string;
  nodeId: NodeId;
  volumes: string[];
  /** The handover is running, and no failover may be possible after the usual wait, so a machine that is switched off waits longer. */
  isOnlyWay?: true;
  /** The machine goes off this long after it got this value, so that an older copy can still take over if this one does not get ready. */
  patienceMs?: number;
}

/** Adds the standby's warning, if it has one, to a text that advises its promotion. */
export const withWarning = (advice: string, standby: { warning?: string | undefined } | undefined): string =>
  standby?.warning ? `${advice}. ${standby.warning}` : advice;

/** The error with which a standby's node refuses to use its copy. */
export const damagedCopy = (advice = ''): EnxameError =>
  new EnxameError('data-damaged', `something has changed or removed files of the standby's copy${advice}`, {
    fault: { kind: 'copy-damaged' },
  });

/** How long ago a standby's last round began, according to its node. Zero if the node does not know. */
export interface CopyAge {
  ageMs: number;
  /** False if the agent has restarted since, and so relies on a clock that may have been set. */
  isCounted: boolean;
}
