/** Checks of services and jobs. */
import { failureOf, formatSpan, hookName, isTerminal, withoutExitCode, type TaskTrouble } from '#libs/model';
import type { ClusterFacts, ServiceFacts } from '../facts.js';
import { aboutService, advice, because, problem, type Identified, type Severity } from './finding.js';

export function serviceStates({ services }: ClusterFacts): Identified[] {
  return services.flatMap((service) => {
    if (service.isCommandRun) return [];
    const what = service.isJob ? jobProblem(service) : serviceProblem(service);
    if (what === undefined) return scheduleFindings(service);
    const notes = (service.health?.scheduleNotes ?? []).map(({ text }) => `${text}.`);
    const refusals = (service.health?.noNode ?? []).map(({ hostname, reason }) => `${hostname}: ${reason}`);
    const details = [...notes, ...refusals, ...(service.health?.tasks ?? []).flatMap(taskLines)];
    const quotes = (service.health?.tasks ?? []).flatMap(evidenceLines);
    const { lostNode, abandoned = 0 } = service.health ?? {};
    const severity = service.isJob ? undefined : severityOf(service);
    return aboutService(service.isJob ? 'job' : 'tasks', service.name, {
      ...problem(what, ...commandsFor(service)),
      ...(severity && { severity }),
      ...(details.length > 0 && { details }),
      ...(quotes.length > 0 && { quotes }),
      ...(lostNode !== undefined && { causeNode: lostNode }),
      ...(service.isJob && abandoned > 0 && !keepsFailing(service) && { isEvent: true }),
    });
  });
}

function scheduleFindings({ name, health }: ServiceFacts): Identified[] {
  return (health?.scheduleNotes ?? []).map(({ kind, text, fixes }) =>
    aboutService(kind === 'stopped' ? 'schedule' : 'job', name, {
      ...(kind === 'stopped' ? advice : problem)(
        `Job ${name} ${kind === 'stopped' ? 'does not run' : 'needs attention'}. ${text}.`,
        ...fixes.map(({ command }) => command),
      ),
      ...(kind === 'failed' && { isEvent: true }),
      ...(kind === 'failing' && health?.lostNode !== undefined && { causeNode: health.lostNode }),
    }),
  );
}

export function replicasOnOneNode({ services }: ClusterFacts): Identified[] {
  return services.flatMap(({ name, running, health }) =>
    health?.onlyNode === undefined
      ? []
      : aboutService(
          'spread',
          name,
          advice(
            `All ${running} replicas of service ${name} run on ${health.onlyNode}, so the service goes down if that node fails.`,
            `enxame rebalance   # moves the replicas one at a time`,
          ),
        ),
  );
}

function isPaused({ updateState }: ServiceFacts): boolean {
  return updateState === 'paused' || updateState === 'rollback_paused';
}

/** Availability comes first, because a chat message or phone notification may show only the beginning of the text. */
function serviceProblem(service: ServiceFacts): string | undefined {
  return [availabilityProblem(service), updateProblem(service)].filter(Boolean).join(' ') || undefined;
}

function isUpdating({ updateState }: ServiceFacts): boolean {
  return updateState === 'updating' || updateState === 'rollback_started';
}

function updateProblem(service: ServiceFacts): string | undefined {
  const { name, updateMessage, health } = service;
  if (isPaused(service)) return `The update of service ${name} is paused${because(updateMessage)}`;
  if (!isUpdating(service)) return undefined;
  // Report an update whose next task fits on no node, because it never ends by itself.
  if (isUnplaceable(service)) return `The update of service ${name} is waiting for a suitable node.`;
  const isStuck = health?.tasks.some(({ state, sinceMs }) => !isTerminal(state) && sinceMs >= startWaitMs);
  return isStuck ? `The update of service ${name} is waiting for a task to start.` : undefined;
}

function expectedReplicas({ isGlobal, wanted, health }: ServiceFacts): number {
  // For a global service, add the abandoned replicas, which Docker's count leaves out.
  return isGlobal ? wanted + (health?.abandoned ?? 0) : wanted - (health?.completed ?? 0);
}

function availabilityProblem(service: ServiceFacts): string | undefined {
  const { name, running, updateState, health } = service;
  const { abandoned = 0, isCrashLooping = false } = health ?? {};
  const expected = expectedReplicas(service);
  const replicas = `Service ${name} has ${running}/${expected} replicas running`;
  if (health?.noNode) return `Service ${name} is down, because no node can run it.`;
  if (isPaused(service) && running >= expected) return undefined;
  if (abandoned > 0 && !isUpdating(service))
    return `${replicas}: ${abandoned} failed and will not be restarted.`;
  if (isCrashLooping) return `${replicas} and keeps restarting.`;
  if (running >= expected) return undefined;
  if (!isUpdating(service)) return `${replicas}.`;
  const { lost = 0, replacingMs = 0 } = health?.duringUpdate ?? {};
  const isPlanned = lost + abandoned === 0 && (2 * running >= expected || replacingMs < plannedDowntimeMs);
  return isPlanned
    ? undefined
    : `${replicas} during its ${updateState === 'updating' ? 'update' : 'rollback'}.`;
}

