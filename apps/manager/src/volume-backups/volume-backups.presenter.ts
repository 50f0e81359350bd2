import {
  isJob,
  isWanted,
  lineOf,
  taskNameOf,
  type BackupResult,
  type ClusterView,
  type DrillResult,
  type VolumeBackup,
} from '#libs/model';
import { homeOf, isScheduled, servicesMounting } from '#libs/orchestrator';
import { inScope, seesOutput, type Access } from '../api/routing/index.js';
import { obstacleOf } from '../volumes/volumes.presenter.js';
import { dataNodesOf } from './backup-sources.js';
import type { BackupState } from './backup-states.js';
import { activeOperationsOn, type BackupOperation } from './tables.js';
import type {
  BackupSummaryDto,
  DrillDto,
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

function presentDrill(access: Access, { result, detail }: DrillResult, atMs: number): DrillDto {
  return { at: instant(atMs), result, detail: detail && shownError(access, detail) };
}

export function presentBackup(volume: string, backup: VolumeBackup): VolumeBackupDto {
  return {
    id: backup.id,
    volume,
    ...presentSummary(backup),
    image: backup.image?.reference,
    line: lineOf(backup),
    host: backup.writer?.host,
  };
}

export function presentState(
  view: ClusterView,
  access: Access,
  { volume, record, schedule, isLate }: BackupState,
): VolumeBackupStateDto {
  const { lastBackup, failure, lastDrill } = record ?? {};
  return {
    volume,
    services: servicesMounting(view, volume).flatMap(({ spec }) => (inScope(access, spec) ? spec.Name : [])),
    node: dataNodesOf(view, volume)[0]?.hostname,
    isPinned: homeOf(view, volume) !== undefined,
    schedule: schedule?.expression,
    nextAt: schedule && Number.isFinite(schedule.nextAtMs) ? instant(schedule.nextAtMs) : undefined,
    isLate,
    running: activeOperationsOn(view, [volume])[0]?.kind,
    lastBackup: lastBackup && presentSummary(lastBackup),
    failure: failure && { at: instant(failure.atMs), error: shownError(access, failure.error) },
    lastDrill: lastDrill && presentDrill(access, lastDrill, lastDrill.atMs),
  };
}

export function presentOperation(
  view: ClusterView,
  access: Access,
  operation: Readonly<BackupOperation>,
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
  const restarted = new Set(
    state === 'done' ? restore?.backups.flatMap(({ into }) => servicesMounting(view, into)) : [],
  );
  const waiting = [...restarted]
    .filter((service) => inScope(access, service.spec) && !isJob(service.spec) && !isScheduled(view, service))
    .flatMap((service) =>
      view
        .tasksOfService(service.id)
        .filter(
          (task) => isWanted(task) && task.status.state !== 'running' && task.status.state !== 'complete',
        )
        .map((task) => ({
          name: taskNameOf(service.spec.Name, task),
          error: task.status.state,
          ...obstacleOf(view, task),
        })),
    );
  return {
    id,
    kind,
    volumes,
    state,
    error: error && shownError(access, error),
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
  };
}
