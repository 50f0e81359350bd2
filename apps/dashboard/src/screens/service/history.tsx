/** A service's revisions, newest first, each with what it changed. */
import type { HistoryEntry, ServiceSummary } from '#libs/api-client';
import { useLive } from '../../api/live.js';
import { api } from '../../api/session.js';
import { Action } from '../../components/action.js';
import { withCurrentPlan } from '../../components/current-plan.js';
import { askWhenPlanned } from '../../components/dialog.js';
import { Badge, Missing, Time, type State } from '../../components/parts.js';
import { Differences, shownPlan } from '../../components/plan.js';
import { sentence, shortImage, withWarnings } from '../../format.js';
import { isRestartCounter, isRestored } from './changes.js';
import { Steps } from './rollout.js';

const outcomes: Record<HistoryEntry['outcome'], State> = {
  'in-progress': { tone: 'busy', text: 'In progress' },
  succeeded: { tone: 'good', text: 'Succeeded' },
  failed: { tone: 'bad', text: 'Failed' },
  'rolled-back': { tone: 'warn', text: 'Rolled back' },
  superseded: { tone: 'idle', text: 'Superseded' },
  untried: { tone: 'idle', text: 'Untried' },
};

export function History({ service }: { service: ServiceSummary }) {
  const live = useLive('listServiceHistory', { params: { service: service.id } });
  if (live.data === undefined) return <Missing {...live} />;
  const { entries } = live.data;
  return (
    <ol class="history">
      {entries.toReversed().map((entry) => (
        <Revision key={entry.number} service={service} entry={entry} current={entries.at(-1)!} />
      ))}
    </ol>
  );
}

function Revision({
  service: { id, name },
  entry,
  current,
}: {
  service: ServiceSummary;
  entry: HistoryEntry;
  current: HistoryEntry;
}) {
  const { number, time, author, outcome, reason, restores, image, steps } = entry;
  const badge: State = isRestored(entry, current) ? { tone: 'good', text: 'Restored' } : outcomes[outcome];
  const differences = entry.differences.filter((each) => !isRestartCounter(each));
  const isRestart = restores === undefined && differences.length === 0 && entry.differences.length > 0;
  const rollBack = (): void =>
    askWhenPlanned(
      withCurrentPlan({
        read: () => api.call('planRolloutUndo', { params: { service: id }, query: { to: number } }),
        show: (plan) => ({
          title: `Roll ${name} back to revision ${number}?`,
          ...shownPlan(plan),
          confirm: 'Roll back',
          isDestructive: true,
        }),
        act: () =>
          api
            .call('undoRollout', { params: { service: id }, body: { to: number } })
            .then(({ warnings }) => withWarnings(`Rolling ${name} back to revision ${number}`, warnings)),
      }),
    );
  return (
    <li class={`card padded ${badge.tone}`}>
      <div class="section-head">
        <h2>Revision {number}</h2>
        <Badge {...badge} />
        <span class="muted">
          <Time at={time} />
          {author && ` by ${author}`}
          {restores !== undefined && `, restores revision ${restores}`}
        </span>
        <div class="actions">
          {entry === current ? (
            <span class="label">current</span>
          ) : (
            <Action label="Roll back to this" icon="undo" needs="operator" run={rollBack} />
          )}
        </div>
      </div>
      {reason && <p>{sentence(reason)}</p>}
      {differences.length === 0 ? (
        <p class="muted">{isRestart ? 'Restarted with the same settings' : shortImage(image)}</p>
      ) : (
        <Differences differences={differences} />
      )}
      <Steps steps={steps} />
    </li>
  );
}
