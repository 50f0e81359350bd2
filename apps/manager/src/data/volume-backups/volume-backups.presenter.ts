import {
  isJob,
  isWanted,
  lineOf,
  taskNameOf,
  type BackupResult,
  type ClusterView,
  type DrillResult,
  type Service,
  type Task,
  type VolumeBackup,
} from '#libs/model';
import {
  dataNodesOf,
  homeOf,
  isLostVolume,
  isScheduled,
  lossOf,
  resolveNode,
  servicesMounting,
  updateRules,
  volumeDataOf,
  type NodeReference,
} from '#libs/orchestrator';
import { inScope, seesOutput, type Access } from '../../api/routing/index.js';
import { obstacleOf, presentRestorable } from '../volumes/volumes.presenter.js';
import { describeDoubt } from './backup-findings.js';
import { protectionOf, type BackupState } from './backup-states.js';
import { drillServicesOf } from './drill-results.js';
import { activeOperationsOn, recordOf, type BackupOperation, type RestorePlan } from './tables.js';
import type {
  BackupSummaryDto,
  DrillDto,
  RestorePlanDto,
  VolumeBackupDto,
  VolumeBackupStateDto,
  VolumeOperationDto,
} from './volume-backups.dto.js';

const instant = (atMs: number): string => new Date(atMs).toISOString();

/** The lines after an error's first are a container's output. */
const shownError = (access: Access, error: string): string =>
  seesOutput(access) ? error : error.split('\n')[0]!;

function presentSummary({
  atMs,
  kind,
  sizeBytes,
  addedBytes,
  pauseMs,
}: BackupResult['backup']): BackupSummaryDto {
  return { at: instant(atMs), kind, sizeBytes, addedBytes, pauseMs };
}

function presentDrill(access: Access, { result, wasOnlyRead, detail }: DrillResult, atMs: number): DrillDto {
  return { at: instant(atMs), result, wasOnlyRead, detail: detail && shownError(access, detail) };
}

export function presentBackup(volume: string, backup: VolumeBackup): VolumeBackupDto {
  return {
    id: backup.id,
    volume,
    ...presentSummary(backup),
    image: backup.image?.reference,
    line: lineOf(backup),
    host: backup.writer?.host,
    isKept: backup.isKept,
  };
}

export function presentState(view: ClusterView, access: Access, state: BackupState): VolumeBackupStateDto {
  const { volume, record, schedule, faults } = state;
  const { lastBackup, failure, lastDrill } = record ?? {};
  const services = servicesMounting(view, volume).flatMap(({ spec }) =>
    inScope(access, spec) ? spec.Name : [],
  );
  return {
    volume,
    services,
    drillServices: drillServicesOf(view, volume).filter((name) => services.includes(name)),
    node: dataNodesOf(view, volume)[0]?.hostname,
    isPinned: homeOf(view, volume) !== undefined,
    schedule: schedule?.expression,
    nextAt: schedule && Number.isFinite(schedule.nextAtMs) ? instant(schedule.nextAtMs) : undefined,
    isLate: faults.includes('late') || faults.includes('missing'),
    protection: protectionOf(state),
    doubt: describeDoubt(volume, record),
    // Clients offer this backup as the cure for the doubt.
    restorable: lossOf(record)?.good.id === '' ? undefined : presentRestorable(volumeDataOf(view, volume)),
    running: activeOperationsOn(view, [volume])[0]?.kind,
    ...(record?.lastRestore?.replacedVolume && { hasReplacedData: true }),
    lastBackup: lastBackup && presentSummary(lastBackup),
    failure: failure && { at: instant(failure.atMs), error: shownError(access, failure.error) },
    lastDrill: lastDrill && presentDrill(access, lastDrill, lastDrill.atMs),
  };
}

