/** `enxame.check`: the only request that the cluster itself sends to a service's tasks. */
import { isJob, type ServiceSpec } from './docker-spec.js';
import type { CheckRequest } from './labels/check.js';
import { settingsOf } from './labels/index.js';

/** The route on which a manager has a node send a task's check once. It takes a `CheckOrder`, and returns a `CheckResult`. */
export const taskCheckPath = '/_enxame/task-check';

/** How long a task gets to begin its response. */
export const checkWaitMs = 5_000;

export interface CheckOrder {
  containerId: string;
  request: CheckRequest;
}

export interface CheckResult {
  passes: boolean;
  /** `GET /ready got status 500` */
  text: string;
}

/** False for a job even with the label, because its tasks take no connections. */
export function hasCheck(spec: Readonly<ServiceSpec>): boolean {
  return settingsOf(spec).check.target !== undefined && !isJob(spec);
}

/** The ports of the program that the spec publishes over TCP. */
export function publishedTargetsOf({ EndpointSpec }: Readonly<ServiceSpec>): number[] {
  const targets = (EndpointSpec?.Ports ?? []).flatMap(({ Protocol, TargetPort }) =>
    (Protocol || 'tcp') === 'tcp' && TargetPort ? TargetPort : [],
  );
  return [...new Set(targets)];
}
