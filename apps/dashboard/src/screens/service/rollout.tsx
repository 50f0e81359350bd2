/** A rollout as it happens: the old version against the new one. */
import type {
  HistoryEntry,
  Rollout,
  RolloutStep,
  ServiceSummary,
  TaskSummary,
  VersionFigures,
} from '#libs/api-client';
import { nowMs } from '../../api/connection.js';
import { useLive } from '../../api/live.js';
import { api } from '../../api/session.js';
import { Action } from '../../components/action.js';
import { askWhenPlanned } from '../../components/dialog.js';
import { Badge, Section, Time, type State } from '../../components/parts.js';
import { shownPlan } from '../../components/plan.js';
import { Honeycomb, useCurrentTasks } from '../../components/tasks.js';
import { latency, number, percent, sentence, shortImage, withWarnings } from '../../format.js';
import { runsOnce } from './state.js';

const states: Record<Rollout['state'], State> = {
  'in-progress': { tone: 'busy', text: 'In progress' },
  waiting: { tone: 'warn', text: 'Waiting for promotion' },
  completed: { tone: 'good', text: 'Completed' },
  'rolling-back': { tone: 'warn', text: 'Rolling back' },
  'rolled-back': { tone: 'warn', text: 'Rolled back' },
  paused: { tone: 'bad', text: 'Paused' },
};

const undecided: State = { tone: 'bad', text: 'Waiting for a verdict' };

const verdicts: Record<RolloutStep['verdict'], State> = {
  pass: { tone: 'good', text: 'Passed' },
  fail: { tone: 'bad', text: 'Failed' },
  'too-little-traffic': { tone: 'idle', text: 'Little traffic' },
};

/** After this time, a rollback appears only in the history. */
const rollbackShownMs = 3_600_000;

export function RolloutCard({
  service,
  history,
}: {
  service: ServiceSummary;
  history: readonly HistoryEntry[];
}) {
  const rollout = useLive('getRollout', { params: { service: service.id } }, { everySeconds: 1 }).data;
  // The first deployment has no old version to compare with.
  if (rollout === undefined || rollout.state === 'completed' || rollout.number === 1) return null;
  const { state, message, strategy, steps, startedAt, stepEndsAt, record } = rollout;
  // Show a check, as after scaling, only if it has failed. It keeps the version, so there is nothing to compare or
  // abort.
  const isCheck = record.kind === 'check';
  if (runsOnce(service) || (isCheck && state === 'in-progress')) return null;
  // Strip the last step's result, which is listed below. In the headline, its counts would seem to contradict the live
  // ones.
  const headline = message.replace(/ \(the step at .*\)$/s, '');
  const isOver = state === 'rolled-back';
  if (isOver && nowMs() - Date.parse(startedAt ?? '') > rollbackShownMs) return null;
  return (
    <Section
      title="Rollout"
      note={
        <>
          {strategy ?? 'rolling update'}
          {startedAt && (
            <>
              , started <Time at={startedAt} />
            </>
          )}
        </>
      }
      actions={!isOver && !isCheck && <RolloutActions service={service} rollout={rollout} />}
    >
      <div class="card padded rollout">
        <p>
          <Badge {...(rollout.undecided ? undecided : states[state])} /> {sentence(headline)}
          {stepEndsAt && (
            <span class="muted">
              {' '}
              · step ends <Time at={stepEndsAt} />
            </span>
          )}
        </p>
        {!isOver && !isCheck && <Versions service={service} rollout={rollout} history={history} />}
        <Steps steps={steps} />
      </div>
    </Section>
  );
}

/** The request names the rollout, so that one that begins while the dialog is open is left alone. */
export function askToPromote(name: string, rolloutId: string | undefined): void {
  const request = { params: { service: name }, query: { id: rolloutId } };
  askWhenPlanned(
    api.call('planRolloutPromotion', request).then((plan) => ({
      title: `Promote the new version of ${name}?`,
      ...shownPlan(plan),
      confirm: 'Promote',
      run: () => api.call('promoteRollout', request).then(() => `Promoted ${name}`),
    })),
  );
}

