/** `enxame restore --from --drill`: reads everything that a restore would read, without storing it. */
import { describeError, formatBytes, settingsOf, writerOf, type ClusterView } from '#libs/model';
import { dumpVolumeOf, olderFilesWarning, servicesMounting } from '#libs/orchestrator';
import { imageFile, readAll, type StateSnapshot } from '#libs/restic';
import { printable } from '../output.js';
import { UserError } from '../user-error.js';
import { ageOf } from './backup-target.js';
import { drillState } from './drill.js';
import { planLoss } from './lost-machines.js';
import { openBackup } from './restore.js';
import { copyNotes, findVolumeBackup, readChosenState, type TargetBackups } from './target-backups.js';

export async function drillTarget(
  source: TargetBackups,
  snapshot: StateSnapshot,
  limitMs?: number,
): Promise<void> {
  const { address } = source.target;
  const bytes = await readChosenState(source, snapshot);
  const { title, contents } = await drillState(address, bytes);
  console.log([`The state can be restored: ${title}`, ...contents].join('\n'));
  const { state, cluster, head } = openBackup(bytes, address);
  for (const note of copyNotes(snapshot, cluster)) console.log(`Note: ${note}`);
  const [failures, untested]: [string[], string[]] = [[], []];

  for (const id of snapshot.images) {
    const image = source.images.find((each) => each.id === id);
    if (image === undefined) failures.push('An image has been deleted from the target.');
    else
      await readAll(source.repository, id, imageFile).then(
        () => console.log(`Image ${image.reference} is whole.`),
        (error: unknown) => failures.push(`Image ${image.reference}: ${describeError(error)}`),
      );
  }

  const loss = planLoss(state, { own: { id: head.nodeId, hostname: '', address: '' }, survivors: new Set() });
  for (const volume of loss.volumes)
    try {
      const choice = { writer: writerOf(cluster), limitMs };
      const {
        backup,
        warnings = [],
        loss,
        gap,
        failedDrill,
        hasDrillsOff,
        laterDumper,
      } = (await findVolumeBackup(source, state, volume, choice)) ?? {};
      if (backup === undefined) {
        if (isExpected(state, volume)) throw new Error('the target has no backup of it');
        untested.push(`Volume ${volume} has no backup.`);
        continue;
      }
      await readAll(source.volume(volume), backup.id);
      console.log(`Volume ${volume} is whole: ${formatBytes(backup.sizeBytes)}, from ${ageOf(backup.atMs)}.`);
      if (laterDumper !== undefined) warnings.push(olderFilesWarning(volume, laterDumper));
      if (backup.kind === 'command')
        untested.push(`The dump in volume ${volume} was not loaded into a database.`);
      for (const warning of warnings) console.log(`  Note: ${printable(warning)}`);
      failures.push(...[gap, loss].filter((text) => text !== undefined));
      if (failedDrill === undefined) continue;
      // As in the status, turning drills off dismisses a failure, except for the backup that failed.
      if (!hasDrillsOff) failures.push(`Volume ${volume}: ${failedDrill.text}`);
      else if (failedDrill.isOwn)
        failures.push(
          `Volume ${volume}: ${failedDrill.text}`,
          `The service that failed has no drills any more, so a new backup ends this: enxame volume backup ${volume}`,
        );
      else console.log(`  Note: ${printable(failedDrill.text)}`);
    } catch (error) {
      failures.push(`Volume ${volume}: ${describeError(error)}`);
    }

  const stored = source.images
    .filter(({ id }) => snapshot.images.includes(id))
    .map(({ reference }) => reference);
  const needed = new Set(
    Array.from(state.services.all(), ({ spec }) => spec.TaskTemplate.ContainerSpec?.Image),
  );
  for (const image of needed)
    if (image !== undefined && !stored.includes(image))
      untested.push(`Image ${printable(image)} is not in the backup, so a registry must have it.`);
  untested.push(
    'Host paths and anonymous volumes are in no backup.',
    'No service was started. To test that, use --rehearse on a spare machine.',
  );
  console.log(['', 'Not tested:', ...untested.map((line) => `  ${line}`)].join('\n'));
  if (failures.length > 0)
    throw new UserError(
      ['this backup cannot be restored completely:', ...failures.map((line) => `  ${printable(line)}`)].join(
        '\n',
      ),
    );
  console.log('\nThe backup is good.');
}

/**
 * Whether the volume should have a backup. The output of a backup command is stored under one of the service's volumes,
 * and covers all of them.
 */
function isExpected(view: ClusterView, volume: string): boolean {
  return servicesMounting(view, volume).some(({ spec }) => {
    const { schedule, command } = settingsOf(spec).backup;
    const writable = (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(({ Type, Source, ReadOnly }) =>
      Type === 'volume' && Source && !ReadOnly ? Source : [],
    );
    const holder = dumpVolumeOf(view, spec, writable);
    return schedule !== undefined && (command === undefined || holder === volume || holder?.includes('{{'));
  });
}
