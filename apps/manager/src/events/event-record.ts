/** An entry of the cluster's history, as the managers store it. */
import type { FailureKind } from '#libs/model';

export const eventLevels = ['info', 'problem', 'resolved'] as const;

export interface EventRecord {
  /** The same on every manager, so that copies can be merged. */
  id: string;
  atMs: number;
  /** What `name` is the name of: `service`, `task`, `job`, `node`, `problem` and so on. */
  kind: string;
  name: string;
  level: (typeof eventLevels)[number];
  /** A whole sentence. It has no run number or task ID, so that repeats can be folded. */
  message: string;
  /** May contain a container's output. */
  details?: string[];
  service?: string;
  stack?: string;
  node?: string;
  /** The key of the problem that began or ended. */
  problemKey?: string;
  /** Set if a replica crashed, so that a new leader can go on counting. */
  crash?: FailureKind;
}

export function isEventRecord(value: unknown): value is EventRecord {
  const { id, atMs, kind, name, level, message } = (value ?? {}) as Partial<EventRecord>;
  return Number.isFinite(atMs) && [id, kind, name, level, message].every((text) => typeof text === 'string');
}

/** At most `lengthMax` UTF-16 units, and never half a character. */
export function shortened(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 1).replace(/[\ud800-\udbff]$/, '')}…`;
}

/** Whether a token may see it. No `stacks` means no limit. */
export function isInStacks(
  { stack }: Pick<EventRecord, 'stack'>,
  stacks: readonly string[] | undefined,
): boolean {
  return stacks === undefined || (stack !== undefined && stacks.includes(stack));
}