function RolloutActions({
  service: { id, name },
  rollout: { strategy, record },
}: {
  service: ServiceSummary;
  rollout: Rollout;
}) {
  const request = { params: { service: id }, query: { id: record.id } };
  const abort = (): void =>
    askWhenPlanned(
      api.call('planRolloutAbort', request).then((plan) => ({
        title: `Abort the rollout of ${name}?`,
        ...shownPlan(plan),
        confirm: 'Abort rollout',
        isDestructive: true,
        run: () =>
          api
            .call('abortRollout', request)
            .then(({ warnings }) => withWarnings(`Rolling back ${name}`, warnings)),
      })),
    );
  const isBack = record.kind === 'rollback' && 'This is already a rollback. Choose a revision under History.';
  return (
    <>
      <Action label="Abort" icon="stop" needs="operator" run={abort} refusal={isBack} />
      <Action
        label="Promote"
        icon="check"
        needs="operator"
        run={() => askToPromote(name, record.id)}
        isPrimary
        refusal={isBack || (!strategy && 'Only canary and blue-green rollouts can be promoted.')}
      />
    </>
  );
}

function Versions({
  service,
  rollout,
  history,
}: {
  service: ServiceSummary;
  rollout: Rollout;
  history: readonly HistoryEntry[];
}) {
  const { items } = useCurrentTasks({ service: service.id }, 100);
  const { updatedTasks, oldTasks, currentStep = rollout.steps.at(-1) } = rollout;
  const old = items.filter(({ outdated }) => outdated);
  // If no task runs yet, compute the share from the tasks that are starting.
  const [updated, all] =
    updatedTasks + oldTasks > 0
      ? [updatedTasks, updatedTasks + oldTasks]
      : [items.length - old.length, items.length];
  const share = rollout.percent ?? (all === 0 ? 100 : Math.round((100 * updated) / all));
  const unit = rollout.percent === undefined ? 'of the tasks' : 'of the traffic';
  return (
    <>
      <div class="split" aria-hidden="true">
        <div style={{ flexGrow: 100 - share }} />
        <div style={{ flexGrow: share }} />
      </div>
      <div class="versions">
        <Version
          title="Old"
          image={old[0]?.image ?? history.at(-2)?.image}
          share={`${100 - share}%`}
          unit={unit}
          running={oldTasks}
          tasks={old}
          figures={currentStep?.old}
        />
        <Version
          title="New"
          image={service.image}
          share={`${share}%`}
          unit={unit}
          running={updatedTasks}
          tasks={items.filter(({ outdated }) => !outdated)}
          figures={currentStep?.new}
        />
      </div>
    </>
  );
}

interface VersionProps {
  title: string;
  image: string | undefined;
  share: string;
  unit: string;
  running: number;
  tasks: readonly TaskSummary[];
  figures: VersionFigures | undefined;
}

function Version({ title, image, share, unit, running, tasks, figures }: VersionProps) {
  const { requests = 0, errors = 0, p95Ms } = figures ?? {};
  return (
    <div>
      <h3>
        {title} <span class="muted">{shortImage(image)}</span>
      </h3>
      <div class="figures">
        <p>
          <strong>{share}</strong>
          {unit}
        </p>
        <p>
          <strong>{number(running)}</strong>running
        </p>
        {figures && (
          <p>
            <strong>{number(requests)}</strong>requests
          </p>
        )}
        {figures && (
          <p>
            <strong class={errors > 0 ? 'bad-text' : ''}>
              {requests === 0 ? '–' : percent(errors / requests)}
            </strong>
            errors
          </p>
        )}
        {figures && (
          <p>
            <strong>{p95Ms === undefined ? '–' : latency(p95Ms)}</strong>p95
          </p>
        )}
      </div>
      <Honeycomb tasks={tasks} />
    </div>
  );
}

export function Steps({ steps }: { steps: readonly RolloutStep[] }) {
  if (steps.length === 0) return null;
  return (
    <ol class="steps">
      {steps.map(({ percent: share, verdict, reason }, index) => (
        <li key={index}>
          <strong>{share}%</strong>
          <span>{sentence(reason)}</span>
          <Badge {...verdicts[verdict]} />
        </li>
      ))}
    </ol>
  );
}
