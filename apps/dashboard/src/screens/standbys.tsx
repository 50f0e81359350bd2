/** The standby copies on the volumes screen, and their promotion. */
import type { Operations } from '#libs/api-client';
import { formatSpan } from '#libs/model';
import { useEffect, useRef, useState } from 'preact/hooks';
import { isWatching, useLive } from '../api/live.js';
import { api } from '../api/session.js';
import { Action } from '../components/action.js';
import { askWhenPlanned, TextField, type Question } from '../components/dialog.js';
import { Badge, Section, Time, type State } from '../components/parts.js';
import { Warnings } from '../components/plan.js';
import { Table, TwoLines, type Column } from '../components/table.js';

type Standby = Operations['listVolumeStandbys']['response']['standbys'][number];
type Promotion = Operations['getVolumePromotion']['response'];

const conditions = {
  ready: { tone: 'good', text: 'Ready' },
  copying: { tone: 'busy', text: 'First copy' },
  late: { tone: 'bad', text: 'Late' },
  failing: { tone: 'bad', text: 'Failing' },
  'no-node': { tone: 'bad', text: 'Needs a node' },
  needed: { tone: 'bad', text: 'Can take over' },
} satisfies Record<Standby['condition'], State>;

const columns: Column<Standby>[] = [
  {
    title: 'Volumes',
    cell: ({ volumes, home }) => (
      <TwoLines note={home && `Home: ${home}`}>
        <span class="name" title={volumes.join(', ')}>
          {volumes.join(', ')}
        </span>
      </TwoLines>
    ),
  },
  {
    title: 'Copy',
    class: 'narrow',
    cell: ({ node, copiedAt }) => (
      <TwoLines note={node && `On ${node}`}>
        {copiedAt ? <Time at={copiedAt} /> : <span class="muted">None yet</span>}
      </TwoLines>
    ),
  },
  {
    title: 'State',
    cell: ({ condition, reason, isAutomatic, isStranded }) => (
      <TwoLines note={reason ?? (isAutomatic ? 'Takes over by itself' : undefined)}>
        <Badge {...conditions[isStranded ? 'failing' : condition]} />
      </TwoLines>
    ),
  },
  {
    title: 'Actions',
    width: 48,
    class: 'row-actions',
    cell: ({ volumes: [name = ''], copiedAt }) => (
      <Action
        needs="admin"
        label="Promote"
        icon="arrow"
        rowName={name}
        refusal={copiedAt === undefined && 'The standby has no complete copy yet.'}
        run={() => askWhenPlanned(reviewPromotion(name))}
      />
    ),
  },
];

export function Standbys() {
  const standbys = useLive('listVolumeStandbys', {}).data?.standbys ?? [];
  if (standbys.length === 0) return null;
  return (
    <Section title="Standbys">
      <Table label="Standbys" columns={columns} rows={standbys} keyOf={({ volumes }) => volumes.join()} />
    </Section>
  );
}

async function reviewPromotion(name: string): Promise<Question> {
  const params = { name };
  const { volumes, services, from, to, ageSeconds, lossReason, needsOldNodeOff, warnings } = await api.call(
    'planVolumePromotion',
    { params },
  );
  const copy = `The copy on ${to} is ${formatSpan(ageSeconds * 1_000)} old.`;
  return {
    title: `Make ${to} the home of ${volumes.join(', ')}?`,
    text:
      lossReason === undefined
        ? `${copy} The last changes are sent first, so nothing is lost.`
        : `${copy} Everything that was written since then is lost, because ${lossReason}.`,
    field: (
      <>
        <Warnings
          of={[services.length > 0 && `Then ${services.join(', ')} will restart on ${to}.`, ...warnings]}
        />
        {needsOldNodeOff && (
          <TextField
            label={`If ${from} is only cut off, it still accepts writes. Type its name to confirm that it is switched off`}
            name="value"
          />
        )}
      </>
    ),
    confirm: 'Promote',
    isDestructive: lossReason !== undefined,
    async run(typed) {
      if (needsOldNodeOff && typed.trim() !== from)
        throw new Error(`type ${from} to confirm that this node is switched off`);
      const present = await api.call('planVolumePromotion', { params });
      if (present.from !== from || present.to !== to)
        throw new Error(
          `the home is now ${present.from}, and the standby ${present.to}. Nothing was changed`,
        );
      if (lossReason === undefined && present.lossReason !== undefined)
        throw new Error(
          `writes would now be lost, because ${present.lossReason}. Nothing was changed. Close this dialog, and choose Promote again`,
        );
      const body = { acceptsLoss: lossReason !== undefined, isOldNodeOff: needsOldNodeOff === true };
      const started = await api.call('promoteVolume', { params, body });
      return {
        title: `Promotion of ${volumes.join(', ')}`,
        text: 'Closing this dialog does not stop it.',
        field: <Progress name={name} started={started} />,
      };
    },
  };
}