function severityOf(service: ServiceFacts): Severity | undefined {
  if (service.health?.noNode) return 'down';
  const [serving, expected] = [service.running - (service.health?.unsteady ?? 0), expectedReplicas(service)];
  if (serving >= expected || availabilityProblem(service) === undefined) return undefined;
  return serving <= 0 ? 'down' : 2 * serving < expected ? 'critical' : 'degraded';
}

function keepsFailing({ health }: ServiceFacts): boolean {
  return health?.scheduleNotes?.some(({ kind }) => kind === 'failing') === true;
}

function jobProblem(job: ServiceFacts): string | undefined {
  const { abandoned = 0, isCrashLooping = false } = job.health ?? {};
  if (job.health?.isUndone && abandoned > 0) return undefined;
  if (abandoned > 0 && keepsFailing(job)) return `Job ${job.name} has stopped succeeding.`;
  if (abandoned > 0)
    return `Job ${job.name} failed: ${abandoned} of its tasks failed and will not be retried.`;
  if (isCrashLooping) return `Job ${job.name} keeps failing.`;
  return isUnplaceable(job) ? `Job ${job.name} is waiting for a suitable node.` : undefined;
}

/**
 * How long a task may wait for a node before that is reported. A short wait is normal during a rolling update, which
 * frees resources as it goes.
 */
const placementWaitMs = 10_000;
/** How long a task of an update may take to start before that is reported. Long enough to pull a large image. */
const startWaitMs = 15 * 60_000;
/**
 * The downtime that is tolerated during an update, because a stop-first update of a single replica takes the service
 * down.
 */
const plannedDowntimeMs = 30_000;

function isUnplaceable({ health }: ServiceFacts): boolean {
  return (
    health?.tasks.some(({ refusals, sinceMs }) => refusals !== undefined && sinceMs >= placementWaitMs) ===
    true
  );
}

function commandsFor(service: ServiceFacts): string[] {
  const { name, health } = service;
  const canRollBack = service.updateState === 'paused';
  const hasLogs = health?.tasks.some(({ containerId }) => containerId !== undefined);
  // For a paused rollback, suggest `enxame why` instead of a retry. Only the manager knows whether a retry would stop
  // the last task that serves.
  const isRollbackPaused = service.updateState === 'rollback_paused';
  return [
    health?.noNode || isRollbackPaused ? `enxame why ${name}` : `docker service ps --no-trunc ${name}`,
    ...(hasLogs ? [`enxame logs ${name} --tail 20`] : []),
    // Suggest `enxame why` instead of a rollback, because only the manager knows whether that would run an earlier
    // migration again.
    ...(canRollBack && !health?.noNode && service.mayRunOnce ? [`enxame why ${name}`] : []),
    ...(canRollBack && !service.mayRunOnce ? [`docker service rollback ${name}`] : []),
    ...(health?.abandoned && !isRollbackPaused ? [retryOf(service)] : []),
  ];
}

/**
 * Returns the command that retries failed tasks. For a hook that is a deployment, because the hook alone would migrate
 * the data and leave its service at the old version.
 */
function retryOf({ name, stack, isJob, health }: ServiceFacts): string {
  if (stack !== undefined && isJob && hookName.test(name))
    return `enxame deploy -p ${stack}   # with the stack's Compose file, to run it again`;
  return `${health?.isScheduled ? 'enxame cron run' : 'docker service update --force'} ${name}   # run the failed tasks again`;
}

function taskLines(task: TaskTrouble): string[] {
  return [
    `Task ${task.name} ${taskState(task)}`,
    ...(task.refusals ?? []).map(({ hostname, reason }) => `  ${hostname}: ${reason}`),
    ...evidenceLines(task),
  ];
}

export function evidenceLines({ healthCheck, lastLogLine }: TaskTrouble): string[] {
  return [
    ...(healthCheck === undefined
      ? []
      : [`Health check exited with code ${healthCheck.exitCode}${because(healthCheck.output)}`]),
    ...(lastLogLine === undefined ? [] : [`Last log line: ${lastLogLine}`]),
  ];
}

export function taskState(
  { state, node, sinceMs, error = '', failure }: TaskTrouble,
  { withAge = true } = {},
): string {
  const where = node === undefined ? '' : ` on ${node.hostname}`;
  const when = withAge ? `${where} ${formatSpan(sinceMs)} ago` : where;
  if (state === 'complete') return `exited with code 0${when}. A service's command must keep running.`;
  if (state === 'rejected') return `could not start${when}${because(error)}`;
  if (state === 'pending' && error) return `cannot be scheduled: ${error}`;
  if ((state === 'ready' || state === 'preparing') && error) return `is ${error}`;
  if (state !== 'failed') return `has been in state "${state}"${where} for ${formatSpan(sinceMs)}.`;
  const { kind, exitCode: code } = failureOf({ state, error, failure }) ?? {};
  if (kind === 'unhealthy') return `was stopped${when} because it was unhealthy.`;
  return code === undefined
    ? `failed${when}${because(error)}`
    : `exited with code ${code}${when}${because(withoutExitCode(error))}`;
}
