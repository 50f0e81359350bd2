/** What the leader knows about the ports of a rollout's tasks. `ports.ts` judges it. */
import type { Task } from '#libs/model';

/** A route, or a published TCP port. */
export interface Entrance {
  /** The program's port, unless the entrance is a route. */
  published?: number;
  /** Which tasks of the earlier version listened there when the rollout began. `every` needs at least two. */
  servedBy: 'every' | 'one' | 'some' | 'none' | 'unknown';
  /** Undefined until the task's node has answered, or failed to. */
  findingOf(task: Readonly<Task>): PortFinding | undefined;
}

/** `sinceMs` is the time, by the leader's clock, since which the node has given this answer. `portless`: neither a label nor the image names the route's port. */
export type PortFinding = { sinceMs: number } & (
  | { is: 'open' }
  | { is: 'unanswered' }
  | { is: 'portless' }
  | ClosedPort
);

export interface ClosedPort {
  /** `elsewhere`: the task listens on `others`, which nothing explains. */
  is: 'loopback' | 'elsewhere' | 'silent';
  port: number;
  /** For `loopback`: the address that the task listens on, if that is not localhost. */
  address?: string;
  others: readonly number[];
  /** The task talks to another machine or container. */
  isConnected?: boolean;
}