function stateOf(promotion: Promotion, isSteady: boolean): State {
  const { state, waitsFor, waitingTasks, runningTasks, failedTasks, lateWriter, isChecking } = promotion;
  if (state === 'failed') return { tone: 'bad', text: 'Failed' };
  if (state === 'running')
    return { tone: 'busy', text: waitsFor ? `Waiting for a ${waitsFor}` : 'Promoting' };
  if (lateWriter) return { tone: 'bad', text: 'Promoted, but writes may be missing' };
  if (failedTasks?.length) return { tone: 'bad', text: 'Promoted, but a task has failed' };
  if (waitingTasks.length === 0)
    return isSteady && !isChecking
      ? { tone: 'good', text: runningTasks?.length === 0 ? 'Promoted, with no task to try' : 'Promoted' }
      : { tone: 'busy', text: 'Watching the tasks' };
  return {
    tone: waitingTasks.some(({ needsUser }) => needsUser) ? 'bad' : 'busy',
    text: 'Promoted, but not running yet',
  };
}

/** How long the manager takes to say that the new home no longer answers. */
const lossNoticeMs = 4_000;

/** True once the same tasks have run on the new home for their monitor time. */
function useIsSteady({ state, runningTasks = [], monitorMs = 0 }: Promotion, isCurrent: boolean): boolean {
  const key = [isCurrent, state, ...runningTasks].join();
  const [steadyKey, setSteadyKey] = useState<string>();
  useEffect(() => {
    const timer = setTimeout(() => setSteadyKey(key), monitorMs + lossNoticeMs);
    return () => {
      clearTimeout(timer);
      setSteadyKey(undefined);
    };
  }, [key, monitorMs]);
  return isCurrent && steadyKey === key;
}

function Progress({ name, started }: { name: string; started: Promotion }) {
  const live = useLive('getVolumePromotion', { params: { name } }, { everySeconds: 1 });
  // The API shows a volume's latest promotion, which may be a later one that reverses this one, so keep this one's last
  // state. Ignore the response that an earlier dialog has left in the cache.
  const cached = useRef(live.data).current;
  const latest = live.data && live.data !== cached ? live.data : started;
  const hasMovedOn = latest.to !== started.to;
  const own = useRef(started);
  if (!hasMovedOn) own.current = latest;
  const promotion = own.current;
  const isSteady = useIsSteady(promotion, isWatching() && !live.error);
  const { state, error, from, lostSeconds, divergedVolumes, waitingTasks } = promotion;
  return (
    <div class="progress" role="status">
      {hasMovedOn ? (
        <Badge tone="bad" text={`Did not stay on ${started.to}`} />
      ) : (
        <Badge {...stateOf(promotion, isSteady)} />
      )}
      {lostSeconds !== undefined && <p>At most {lostSeconds} seconds of writes were lost.</p>}
      {divergedVolumes.length > 0 && (
        <p>
          {from} will keep its data as {divergedVolumes.join(', ')}.
        </p>
      )}
      <Warnings
        of={[
          error,
          hasMovedOn &&
            `the volumes ${latest.state === 'done' ? 'have moved' : 'are to move'} on to ${latest.to}`,
          (hasMovedOn && latest.refusal) || promotion.failedTasks?.[0],
          promotion.lateWriter &&
            `on ${from}, ${promotion.lateWriter}. Whatever that writes stays in the old copy`,
          live.error && `cannot read the progress: ${live.error.message}`,
          ...waitingTasks.map(
            (task) => !hasMovedOn && state === 'done' && task.needsUser === true && task.error,
          ),
        ]}
      />
    </div>
  );
}
