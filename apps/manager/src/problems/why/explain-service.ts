/** Explains why a service does not match its spec, from its update, its tasks and its ports. Pure. */
import {
  isJob,
  isWanted,
  parkedLabel,
  type ClusterView,
  type PortConflict,
  type ScheduleNote,
  type Service,
  type Task,
  stackLabel,
} from '#libs/model';
import { findPortConflict } from '#libs/network';
import { isHalted, readCron, stableVersion } from '#libs/orchestrator';
import { composeAdvice } from '#libs/status';
import { whyTaskIsMisplaced } from '#libs/scheduler';
import { assessService, hasExited } from '../health/service-health.js';
import { serviceStatus } from '../../objects/services/service.presenter.js';
import { finishesOnItsNode, hasCompletedBefore } from '../../releases/deployments/deployment-table.js';
import { restoredDataWarnings } from '../../releases/deployments/restored-data.js';
import { cause, otherPort, suggest } from './cause.js';
import { explainRefusals } from './node-refusals.js';
import { rolloutWaitCause } from './rollout-wait.js';
import { taskCause, type Suspect } from './task-cause.js';
import type { CauseDto, ExplanationDto } from './why.dto.js';

export interface NodePortConflict extends PortConflict {
  /** Hostname. */
  node: string;
}

export interface ServiceFacts {
  view: ClusterView;
  service: Readonly<Service>;
  nowMs: number;
  /** The tasks from `suspectsOf`, with the evidence from their nodes. */
  suspects: readonly Suspect[];
  portConflicts: readonly NodePortConflict[];
  /** The causes from `statusCauses`. */
  others: readonly CauseDto[];
}

/** The few tasks that show what is wrong. After a rollback, the first is the one that failed in the abandoned version. */
export function suspectsOf(view: ClusterView, service: Readonly<Service>, nowMs: number): Readonly<Task>[] {
  const { tasks } = assessService(view, service, nowMs);
  const status = service.updateStatus;
  if (!status?.state.startsWith('rollback')) return tasks;
  const updatedAtMs = view.revisions.get(service.revisionId)?.createdAtMs ?? 0;
  const abandoned = service.rollouts?.at(-1)?.from?.revisionId;
  const [culprit] = view
    .tasksOfService(service.id)
    .filter((task) => task.revisionId !== service.revisionId && hasExited(task))
    .filter((task) => task.revisionId === (abandoned ?? task.revisionId))
    .filter((task) => (view.revisions.get(task.revisionId)?.createdAtMs ?? 0) >= updatedAtMs)
    .sort((a, b) => b.createdAtMs - a.createdAtMs);
  if (culprit === undefined) return tasks;
  return [culprit, ...tasks.filter((task) => task.revisionId !== culprit.revisionId || !hasExited(task))];
}

export function explainService(facts: ServiceFacts): ExplanationDto {
  const { view, service, nowMs, suspects, portConflicts } = facts;
  const { Name: name } = service.spec;
  const health = assessService(view, service, nowMs);
  const { RunningTasks: running, DesiredTasks: desired } = serviceStatus(view, service);
  const causes = [
    ...suspects.map((suspect) => taskCause(view, service, suspect)),
    ...haltCauses(service),
    ...(health.abandoned > 0 ? runOnceCauses(view, service) : []),
    ...portCauses(view, service, portConflicts),
    ...(health.rolloutWait
      ? [rolloutWaitCause(name, health.rolloutWait)]
      : rolloutCauses(view, service, suspects.length > 0)),
    ...(desired === 0 && health.abandoned === 0 && !health.isScheduled && !isHalted(service)
      ? globalCauses(view, service)
      : []),
    ...scheduleCauses(view, service, health.scheduleNotes),
    ...placementCauses(view, service),
    ...drainCauses(view, service),
  ];
  const runsToCompletion = isJob(service.spec) || health.isScheduled;
  const count = runsToCompletion
    ? `Job ${name} has ${running} running and ${health.completed} completed tasks`
    : `Service ${name} has ${running}/${desired} replicas running`;
  if (causes.length === 0 && !runsToCompletion && running + health.completed < desired)
    causes.push(cause('starting', 'Its tasks are being created or replaced.'));
  const crashed = causes.find(({ kind }) => ['exit', 'out-of-memory', 'unhealthy'].includes(kind));
  for (const other of facts.others) {
    if (other.kind === 'crashes' && crashed !== undefined) crashed.details.push(other.message);
    else causes.push(other);
  }
  for (const each of causes) {
    const commands = each.suggestions.map(({ command }) => command);
    each.details = [...each.details, ...composeAdvice(name, service.spec.Labels?.[stackLabel], commands)];
  }
  const outlook =
    health.abandoned > 0
      ? `: ${health.abandoned} failed and will not be restarted`
      : health.isCrashLooping
        ? ' and keeps restarting'
        : '';
  return { service: name, asDeclared: causes.length === 0, summary: `${count}${outlook}.`, causes };
}

