/** Which rollouts are judged by their requests, and for how long. */
import type { Service } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { hasPassed } from './deadline.js';
import { isRescue, latestRollout, rolloutRules, type Failure } from './record.js';
import { requestFailure } from './release-requests.js';
import type { Moment } from './verdict.js';

const changesWay = /^(enxame|traefik)\.http\.(?!allow$)/;
/** Changes of these labels get no monitor time: a running rollout reserves the old names, which a script may need at once. */
const namesClaim = /^enxame\.http(\.(auth|certificate|redirect-from))?$|^traefik\..*\.rule$/;

/** False for scaling, for a rescue, which must finish, and for a canary or blue-green rollout, which compares its sides. */
export function isJudgedByRequests(service: Readonly<Service>): boolean {
  const { state, kind, from, to, allowsErrors } = latestRollout(service);
  const isScaling = kind === 'check' && from?.number === to.number;
  return state === 'running' && !isScaling && !allowsErrors && !isRescue(service) && !service.rollout;
}

export function judgeRequests({ input, service }: ServiceBoard, moment: Moment): Failure | undefined {
  const reason = isJudgedByRequests(service) ? requestFailure(input.view, service, moment) : undefined;
  return reason === undefined ? undefined : { reason, code: 'requests' };
}

/** A change of a route's port, timeout or middleware starts no task, so the route itself gets the monitor time. */
export function awaitsRoute(board: ServiceBoard): boolean {
  const { service } = board;
  const { from, to } = latestRollout(service);
  if (!isJudgedByRequests(service) || from?.revisionId !== to.revisionId) return false;
  const [before = {}, after = {}] = [service.previousSpec?.Labels, service.spec.Labels];
  const changed = Object.keys({ ...before, ...after }).filter((name) => before[name] !== after[name]);
  if (!changed.some((name) => changesWay.test(name)) || changed.some((name) => namesClaim.test(name)))
    return false;
  return !hasPassed(board, 'timedSinceMs', rolloutRules(service).monitorMs);
}
