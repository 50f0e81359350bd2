/** An entry of the cluster's history, as the managers store it. */
import type { FailureKind } from '#libs/model';

export const eventLevels = ['info', 'problem', 'resolved'] as const;

export interface EventRecord {
  /** The same on every manager, so that copies can be merged. */
  id: string;
  atMs: number;
  /** The type of the object that `name` refers to: `service`, `task`, `job`, `node`, `problem` and so on. */
  kind: string;
  name: string;
  level: (typeof eventLevels)[number];
  /** A whole sentence. It avoids run numbers and task IDs, so that repeats can be folded. */
  message: string;
  /** Who made the change. The message names them too. */
  author?: string;
  /** May contain a container's output. */
  details?: string[];
  service?: string;
  stack?: string;
  node?: string;
  /** The key of the problem that began or ended. */
  problemKey?: string;
  /** Set if a replica crashed, so that a new leader can continue the crash count. */
  crash?: FailureKind;
}

/** Ends a sentence in the passive voice with its author, if there is one. */
export const byAuthor = (author: string | undefined): string => (author === undefined ? '' : ` by ${author}`);

export function isEventRecord(value: unknown): value is EventRecord {
  const { id, atMs, kind, name, level, message } = (value ?? {}) as Partial<EventRecord>;
  return Number.isFinite(atMs) && [id, kind, name, level, message].every((text) => typeof text === 'string');
}

/** Truncates to at most `lengthMax` UTF-16 units, without splitting a surrogate pair. */
export function shortened(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 1).replace(/[\ud800-\udbff]$/, '')}…`;
}

/** Returns true if a token that is limited to `stacks` may see the record. Undefined `stacks` means no limit. */
export function isInStacks(
  { stack }: Pick<EventRecord, 'stack'>,
  stacks: readonly string[] | undefined,
): boolean {
  return stacks === undefined || (stack !== undefined && stacks.includes(stack));
}
