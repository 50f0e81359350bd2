/** What the leader knows about the ports of a rollout's tasks. `ports.ts` judges it. */
import type { ServedBy, Task } from '#libs/model';

/** A route, or a published TCP port. */
export interface Entrance {
  /** Its key in `Rollout.servedPorts`. */
  key: string;
  isPublished: boolean;
  /** The latest change of the spec has added it. */
  isAdded?: boolean;
  /** Which tasks of the earlier version listened there. */
  servedBy: ServedBy | 'none' | 'unknown';
  /** One of them is known to have answered a test connection. */
  hasAnswered?: boolean;
  /** The old tasks have said which other ports they had open, so a finding's `others` are new in this version. */
  knowsOldPorts?: boolean;
  /** Undefined until the task's node has answered, or failed to. */
  findingOf(task: Readonly<Task>): PortFinding | undefined;
}

/** `sinceMs` is the time, by the leader's clock, since which the node has given this answer. */
export type PortFinding = { sinceMs: number } & (
  | { is: 'open'; hasAnswered?: boolean }
  /** Nothing could tell whether it works. `doubt` is worded to follow the task's name. */
  | { is: 'assumed'; doubt: string }
  | { is: 'unanswered' }
  /** Neither a label nor the image names the route's port. */
  | { is: 'portless' }
  | ClosedPort
);

export interface ClosedPort {
  /**
   * `elsewhere`: the task listens on `others`, which nothing explains. `mismatch`: it does not speak `protocol`.
   * `mute`: it listens, but has answered nothing yet.
   */
  is: 'loopback' | 'elsewhere' | 'silent' | 'mismatch' | 'mute';
  port: number;
  /** For `loopback`: the address that the task listens on, if that is not localhost. */
  address?: string;
  others: readonly number[];
  protocol?: string;
  /** The task talks to another machine or container. */
  isConnected?: boolean;
  /** Set if this task has listened or answered there before: when it was first seen not to. */
  lapsedAtMs?: number;
}
