/** The volumes screen: where the services' data is stored, and the state of its backups and drills. */
import type { VolumeBackupState } from '#libs/api-client';
import { useStatus } from '../api/cluster.js';
import { useLive } from '../api/live.js';
import { FindingsSection } from '../components/findings.js';
import { Empty, Filter, Missing, NoMatch, Page, Time } from '../components/parts.js';
import { Table, TwoLines, type Column } from '../components/table.js';
import { bytes, counted, matches } from '../format.js';
import { href, parameter } from '../shell/router.js';
import { Standbys } from './standbys.js';
import { VolumeActions } from './volume-actions.js';

const operations = { backup: 'Backing up…', restore: 'Restoring…', drill: undefined };
const drillResults = { healthy: 'Healthy', restored: 'Files intact', failed: 'Failed' };

const faults: Record<string, string> = {
  'no-target': 'No backup target',
  replaced: 'The volume is newer than its good backup',
  collapsed: 'Much smaller than before',
  vanished: 'The target has lost backups',
  damaged: 'Damaged',
  unknown: 'Cannot read the target',
  future: 'Dated in the future',
};

function LastBackup({ lastBackup, restorable, failure, isLate, protection, running }: VolumeBackupState) {
  const last = lastBackup ?? restorable;
  const trouble =
    faults[protection ?? ''] ?? (failure ? `Failed attempt: ${failure.error}` : isLate ? 'Late' : undefined);
  return (
    <TwoLines
      note={
        trouble ??
        (running && operations[running]) ??
        (lastBackup ? bytes(lastBackup.sizeBytes) : restorable && 'Found at the target')
      }
      isBad={trouble !== undefined}
    >
      {last ? <Time at={last.at} /> : <span class="muted">Never</span>}
    </TwoLines>
  );
}

function LastDrill({ lastDrill, running }: VolumeBackupState) {
  if (lastDrill === undefined) return <span class="muted">{running === 'drill' ? 'Running…' : 'Never'}</span>;
  const { at, result, wasOnlyRead, detail } = lastDrill;
  return (
    <TwoLines
      note={(wasOnlyRead ? 'Verified, not restored' : drillResults[result]) + (detail ? `: ${detail}` : '')}
      isBad={result === 'failed'}
    >
      <Time at={at} />
    </TwoLines>
  );
}

const columns: Column<VolumeBackupState>[] = [
  {
    title: 'Volume',
    cell: ({ volume, node, isPinned }) => (
      <TwoLines note={isPinned ? `Home: ${node ?? 'none yet'}` : `Not pinned${node ? `, on ${node}` : ''}`}>
        <span class="name" title={volume}>
          {volume}
        </span>
      </TwoLines>
    ),
  },
  {
    title: 'Used by',
    class: 'minor',
    cell: ({ services: [first, ...others] }) =>
      first === undefined ? (
        '–'
      ) : (
        <TwoLines note={others.join(', ')}>
          <a href={href('services', first)}>{first}</a>
        </TwoLines>
      ),
  },
  {
    title: 'Schedule',
    width: 130,
    class: 'minor',
    cell: ({ schedule }) => (schedule ? <code>{schedule}</code> : <span class="muted">None</span>),
  },
  {
    title: 'Next backup',
    width: 120,
    class: 'wide muted',
    cell: ({ nextAt }) => (nextAt ? <Time at={nextAt} /> : '–'),
  },
  { title: 'Last backup', class: 'narrow', cell: (state) => <LastBackup {...state} /> },
  { title: 'Last drill', class: 'roomy', cell: (state) => <LastDrill {...state} /> },
];

export function VolumesScreen() {
  const live = useLive('listVolumeBackupStates', {});
  const { data: status } = useStatus();
  const volumes = live.data?.volumes;
  const [problems = [], suggestions = []] = [status?.problems, status?.suggestions].map((findings) =>
    findings?.filter(({ object }) => object.type === 'volume'),
  );
  const content = () => {
    if (volumes === undefined) return <Missing {...live} />;
    if (volumes.length === 0)
      return (
        <Empty
          icon="volume"
          title="No volume is pinned or backed up"
          commands={['docker service update --label-add enxame.backup=@daily SERVICE']}
        />
      );
    const rows = volumes.filter(({ volume, node, services }) =>
      matches(parameter('q'), volume, node, ...services),
    );
    const actions: Column<VolumeBackupState> = {
      title: 'Actions',
      width: 104,
      class: 'row-actions',
      cell: (state) => <VolumeActions state={state} hasTarget={live.data?.hasTarget === true} />,
    };
    return rows.length === 0 ? (
      <NoMatch />
    ) : (
      <Table label="Volumes" columns={[...columns, actions]} rows={rows} keyOf={({ volume }) => volume} />
    );
  };
  return (
    <Page
      title="Volumes"
      summary={
        volumes &&
        `${counted(volumes.length, 'pinned or backed-up volume')}${live.data?.hasTarget ? '' : ', no backup target'}`
      }
      actions={<Filter label="Filter volumes" />}
    >
      <FindingsSection title="Problems" findings={problems} tone="bad" />
      {content()}
      <Standbys />
      <FindingsSection title="Suggestions" findings={suggestions} tone="idle" />
    </Page>
  );
}
