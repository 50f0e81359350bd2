/** What the leader knows about the ports of a rollout's tasks. `ports.ts` judges it. */
import type { ServedBy, Task } from '#libs/model';

/**
 * A route, a published TCP port, or the service's `enxame.check`. A dependency with none of these has an `inner` one for
 * each port of its old tasks. New tasks wait for those for a while, but are not judged by them.
 */
export interface Entrance {
  kind: 'route' | 'published' | 'check' | 'inner';
  /** Its key in `Rollout.servedPorts`. */
  key: string;
  /** A change that keeps the tasks has added it. */
  isAdded: boolean;
  /** Which tasks of the earlier version are known to have listened there. Undefined for a check. */
  servedBy: ServedBy | undefined;
  /**
   * Undefined until the task's node has answered, or failed to. `sinceMs` is when this leader first had a finding of
   * that kind.
   */
  findingOf(task: Readonly<Task>): (PortFinding & { sinceMs: number }) | undefined;
}

export type PortFinding =
  | { is: 'open'; isChecked?: true }
  /** Nothing could tell whether it works. `doubt` is worded to follow the task's name. */
  | { is: 'assumed'; doubt: string }
  | { is: 'unanswered' }
  /** Neither a label nor the image names the route's port. */
  | { is: 'portless' }
  | PortFault;

export type PortFault = {
  port: number;
} /** `servesFormer`: a change that keeps the tasks has moved the port, and the task listens on the earlier one. */ & (
  | { is: 'closed'; others: readonly number[]; servesFormer?: boolean }
  /** `address` is where the task listens, if that is not localhost. */
  | { is: 'loopback'; address?: string | undefined }
  /** It listens, but fails its check. `text` is as in `CheckResult`. */
  | { is: 'failing'; text: string }
);
