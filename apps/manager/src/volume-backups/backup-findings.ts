/** What `enxame status`, the alerts and the metrics say about volume backups. Pure. */
import {
  formatSpan,
  isCommandRun,
  serviceLabels,
  settingsOf,
  type ClusterView,
  type Gauge,
} from '#libs/model';
import { isLostVolume, resolveNode, servicesMounting, usesAnonymousVolumes } from '#libs/orchestrator';
import { about, advice, problem, type Found, type Identified } from '#libs/status';
import { targetOf } from '../backup/target-table.js';
import { dataNodesOf, setWith } from './backup-sources.js';
import { backupStates, type BackupState } from './backup-states.js';

const setTarget = 'enxame backup target set --help';

/** The later lines are a container's output, which viewers must not see. */
const firstLine = (error = ''): string => error.split('\n')[0]!;

export function backupFindings(view: ClusterView, nowMs: number): Identified[] {
  return backupStates(view, nowMs).flatMap((state) => {
    const { volume: name, schedule } = state;
    const users = servicesMounting(view, name).filter(({ spec }) => !isCommandRun(spec));
    const service = schedule?.service ?? setWith(view, name).service ?? users[0]?.spec.Name;
    if (service === undefined || isLostVolume(view, name)) return [];
    return Array.from(findingsOf(view, state, service, nowMs), ([check, found]) =>
      about(check, { type: 'volume', name }, { ...found, service }),
    );
  });
}

function* findingsOf(
  view: ClusterView,
  { volume, record, schedule, dropped, isLate }: BackupState,
  service: string,
  nowMs: number,
): Iterable<[check: string, Found]> {
  const { lastBackup, failure, cleanupError, lastDrill } = record ?? {};
  const { schedule: label, command } = serviceLabels.backup;
  const hasTarget = targetOf(view) !== undefined;
  const backUp = `enxame volume backup ${volume}`;
  const lastGood = lastBackup
    ? `The last good backup is ${formatSpan(Math.max(0, nowMs - lastBackup.atMs))} old.`
    : 'This cluster has made no good backup of it.';
  const causeNode = dataNodesOf(view, volume).find(
    (node) => resolveNode(view, node)?.status.state === 'down',
  )?.hostname;
  if (schedule === undefined && dropped !== undefined)
    yield [
      'backup-stopped',
      {
        ...problem(
          `Volume ${volume} is no longer backed up, because service ${dropped.service} has lost the label ${label.name}.`,
          `docker service update --label-add '${label.name}=${dropped.expression.replaceAll("'", '')}' ${dropped.service}`,
        ),
        details: [
          lastGood,
          `For a stack, put the label under deploy.labels in the Compose file. If the volume needs no backup, set ${label.name}=off.`,
        ],
      },
    ];
  else if (schedule === undefined) {
    const spec = view.serviceByName(service)?.spec ?? {};
    const addLabel = `docker service update --label-add ${label.name}=@daily ${service}`;
    if (!label.isSetOn(spec))
      yield [
        'no-backup',
        advice(
          `Volume ${volume} has no scheduled backup, and its data is on one disk.`,
          ...(hasTarget ? [] : [setTarget]),
          addLabel,
        ),
      ];
    else if (command.isSetOn(spec) && settingsOf(spec).backup.schedule !== undefined)
      yield [
        'no-backup',
        advice(
          `The files in volume ${volume} have no scheduled backup, because service ${service} stores a command's output instead.`,
          backUp,
        ),
      ];
  } else if (!hasTarget)
    yield [
      'backup-failed',
      problem(`Volume ${volume} is not backed up, because the cluster has no backup target.`, setTarget),
    ];
  else if (failure !== undefined)
    yield [
      'backup-failed',
      {
        ...problem(
          `The backup of volume ${volume} failed: ${firstLine(failure.error)}`,
          `enxame volume backups ${volume}`,
          backUp,
        ),
        details: [lastGood],
        causeNode,
      },
    ];
  else if (isLate)
    yield [
      'backup-late',
      {
        ...problem(
          `The backup of volume ${volume} is late. ${lastGood}`,
          `enxame volume backups ${volume}`,
          backUp,
        ),
        causeNode,
      },
    ];
  else if (cleanupError !== undefined)
    yield [
      'backup-cleanup',
      advice(`Old backups of volume ${volume} could not be removed: ${cleanupError}`, backUp),
    ];
  const owner = schedule && view.serviceByName(service);
  // With a volume on the parent of the image's VOLUME, backups are empty and drills pass on a new database.
  if (owner !== undefined && !command.isSetOn(owner.spec) && usesAnonymousVolumes(view, owner.id))
    yield [
      'backup-partial',
      advice(
        `Backups of volume ${volume} leave out an anonymous volume of service ${service}, such as its image's VOLUME. Mount a named volume at that path if it holds data, or else a tmpfs.`,
        `enxame volume backups ${volume}`,
      ),
    ];
  const areDrillsOff = owner !== undefined && settingsOf(owner.spec).backup.drill === undefined;
  if (lastDrill?.result === 'failed')
    yield [
      'drill-failed',
      {
        ...(areDrillsOff ? advice : problem)(
          `The backup of volume ${volume} failed its drill ${formatSpan(Math.max(0, nowMs - lastDrill.atMs))} ago: ${firstLine(lastDrill.detail)}`,
          `enxame volume drill ${volume}`,
        ),
        details: areDrillsOff
          ? []
          : [
              `A drill has no network. If the health check needs one, set ${serviceLabels.backup.drill.name}=off.`,
            ],
      },
    ];
}

/** A volume without a good backup has the time 0, so that an alert on the age covers it. */
export function backupGauges(view: ClusterView, nowMs: number): Gauge[] {
  return backupStates(view, nowMs).flatMap(({ volume, record, schedule, isLate }) => {
    if (schedule === undefined && (record === undefined || servicesMounting(view, volume).length === 0))
      return [];
    const { lastBackup, failure, lastDrill } = record ?? {};
    const values = {
      enxame_volume_backup_timestamp_seconds: (lastBackup?.atMs ?? 0) / 1_000,
      enxame_volume_backup_failed: Number(failure !== undefined),
      enxame_volume_backup_late: Number(isLate),
      ...(lastBackup && {
        enxame_volume_backup_size_bytes: lastBackup.sizeBytes,
        enxame_volume_backup_added_bytes: lastBackup.addedBytes,
        enxame_volume_backup_pause_seconds: lastBackup.pauseMs / 1_000,
      }),
      ...(lastDrill && {
        enxame_volume_drill_timestamp_seconds: lastDrill.atMs / 1_000,
        enxame_volume_drill_failed: Number(lastDrill.result === 'failed'),
      }),
    };
    return Object.entries(values).map(([name, value]): Gauge => [name, { volume }, value]);
  });
}
