/** A change by hand of how the gateway reaches a service starts no task, so it gets its own time for requests to fail. */
import type { Service, ServiceSpec } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { ownTime } from '../term.js';
import { amended, latestRollout } from './record.js';

const trialMs = 5_000;
/** A little longer than the gateway's usual timeout, which turns a request that hangs into an error. */
const answerMsMax = 70_000;
/** A running rollout reserves the old host names and secrets, which a script may want to use at once. */
const namesClaim = /^enxame\.http(\.(auth|certificate|redirect-from))?$|^traefik\..*\.rule$/;
const changesWay = /^(enxame|traefik)\.http\.(?!allow$)/;

/** True if the latest rollout keeps the tasks and sites, but changes a route's port, timeout, middleware or the like. */
export function changesRoute(service: Readonly<Service>): boolean {
  const { kind, from, to, author } = latestRollout(service);
  if (kind !== 'check' && (kind !== 'rollback' || author === 'enxame')) return false;
  if (from?.revisionId !== to.revisionId || from.number === to.number) return false;
  const changed = changedLabels(service.previousSpec, service.spec);
  return changed.some((name) => changesWay.test(name)) && !changed.some((name) => namesClaim.test(name));
}

/** Failed requests from before such a change say nothing about it. */
export const mayRepairRoute = (before: Readonly<ServiceSpec>, after: Readonly<ServiceSpec>): boolean =>
  changedLabels(before, after).some((name) => changesWay.test(name));

function changedLabels(from: Readonly<ServiceSpec> | undefined, to: Readonly<ServiceSpec>): string[] {
  const [before = {}, after = {}] = [from?.Labels, to.Labels];
  return Object.keys({ ...before, ...after }).filter((name) => before[name] !== after[name]);
}

/** For a rollout that is otherwise proven. A deployment waits for the visitors itself. */
export function awaitsRequests(board: ServiceBoard): boolean {
  const { input, service } = board;
  const { timedSinceMs, awaitsAnswers } = latestRollout(service);
  if (!(awaitsAnswers || changesRoute(service)) || input.isBeingDeployed?.(input.view, service)) return false;
  if (timedSinceMs === undefined) board.patchService(amended(service, { timedSinceMs: input.nowMs }));
  const untilMs =
    ownTime(input, service, timedSinceMs ?? input.nowMs) + (awaitsAnswers ? answerMsMax : trialMs);
  if (untilMs > input.nowMs) board.wakeAt(untilMs);
  return untilMs > input.nowMs;
}
