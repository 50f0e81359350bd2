/**
 * Decides which manager certificates still count. A certificate says "manager" until it expires, long after a demotion.
 * Does no I/O.
 */
import { backdateMs } from './root-ca.js';

export interface ManagerRoster {
  /** Nodes that are managers, or are being promoted. */
  managerIds: readonly string[];
  /** When each former manager last stopped being one. */
  demotedAtMs: Readonly<Record<string, number>>;
}

/**
 * `unknown` means that this roster does not list the node as a manager, but the node may have been promoted since. Only
 * a process whose roster may be out of date should accept such a node, and only in order to catch up.
 */
export type ManagerVerdict = 'current' | 'revoked' | 'unknown';

/** `validFrom` is in the format of node:tls. */
export function judgeManager(
  { managerIds, demotedAtMs }: ManagerRoster,
  { nodeId, validFrom }: { nodeId: string; validFrom: string },
): ManagerVerdict {
  if (managerIds.includes(nodeId)) return 'current';
  if (!Object.hasOwn(demotedAtMs, nodeId)) return 'unknown';
  const issuedAtMs = Date.parse(validFrom) + backdateMs;
  return issuedAtMs > (demotedAtMs[nodeId] ?? 0) ? 'unknown' : 'revoked';
}

/** Every node receives the list, so only the most recent demotions are kept. */
export const demotionsMax = 100;

export function withDemotions(
  before: ManagerRoster['demotedAtMs'] | undefined,
  nodeIds: readonly string[],
  nowMs: number,
): Record<string, number> {
  const all = { ...before, ...Object.fromEntries(nodeIds.map((id) => [id, nowMs])) };
  const newestFirst = Object.entries(all).sort(([, a], [, b]) => b - a);
  return Object.fromEntries(newestFirst.slice(0, demotionsMax));
}
