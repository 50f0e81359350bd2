/** Reports how a stack differs from its last deployment now, because that deployment's record never changes. Pure. */
import {
  scaleRangeOf,
  wantedReplicas,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import {
  failsRequests,
  isScheduled,
  latestRollout,
  runs,
  TemplateComparison,
  updateRules,
} from '#libs/orchestrator';
import { keepsFailingRuns } from './cron-outcome.js';
import { historyOf, type Deployment } from './deployment-table.js';
import { doubtAbout, hasCrashedSince, keepsCrashing, replicasOf } from './replicas.js';
import { nodesLeftBehind } from './judge-service.js';
import { routeFailure } from './route-outcome.js';
import { isSameSpec, runsOnce } from './stack-content.js';
import { type FinishInput } from './finish.js';

/** Empty unless the deployment is the stack's latest, and has succeeded. */
function releasedSpecs(view: ClusterView, row: Readonly<Deployment>): ServiceSpec[] {
  if (row.state !== 'succeeded' || historyOf(view, row.stack).at(-1)?.number !== row.number) return [];
  const deployed = new Set(
    row.steps.flatMap(({ kind, name, action }) => (kind === 'service' && action !== 'remove' ? name : [])),
  );
  return row.content.services.flatMap(({ spec }) =>
    deployed.has(spec.Name) && !runsOnce(view, spec) ? spec : [],
  );
}

/** Why a release that has succeeded is not up now. It has no figures, which would change with every request. */
export function troubleSince(input: FinishInput, row: Readonly<Deployment>): string | undefined {
  const { view } = input;
  const specs = releasedSpecs(view, row);
  // Count only the requests since the last change, because earlier ones say nothing about the present version.
  const changedAtMs = historyOf(view, row.stack).findLast(({ steps }) =>
    steps.some((step) => step.hasWritten),
  )?.updatedAtMs;
  for (const spec of specs) {
    const live = view.serviceByName(spec.Name);
    if (live === undefined) return `service ${spec.Name} has been removed`;
    const isStopped = wantedReplicas(live) === 0;
    if (isScheduled(view, live)) {
      if (!keepsFailingRuns(view, live)) continue;
      return `service ${spec.Name} fails its scheduled runs. See "enxame cron history ${spec.Name}"`;
    }
    if (isStopped && scaleRangeOf(live.spec)?.min !== 0) continue;
    const paused = nodesLeftBehind(view, live).find((node) => node.spec.Availability === 'pause');
    if (paused !== undefined) {
      const { hostname } = paused.description;
      return `service ${spec.Name} keeps its old version on the paused node ${hostname}. To replace it, run: docker node update --availability active ${hostname}`;
    }
    const ofTasks = isStopped ? undefined : taskTrouble(input, row, live);
    const what = ofTasks ?? (failsRequests(view, live, changedAtMs) ? 'fails its requests' : undefined);
    if (what === undefined) continue;
    const change = isSameSpec(view, live.spec, spec) ? '' : ', after a change by other means';
    return `service ${spec.Name} ${what}${change}. See "enxame ${ofTasks ? 'why' : 'logs'} ${spec.Name}"`;
  }
  // Check the routes too: the gateway answers for a closed route itself, so no service's request counts show it.
  return specs.length === 0
    ? undefined
    : routeFailure(view, row.steps, ({ noGateway }) => noGateway !== 'starting')?.reason;
}

function taskTrouble(
  { view, nowMs }: FinishInput,
  { version }: Readonly<Deployment>,
  service: Readonly<Service>,
): string | undefined {
  const hasCrashed = hasCrashedSince(view, service, version);
  if (hasCrashed && keepsCrashing(view, service, version, nowMs)) return 'keeps crashing';
  if (hasCrashed && hasJustRestarted(view, service, nowMs)) return 'has only just restarted after a crash';
  const { running, resting, wanted } = replicasOf(view, service);
  const mayBeWaking = !hasCrashed && scaleRangeOf(service.spec)?.min === 0;
  return wanted > 0 &&
    running + resting === 0 &&
    !mayBeWaking &&
    doubtAbout(view, service, Infinity) !== undefined
    ? 'has no running task'
    : undefined;
}

/** True if all running tasks restarted within the monitor time. A task counts as running before its program listens. */
function hasJustRestarted(view: ClusterView, { id, spec }: Readonly<Service>, nowMs: number): boolean {
  const running = view.tasksOfService(id).filter(runs);
  const { monitorMs } = updateRules(spec.UpdateConfig);
  const isNew = ({ cause, updatedAtMs, status }: Readonly<Task>): boolean =>
    cause === 'restart' && Math.abs(nowMs - updatedAtMs) + (status.upMs ?? 0) < monitorMs;
  return running.length > 0 && running.every(isNew);
}

/** Reports rollbacks that still run or have failed. The record cannot, because a deployment ends once they have begun. */
function unfinishedRollbacks(view: ClusterView, row: Readonly<Deployment>): string[] {
  if (historyOf(view, row.stack).at(-1)?.number !== row.number) return [];
  return row.steps.flatMap(({ kind, name, hasWritten }) => {
    const live = kind === 'service' && hasWritten ? view.serviceByName(name) : undefined;
    const rollout = live && latestRollout(live);
    if (live === undefined || rollout?.kind !== 'rollback') return [];
    if (rollout.state === 'running')
      return `Service ${name} is still being rolled back. To wait for that, run: enxame rollout status --watch ${name}`;
    const templates = new TemplateComparison(view);
    const stays = view
      .tasksOfService(live.id)
      .some((task) => runs(task) && !templates.runsButForConstraints(task, live.revisionId));
    return rollout.state === 'failed' && (stays || doubtAbout(view, live, Infinity) !== undefined)
      ? `The rollback of service ${name} has failed${stays ? ', so the version that it was to replace still runs' : ''}. See "enxame why ${name}".`
      : [];
  });
}

export function changesSince(view: ClusterView, row: Readonly<Deployment>): string[] {
  if (row.state === 'failed' || row.state === 'cancelled') return unfinishedRollbacks(view, row);
  return releasedSpecs(view, row).flatMap((spec) => {
    const { Name: name } = spec;
    const live = view.serviceByName(name);
    if (live === undefined) return `Service ${name} has been removed.`;
    const { running, wanted, failed } = replicasOf(view, live);
    // Check this separately, because `doubtAbout` tolerates failed replicas up to `max_failure_ratio`.
    const hasLostReplica = failed > 0 && !isScheduled(view, live) && hasCrashedSince(view, live, row.version);
    return [
      ...(isSameSpec(view, live.spec, spec) ? [] : [`Service ${name} has been changed by other means.`]),
      ...(doubtAbout(view, live, Infinity) === undefined && !hasLostReplica
        ? []
        : [`Service ${name} now has ${running}/${wanted} running. See "enxame why ${name}".`]),
    ];
  });
}
