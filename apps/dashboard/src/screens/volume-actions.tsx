/** Backing up and restoring a volume. The leader does the work, and a dialog follows it to its end. */
import type { Operations, VolumeBackupState } from '#libs/api-client';
import { useEffect, useState } from 'preact/hooks';
import { nowMs } from '../api/connection.js';
import { useLive } from '../api/live.js';
import { api } from '../api/session.js';
import { Action } from '../components/action.js';
import { ask, askWhenPlanned, TextField, type Question } from '../components/dialog.js';
import { Badge, Command, type State } from '../components/parts.js';
import { shownPlan, Warnings } from '../components/plan.js';
import { bytes, relativeTime } from '../format.js';
import { copiesOf } from './volume-copies.js';

type Operation = Operations['getVolumeOperation']['response'];
type Backup = Operations['listVolumeBackups']['response']['backups'][number];

const drillNotes = { healthy: 'passed its drill', restored: '', failed: 'failed its drill' };
const undoChoice = 'undo';
/** How long tasks must run after a restore. A program that cannot read the files often exits a moment after its start. */
const steadyMs = 5_000;

const described = ({ at, sizeBytes }: { at: string; sizeBytes: number }): string =>
  `${new Date(at).toLocaleString()} (${relativeTime(Date.parse(at), nowMs())}, ${bytes(sizeBytes)})`;

export function VolumeActions({ state, hasTarget }: { state: VolumeBackupState; hasTarget: boolean }) {
  const refusal =
    !hasTarget && 'The cluster has no backup target. An admin can set one with "enxame backup target set".';
  const shared = { needs: 'deployer', rowName: state.volume, refusal } as const;
  return (
    <>
      <Action
        needs="viewer"
        rowName={state.volume}
        label="Copies"
        icon="copy"
        run={() => ask(copiesOf(state.volume))}
      />
      <Action
        {...shared}
        label="Back up"
        icon="upload"
        run={() => askWhenPlanned(reviewBackup(state.volume))}
      />
      <Action {...shared} label="Restore" icon="undo" run={() => ask(chooseBackup(state))} />
    </>
  );
}

async function reviewBackup(name: string): Promise<Question> {
  return {
    title: `Back up ${name} now?`,
    ...shownPlan(await api.call('planVolumeBackup', { params: { name } })),
    confirm: 'Back up',
    run: () => api.call('backUpVolume', { params: { name } }).then((started) => progressOf(started)),
  };
}

/**
 * Returns the notes that tell a backup from the others. The list also has the backups of other clusters, and of data
 * that a restore has replaced.
 */
function notesOn({ at, kind, drill, line }: Backup, all: readonly Backup[], goodAt?: string): string[] {
  return [
    at === goodAt && 'the last good one',
    kind === 'command' && 'dump',
    drill && drillNotes[drill],
    all.some((other) => other.line !== line) && `line ${line}`,
  ].flatMap((note) => note || []);
}

/** Loads the volume's backups while the dialog is already open, because the backup target may be slow. */
function BackupChoice({
  volume,
  goodAt,
  canUndo,
}: {
  volume: string;
  goodAt: string | undefined;
  canUndo: boolean;
}) {
  const [list, setList] = useState<Operations['listVolumeBackups']['response'] | Error>();
  useEffect(
    () => void api.call('listVolumeBackups', { params: { name: volume } }).then(setList, setList),
    [volume],
  );
  const backups = list instanceof Error ? [] : (list?.backups ?? []);
  return (
    <>
      <label class="field">
        Backup
        <select name="value">
          <option value="">The latest</option>
          {list === undefined && <option disabled>Reading the others…</option>}
          {backups.toReversed().map((backup) => (
            <option key={backup.id} value={backup.id}>
              {[described(backup), ...notesOn(backup, backups, goodAt)].join(', ')}
            </option>
          ))}
          {canUndo && <option value={undoChoice}>The data from before the last restore</option>}
        </select>
      </label>
      <Warnings of={[list instanceof Error && list.message]} />
    </>
  );
}

function chooseBackup({
  volume,
  doubt,
  restorable,
  protection,
  hasReplacedData,
}: VolumeBackupState): Question {
  const goodAt = doubt !== undefined && protection !== 'vanished' ? restorable?.at : undefined;
  return {
    title: `Restore ${volume}`,
    text: 'You will see the plan before anything changes.',
    field: (
      <>
        <BackupChoice volume={volume} goodAt={goodAt} canUndo={hasReplacedData === true} />
        <TextField label="Into a new volume (optional)" name="as" placeholder={`${volume}_copy`} isOptional />
      </>
    ),
    confirm: 'Review',
    run: (id, valueOf) => {
      const as = valueOf('as').trim() || undefined;
      if (id !== undoChoice) return reviewRestore(volume, id, as);
      if (as) throw new Error('only a backup can go into a new volume. Leave that field empty');
      return reviewUndo(volume);
    },
  };
}

async function reviewRestore(volume: string, id: string, as: string | undefined): Promise<Question> {
  const { node, backups, services, warnings, isLost } = await api.call('planVolumeRestore', {
    body: { volumes: [volume], as, ...(id && { backupIds: [id] }) },
  });
  // Restore exactly the backups that the dialog shows, even if a newer one is made meanwhile. No node is specified,
  // because the volume may move before the restore starts.
  const body = {
    volumes: backups.map((each) => each.volume),
    as,
    backupIds: backups.map((each) => each.id),
  };
  return {
    title: as ? `Restore ${volume} as ${as}?` : `Replace the data in ${body.volumes.join(', ')}?`,
    text: as
      ? `The new volume is created on ${node}.`
      : isLost
        ? `The data is restored on ${node}.`
        : `The present data is kept on ${node}, under another name.`,
    field: (
      <>
        {backups.map((backup) => (
          <p key={backup.id}>
            <strong>{backup.volume}</strong> from {described(backup)}
          </p>
        ))}
        <Warnings
          of={[
            services.length > 0 &&
              `Once the files are verified, ${services.join(', ')} will restart on them.`,
            ...warnings,
          ]}
        />
      </>
    ),
    confirm: 'Restore',
    isDestructive: as === undefined,
    run: () => api.call('restoreVolumes', { body }).then((started) => progressOf(started, node, as)),
  };
}

