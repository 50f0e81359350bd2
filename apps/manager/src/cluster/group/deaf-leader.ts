/**
 * Detects a leader behind a firewall that blocks all incoming connections. Its own outgoing Raft connections keep it
 * the leader, and it would declare every other node down. Pure.
 */
import type { NodeId } from '#libs/model';

export interface Hearing {
  periodMs: number;
  /** How long this leader has accepted sessions. */
  ledMs: number;
  /** The time since the last message of each node that has had a session with it. */
  silences: Iterable<[NodeId, number]>;
  /** The managers through which other managers reach this leader. */
  relayIds?: readonly string[];
}

const periodMsMin = 5_000;

/** True if only the leader's own agent reaches it. That is known before the nodes count as down, and their tasks are replaced. */
export function isDeaf({ periodMs, ledMs, silences }: Hearing, self: NodeId | undefined): boolean {
  const unitMs = Math.max(periodMs, periodMsMin);
  let [hearsItself, hasHeardOthers] = [false, false];
  for (const [id, ms] of silences) {
    if (id === self) hearsItself = ms < unitMs;
    else if (ms < 2 * unitMs) return false;
    else hasHeardOthers = true;
  }
  // If no other node has connected yet, wait longer, because agents take a while to find a new leader.
  return hearsItself && (hasHeardOthers || ledMs > 5 * unitMs);
}