/** The record of a task on one of `silentNodes` may be out of date, so that task does not count as running. */
export function presentOperation(
  view: ClusterView,
  access: Access,
  operation: Readonly<BackupOperation>,
  silentNodes: readonly NodeReference[] = [],
): VolumeOperationDto {
  const {
    id,
    kind,
    volumes,
    state,
    error,
    backups = [],
    drill,
    replacedVolumes = [],
    restore,
    endedAtMs = 0,
  } = operation;
  const restarted = [
    ...new Set(state === 'done' ? restore?.backups.flatMap(({ into }) => servicesMounting(view, into)) : []),
  ]
    .filter((service) => inScope(access, service.spec) && !isJob(service.spec) && !isScheduled(view, service))
    .map((service) => comebackOf(view, service, operation.earlierTasks, silentNodes));
  const tested = kind === 'drill' ? view.serviceByName(operation.service ?? '')?.spec : undefined;
  const waiting = restarted.flatMap((each) => each.waiting);
  const monitorTimes = restarted.flatMap(({ hasTasks, monitorMs }) => (hasTasks ? monitorMs : []));
  return {
    id,
    kind,
    service: tested && inScope(access, tested) ? tested.Name : undefined,
    volumes,
    state,
    error: error && shownError(access, error),
    errorCode: operation.errorCode,
    backups: backups.map(({ volume, backup, cleanupError, notice }) => ({
      volume,
      ...presentSummary(backup),
      cleanupError,
      notice,
    })),
    drill: drill && presentDrill(access, drill, endedAtMs),
    replacedVolumes,
    restoredFrom: restore?.backups.map(({ at }) => at) ?? [],
    waitingTasks: waiting.map((task) => `${task.name}: ${task.error}`),
    needsUser: waiting.some(({ needsUser }) => needsUser),
    failedTasks: restarted.flatMap(({ failed }) => failed.map((task) => `${task.name}: ${task.error}`)),
    hasTasks: restarted.some(({ hasTasks }) => hasTasks),
    runningTasks: restarted.flatMap(({ running }) => running).sort(),
    monitorMs: monitorTimes.length > 0 ? Math.ceil(Math.max(...monitorTimes)) : undefined,
    node: restore?.node.hostname,
    undoCommand: state === 'done' ? undoCommandOf(view, operation) : undefined,
  };
}

interface TaskTrouble {
  name: string;
  error?: string;
  needsUser?: boolean;
}

/** Reports how a service's tasks are doing on the restored data. */
function comebackOf(
  view: ClusterView,
  { id, spec }: Readonly<Service>,
  earlierTasks: readonly string[] | undefined,
  silentNodes: readonly NodeReference[],
): {
  waiting: TaskTrouble[];
  failed: TaskTrouble[];
  running: string[];
  hasTasks: boolean;
  monitorMs: number;
} {
  const tasks = view.tasksOfService(id);
  const trouble = (task: Readonly<Task>): TaskTrouble => ({
    name: taskNameOf(spec.Name, task),
    error: task.status.state,
    ...obstacleOf(view, task),
  });
  const wanted = tasks.filter(isWanted);
  const failed = tasks
    .filter(
      (task) =>
        ['failed', 'rejected'].includes(task.status.state) && earlierTasks?.includes(task.id) === false,
    )
    .map(trouble);
  const waiting = wanted
    .filter(({ status }) => status.state !== 'running' && status.state !== 'complete')
    .map(trouble);
  const running: string[] = [];
  for (const task of wanted.filter(({ status }) => status.state === 'running')) {
    const silent = silentNodes.find((node) => node.id === task.nodeId);
    if (silent === undefined) running.push(task.id);
    else
      waiting.push({ name: taskNameOf(spec.Name, task), error: `node ${silent.hostname} does not answer` });
  }
  // If no task is wanted, nothing will restart the failed ones.
  const abandoned = wanted.length === 0 ? failed.map((each) => ({ ...each, needsUser: true })) : [];
  return {
    waiting: [...waiting, ...abandoned],
    failed,
    running,
    hasTasks: wanted.length > 0,
    monitorMs: updateRules(spec.UpdateConfig).monitorMs,
  };
}

function undoCommandOf(
  view: ClusterView,
  { restore, volumes }: Readonly<BackupOperation>,
): string | undefined {
  if (restore === undefined || restore.backups.some(({ volume, into }) => volume !== into)) return undefined;
  const { formerNode } = restore;
  if (formerNode !== undefined)
    return (
      resolveNode(view, formerNode) &&
      volumes.map((name) => `enxame volume use ${name} --on ${formerNode.hostname}`).join(' && ')
    );
  const replaced = volumes.filter((name) => recordOf(view, name)?.lastRestore?.replacedVolume);
  const moments = new Set(replaced.map((name) => recordOf(view, name)?.lastRestore?.moment));
  return moments.size === 1 ? `enxame volume restore ${replaced.join(' ')} --undo` : undefined;
}

export function presentPlan(
  view: ClusterView,
  { node, backups: planned }: RestorePlan,
  backups: VolumeBackupDto[],
  warnings: string[],
): RestorePlanDto {
  const services = new Set(
    planned.flatMap(({ into }) => servicesMounting(view, into)).map(({ spec }) => spec.Name),
  );
  const undoes = planned.flatMap(({ volume, fromVolume, at }) =>
    fromVolume ? { volume, fromVolume, restoredAt: at } : [],
  );
  const isLost = planned.every(({ into }) => isLostVolume(view, into));
  return { node: node.hostname, nodeId: node.id, backups, undoes, services: [...services], warnings, isLost };
}