async function reviewUndo(volume: string): Promise<Question> {
  const body = { volumes: [volume], undo: true };
  const { node, undoes = [], services, warnings } = await api.call('planVolumeRestore', { body });
  return {
    title: `Undo the last restore of ${volume}?`,
    text: `The present data is kept on ${node}, under another name.`,
    field: (
      <>
        {undoes.map((each) => (
          <p key={each.volume}>
            <strong>{each.volume}</strong> as it was before {new Date(each.restoredAt).toLocaleString()}
          </p>
        ))}
        <Warnings of={[services.length > 0 && `Then ${services.join(', ')} will restart.`, ...warnings]} />
      </>
    ),
    confirm: 'Undo the restore',
    isDestructive: true,
    async run() {
      // Check the plan again, because after another user's restore or undo, the same request would bring back other
      // data.
      const current = await api.call('planVolumeRestore', { body });
      if (JSON.stringify(current.undoes) !== JSON.stringify(undoes))
        throw new Error(`${volume} has just been restored again. Cancel, and look at the new plan`);
      return progressOf(await api.call('restoreVolumes', { body }), node);
    },
  };
}

function progressOf(started: Operation, node?: string, into?: string): Question {
  return {
    title: `${started.kind === 'restore' ? 'Restore' : 'Backup'} of ${started.volumes.join(', ')}${into ? ` into ${into}` : ''}`,
    text: 'Closing this dialog does not stop it.',
    field: <Progress started={started} node={node} />,
  };
}

/** True once the restore is done, and its tasks have run for a while without a new failure. */
function useIsSteady({
  state,
  waitingTasks,
  failedTasks = [],
  runningTasks = [],
  hasTasks,
  monitorMs = steadyMs,
}: Operation): boolean {
  const isUp = state === 'done' && waitingTasks.length === 0;
  const [hasLasted, setHasLasted] = useState(false);
  useEffect(() => {
    setHasLasted(false);
    const timer = isUp ? setTimeout(() => setHasLasted(true), monitorMs) : undefined;
    return () => clearTimeout(timer);
  }, [isUp, failedTasks.length, runningTasks.join(), monitorMs]);
  return isUp && (hasLasted || !hasTasks);
}

function stateOf(operation: Operation, is: { steady: boolean; doubted: boolean | undefined }): State {
  const { kind, state, waitingTasks, failedTasks = [], needsUser } = operation;
  if (state === 'failed') return { tone: 'bad', text: 'Failed' };
  if (state === 'waiting') return { tone: 'busy', text: 'Waiting for its turn' };
  if (state !== 'done') return { tone: 'busy', text: kind === 'restore' ? 'Restoring' : 'Backing up' };
  if (is.doubted === undefined) return { tone: 'busy', text: 'Checking the result' };
  if (kind !== 'restore')
    return is.doubted
      ? { tone: 'warn', text: 'Backed up, but data may be missing' }
      : { tone: 'good', text: 'Backed up' };
  if (is.steady)
    return is.doubted
      ? { tone: 'warn', text: 'Restored, but data may be missing' }
      : { tone: 'good', text: 'Restored' };
  return {
    tone: needsUser || failedTasks.length > 0 ? 'bad' : 'busy',
    text: waitingTasks.length > 0 ? 'Restored, but not running yet' : 'Checking that the tasks keep running',
  };
}

function Progress({ started, node }: { started: Operation; node?: string }) {
  const live = useLive('getVolumeOperation', { params: { id: started.id } }, { everySeconds: 1 });
  const operation = live.data ?? started;
  const { state, error, volumes, backups, replacedVolumes, waitingTasks, failedTasks = [] } = operation;
  const states = useLive('listVolumeBackupStates', state === 'done' && {}).data?.volumes;
  const doubts = (states ?? []).flatMap(({ volume, doubt }) => (volumes.includes(volume) && doubt) || []);
  const isSteady = useIsSteady(operation);
  return (
    <div class="progress" role="status">
      <Badge {...stateOf(operation, { steady: isSteady, doubted: states && doubts.length > 0 })} />
      {backups.map(({ volume, sizeBytes, addedBytes }) => (
        <p key={volume}>
          <strong>{volume}</strong>: {bytes(sizeBytes)}, {bytes(addedBytes)} added to the target
        </p>
      ))}
      <Warnings
        of={[
          error,
          live.error && `cannot read the progress: ${live.error.message}`,
          ...waitingTasks,
          !isSteady && failedTasks.at(-1),
          ...doubts,
          ...backups.map(({ volume, notice }) => notice && `volume ${volume}: ${notice}`),
          ...backups.map(
            ({ cleanupError }) => cleanupError && `old backups were not removed: ${cleanupError}`,
          ),
        ]}
      />
      {replacedVolumes.length > 0 && (
        <p>
          The previous data is kept. To return to it, press Restore again and choose the last entry.
          {isSteady && ` To remove it later, run on ${operation.node ?? node}:`}
        </p>
      )}
      {isSteady && replacedVolumes.map((name) => <Command key={name} text={`enxame volume rm ${name}`} />)}
    </div>
  );
}