function runOnceCauses(view: ClusterView, { id, revisionId, spec }: Readonly<Service>): CauseDto[] {
  if (!view.tasksOfService(id).some((task) => task.isFinal && task.revisionId === revisionId)) return [];
  const message =
    'A drain or the loss of its node stopped a task. With the restart condition none, it is not run again.';
  const suggestions = [suggest('Run it again', `docker service update --force ${spec.Name}`)];
  return [cause('rollout', message, { suggestions })];
}

function haltCauses(service: Readonly<Service>): CauseDto[] {
  const { Name: name, Labels: labels = {} } = service.spec;
  if (labels[parkedLabel] !== undefined)
    return [
      cause('rollout', 'A deployment or undo has stopped the service, and kept only its anonymous volumes.', {
        suggestions: [suggest('Deploy it again, or delete it with its data', `docker service rm ${name}`)],
      }),
    ];
  if (!isHalted(service) || isJob(service.spec)) return [];
  const suggestions = [
    suggest('Deploy again, or start it as it is', `docker service update --force ${name}`),
  ];
  return [
    cause('rollout', 'The service was stopped, because its deployment did not succeed.', { suggestions }),
  ];
}

function rolloutCauses(view: ClusterView, service: Readonly<Service>, hasSuspects: boolean): CauseDto[] {
  const {
    updateStatus: status,
    rollouts,
    spec: { Name: name },
  } = service;
  if (status === undefined || status.state === 'completed') return [];
  const details = [status.message];
  switch (status.state) {
    case 'updating':
      return [cause('rollout', 'An update is in progress.', { details })];
    case 'rollback_started':
      // Prefer the rollout's own cause. Docker's message says "manually requested" for every rollback except a
      // service's automatic one, even for a stack's automatic undo.
      return [
        cause('rollout', 'The last update is being rolled back.', {
          details: [rollouts?.at(-1)?.cause ?? status.message],
        }),
      ];
    case 'rollback_completed':
      // A manual rollback leaves no reason and no failed task. The service is then as the user intended, so nothing is
      // reported.
      return hasSuspects || status.reason
        ? [
            cause('rollout', 'The last update was rolled back.', {
              details: status.reason ? [status.reason] : [],
            }),
          ]
        : [];
    case 'rollback_paused':
      if ((stableVersion(service) ?? service).revisionId !== service.revisionId)
        return [
          cause('rollout', 'The rollback is paused, because the earlier version fails.', {
            details,
            suggestions: [
              restoredDataWarnings(view, service).length > 0
                ? suggest(
                    'The data was set back, so deploy the newer version again with its jobs',
                    'enxame deploy',
                  )
                : suggest('Return to the version that worked last', `enxame rollout undo ${name}`),
              suggest(
                'If that one is broken too, try the rollback again',
                `docker service update --force ${name}`,
              ),
            ],
          }),
        ];
      return [
        cause('rollout', 'The rollback is paused, because the previous version fails too.', {
          details,
          suggestions: [suggest('Deploy a fix, or try again', `docker service update --force ${name}`)],
        }),
      ];
    case 'paused':
      return [
        cause('rollout', 'The update is paused until you deploy a fix or roll back.', {
          details,
          suggestions: [wayBack(view, service)],
        }),
      ];
  }
}

