/** `POST /swarm/update` changes what it is told and keeps the rest, as Docker does: a zero is "not told" where it means nothing. */
import type { SwarmSpec } from '#libs/model';

/** Zero is a wish of its own here: no history, no old snapshots. */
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
