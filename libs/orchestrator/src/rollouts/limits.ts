/** Every time limit that decides the outcome of a rollout or a deployment. The manual has the same table. */
import { nanosecondsPerMillisecond, type ServiceSpec } from '#libs/model';

export const limits = {
  /** For a task that cannot be placed or pulled or fails its check, a new service that crashes, and a missing gateway. */
  shortWaitMs: 60_000,
  /** For any other start, unless `enxame.rollout.deadline` is set. */
  startMs: 600_000,
  /** For a task that has finished starting to show that a port is closed or a check fails, and for old tasks' nodes to answer. */
  confirmMs: 5_000,
  /** A release's errors are compared with those of this long before it. */
  baselineMs: 300_000,
  /** An update by hand tries its first tasks for at most this long. Swarm does not wait, so monitor times may be long. */
  firstTrialMs: 10_000,
  /** For the old version of a sleeping service to wake before its update. It may no longer start. */
  wakingMs: 30_000,
  /** Requests are not counted while there is no leader, so a new one collects reports this long before it ends a step. */
  newLeaderMs: 10_000,
  /** For the last requests to a lost task to time out and be reported. A step does not count them. */
  lostTaskMs: 8_000,
  /** An older crash no longer shows that a service keeps crashing. */
  crashLoopMs: 600_000,
  /** For a node that stops answering while a snapshot is taken or restored. */
  dataNodeMs: 120_000,
};

export function shortWaitMsOf({ TaskTemplate }: Readonly<ServiceSpec>): number {
  const { StartPeriod = 0 } = TaskTemplate.ContainerSpec?.Healthcheck ?? {};
  return Math.max(limits.shortWaitMs, StartPeriod / nanosecondsPerMillisecond);
}
