/** The progress of `enxame restore --from`, and its final summary. */
import { isJob, serviceLabels, stackLabel, type ClusterView, type VolumeBackup } from '#libs/model';
import { fixedVolumesOf, servicesMounting } from '#libs/orchestrator';
import type { StateSnapshot } from '#libs/restic';
import { columns, printable } from '../output.js';
import { ageOf } from './backup-target.js';
import type { OpenBackup } from './restore.js';
import type { VolumeProgress } from './volume-outcome.js';

/** Kept in the node's state directory until the restore is complete. */
export interface Recovery {
  snapshot: StateSnapshot;
  /** The options that cannot change once the state is written. */
  choice: string;
  /** A hash of the target's address and credentials, as the restored cluster has them. */
  access?: string;
  /** No volume backup after this time is used. */
  at?: string | undefined;
  /** The images that have been loaded. */
  images: string[];
  /** The number of services, without those that a rehearsal has left out. */
  services?: number;
  volumes: VolumeProgress[];
  notes: string[];
  /** Problems that running the command again does not solve. */
  obstacles: string[];
}

export function summaryOf(
  { head, state, cluster }: OpenBackup,
  recovery: Recovery,
  { notes: latestNotes, problems }: { notes: readonly string[]; problems: readonly string[] },
  isRehearsal: boolean,
): string {
  const counts = {
    service: recovery.services ?? state.services.size,
    secret: state.secrets.size,
    config: state.configs.size,
    certificate: state.table('certificates/certificate').size,
    image: recovery.images.length,
  };
  const contents = Object.entries(counts).map(([noun, count]) => `${count} ${noun}${count === 1 ? '' : 's'}`);
  const volumes = recovery.volumes.flatMap(({ name, restored }) => (restored ? { name, ...restored } : []));
  const notes = [
    ...volumes.flatMap(({ name, at }) => laterJobs(state, name, Date.parse(at))),
    ...latestNotes,
    ...recovery.notes,
    ...(counts.certificate > 0 && !isRehearsal
      ? ["If this machine has a new address, point your sites' DNS names to it."]
      : []),
    ...(cluster.unlockKey
      ? ['The unlock key is that of the backup. Save it before the next restart: docker swarm unlock-key']
      : []),
  ];
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : ['', title, ...lines.map((line) => `  ${printable(line)}`)];
  return [
    '',
    `Restored cluster ${cluster.id}:`,
    ...columns([
      [contents.join(', '), `from ${ageOf(head.atMs)}`],
      ...volumes.map(({ name, size, at }) => [`volume ${name} (${size})`, `from ${ageOf(at)}`]),
    ]),
    ...section('Notes:', notes),
    ...section('Problems:', problems),
  ].join('\n');
}

/** Returns the start of a command that runs in the task whose dump this is. `enxame exec` picks any replica. */
export function execCommandFor(
  view: ClusterView,
  volume: string,
  dump: Pick<VolumeBackup, 'service'>,
): string {
  const specs = servicesMounting(view, volume).map(({ spec }) => spec);
  const spec =
    specs.find(({ Name }) => Name === dump.service) ??
    specs.find((each) => serviceLabels.backup.command.isSetOn(each)) ??
    specs[0];
  if (spec === undefined || fixedVolumesOf(spec.TaskTemplate).has(volume))
    return `enxame exec ${spec?.Name ?? 'SERVICE'} --`;
  return `docker exec -i "$(docker ps -q -f volume=${volume} -f label=com.docker.swarm.service.name=${spec.Name})"`;
}

/**
 * Warns about jobs that completed after the volume's backup. The state may show a migration as done although the
 * restored database has never seen it.
 */
function laterJobs(view: ClusterView, volume: string, atMs: number): string[] {
  const stacks = servicesMounting(view, volume).map(({ spec }) => spec.Labels?.[stackLabel]);
  return [...view.services.all()]
    .filter(({ spec }) => isJob(spec) && stacks.includes(spec.Labels?.[stackLabel]))
    .filter(({ id }) =>
      view
        .tasksOfService(id)
        .some(({ run, status }) => run === undefined && status.state === 'complete' && status.atMs > atMs),
    )
    .map(
      ({ spec: { Name: name } }) =>
        `Job ${name} ran after the backup of volume ${volume}. If it is a migration, repeat it: docker service update --force ${name}`,
    );
}