/** Suggests a rollback, or an undo of the whole stack if the previous version is a migration or has lost its port. */
function wayBack(
  view: ClusterView,
  { id, spec, previousSpec }: Readonly<Service>,
): CauseDto['suggestions'][number] {
  const stack = spec.Labels?.[stackLabel];
  if (stack !== undefined && hasCompletedBefore(view, previousSpec))
    return suggest(
      'Take the stack back, without running the earlier command again',
      `enxame stack undo ${stack}`,
    );
  return stack !== undefined && previousSpec && findPortConflict(view, { id, spec: previousSpec })
    ? suggest('Another service has its port now, so take the whole stack back', `enxame stack undo ${stack}`)
    : suggest('Return to the previous version', `docker service rollback ${spec.Name}`);
}

function portCauses(
  view: ClusterView,
  service: Readonly<Service>,
  conflicts: readonly NodePortConflict[],
): CauseDto[] {
  // Ignore programs on a loopback address, which outside clients never use. Also ignore programs that started after the
  // port was published, because the service keeps the port in that case.
  const harmful = conflicts.filter(({ isKept, address }) => isKept && !address?.startsWith('127.'));
  const portOf = ({ port, protocol }: PortConflict): string => `${port}/${protocol}`;
  return [...new Set(harmful.map(portOf))].map((port) =>
    cause('port', `Port ${port} is taken on some nodes, so the service cannot publish it on those nodes.`, {
      details: harmful
        .filter((each) => portOf(each) === port)
        .map(({ node, holder }) => `${node}: used by ${holder}`),
      suggestions: [otherPort(view, service, (each) => `${each.PublishedPort}/${each.Protocol}` === port)],
    }),
  );
}

function scheduleCauses(
  view: ClusterView,
  { spec }: Readonly<Service>,
  notes: readonly ScheduleNote[] = [],
): CauseDto[] {
  const { error } = readCron(view, spec);
  if (error !== undefined) return [cause('schedule', `The service does not run on its schedule: ${error}`)];
  return notes.map(({ text, fixes }) =>
    cause('schedule', `${text}.`, {
      suggestions: fixes.map(({ purpose, command }) => suggest(purpose, command)),
    }),
  );
}

/**
 * Finds a task that breaks `enxame.near` or `enxame.apart`, because the services that they name have moved since it was
 * placed.
 */
function placementCauses(view: ClusterView, { id, spec }: Readonly<Service>): CauseDto[] {
  const running = view.tasksOfService(id).filter((task) => isWanted(task) && task.status.state === 'running');
  for (const task of new Map(running.map((each) => [each.nodeId, each])).values()) {
    const reason = whyTaskIsMisplaced(view, task);
    if (reason === undefined) continue;
    const [name, node] = [`${spec.Name}.${task.slot}`, view.nodes.get(task.nodeId!)?.description.hostname];
    const suggestions = [
      suggest('Move the task to a node that meets its placement rules', 'enxame rebalance'),
    ];
    return [
      cause('placement', `Task ${name} should not be on ${node}: ${reason}`, {
        task: name,
        node,
        suggestions,
      }),
    ];
  }
  return [];
}

function drainCauses(view: ClusterView, { id, spec }: Readonly<Service>): CauseDto[] {
  return view.tasksOfService(id).flatMap((task) => {
    const node = view.nodes.get(task.nodeId ?? '');
    if (node?.spec.Availability !== 'drain' || !finishesOnItsNode(view, task)) return [];
    const { hostname } = node.description;
    const stop = `enxame stack cancel ${spec.Labels?.[stackLabel]} --stop-jobs`;
    return cause('placement', `The drain of ${hostname} waits for this job, because a deployment runs it.`, {
      node: hostname,
      suggestions: [suggest('Let it finish, or stop it half way', stop)],
    });
  });
}

/** Handled separately, because a global service that no node accepts has no task to explain. */
function globalCauses(view: ClusterView, { id, revisionId, spec }: Readonly<Service>): CauseDto[] {
  if (spec.Mode?.Global === undefined) return [];
  const { details, suggestions } = explainRefusals(view, { serviceId: id, revisionId });
  return details.length === 0
    ? []
    : [cause('no-node', 'No node can run this global service.', { details, suggestions })];
}
