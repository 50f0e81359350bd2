/** The status for a token that is limited to stacks: their problems, and nothing about nodes or other stacks. Pure. */
import { EnxameError, type ClusterView } from '#libs/model';
import { fromObservation, problemsOf, type Problem } from '#libs/status';
import { inScope, type Access } from '../../api/routing/index.js';
import { storedMachineFacts } from './node-poll.js';
import { routeAndVolumeFacts } from './route-and-volume-facts.js';
import { surveyService } from './service-survey.js';
import type { FindingDto, ObservationsDto, StatusDto } from './status.dto.js';

/** The checks whose messages are only about the service itself. The others may name a node or another stack. */
const selfContained = ['tasks', 'job', 'requests', 'rollout'];

export function stackStatus(
  access: Access,
  view: ClusterView,
  { findings, restarts }: ObservationsDto,
  nowMs: number,
): StatusDto {
  // Fail without the leader: only it knows of failing requests, and the status would look healthy without them.
  if (findings.some(({ check }) => check === 'leader'))
    throw new EnxameError('unavailable', 'cannot read the status: the leader is not responding');
  const services = [...view.services.all()].filter(({ spec }) => inScope(access, spec));
  const own = { service: services.map(({ spec }) => spec.Name), stack: access.stacks };
  const problems = problemsOf({
    ...storedMachineFacts(view),
    ...routeAndVolumeFacts(view, services, []),
    nowMs,
    services: services.map((service) => surveyService(view, service, nowMs)),
    observed: findings.map(fromObservation),
  });
  return {
    problems: problems
      .filter(
        ({ object: { type, name } }) => (type === 'service' || type === 'stack') && own[type]?.includes(name),
      )
      .map(withoutCluster),
    suggestions: [],
    disks: [],
    restarts: restarts.filter(({ service }) => own.service.includes(service)),
  };
}

/**
 * Drops the details and fixes, because they name nodes. Suggests one command instead, whose output keeps to the token's
 * scope.
 */
function withoutCluster({ key, check, object, service, stack, severity, message }: Problem): FindingDto {
  const { type, name } = object;
  return {
    key,
    check,
    object,
    service,
    stack,
    severity,
    message: selfContained.includes(check) ? message : `There is a problem with ${type} ${name}.`,
    details: [],
    commands: [type === 'stack' ? `enxame stack status ${name}` : `enxame why ${name}`],
  };
}
