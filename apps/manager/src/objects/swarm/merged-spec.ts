/**
 * Merges the spec of `POST /swarm/update` into the current one, as Docker does. Omitted fields keep their values, and
 * zero counts as omitted where it has no meaning.
 */
import type { SwarmSpec } from '#libs/model';

/** For these fields zero is a real value, such as no task history or no old snapshots. */
const zeroCounts = new Set(['TaskHistoryRetentionLimit', 'KeepOldSnapshots', 'ForceRotate']);

export function mergedSpec(present: Readonly<SwarmSpec>, sent: Readonly<SwarmSpec>): SwarmSpec {
  const merged: Record<string, unknown> = { ...present };
  for (const [name, value] of Object.entries(sent)) {
    const before = merged[name];
    merged[name] = name !== 'Labels' && isSection(value) ? mergedSection(before, value) : value;
  }
  return merged as SwarmSpec;
}

function mergedSection(before: unknown, sent: Record<string, unknown>): Record<string, unknown> {
  const told = Object.entries(sent).filter(([name, value]) => value !== 0 || zeroCounts.has(name));
  return { ...(isSection(before) ? before : {}), ...Object.fromEntries(told) };
}

function isSection(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
