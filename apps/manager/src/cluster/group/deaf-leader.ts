/**
 * The Raft connections that a leader has opened itself can keep it in office behind a firewall that lets nothing in. It
 * would then declare every other node down. Pure.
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
  // Agents take a while to find a new leader.
  return hearsItself && (hasHeardOthers || ledMs > 5 * unitMs);
}
