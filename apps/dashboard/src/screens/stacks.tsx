/** The stacks, and each stack's deployments with what they changed. */
import type { Operations } from '#libs/api-client';
import { useServices } from '../api/cluster.js';
import { useLive } from '../api/live.js';
import { api } from '../api/session.js';
import { Action, LogsAction } from '../components/action.js';
import { ask, askWhenPlanned, notifyFailure } from '../components/dialog.js';
import { LastOutput, Problem } from '../components/findings.js';
import { Badge, Empty, Missing, Page, Time, type State } from '../components/parts.js';
import { Differences, shownPlan } from '../components/plan.js';
import { Table, TwoLines, type Column } from '../components/table.js';
import { bytes, counted, sentence } from '../format.js';
import { href } from '../shell/router.js';
import { askToPromote } from './service/rollout.js';
import { Previews } from './previews.js';

type Stack = Operations['listStacks']['response']['items'][number];
type Deployment = Operations['getDeployment']['response'];
type Step = Deployment['steps'][number];

const states: Record<Deployment['state'], State> = {
  running: { tone: 'busy', text: 'Running' },
  waiting: { tone: 'warn', text: 'Awaits promotion' },
  succeeded: { tone: 'good', text: 'Succeeded' },
  failed: { tone: 'bad', text: 'Failed' },
  cancelled: { tone: 'warn', text: 'Cancelled' },
  replaced: { tone: 'idle', text: 'Replaced' },
};

function stateOf({ state, trouble, notUp }: Pick<Deployment, 'state' | 'trouble' | 'notUp'>): State {
  if (trouble) return { tone: 'bad', text: 'Not up now' };
  return notUp?.length ? { tone: 'warn', text: 'Not all up' } : states[state];
}

const evidenceWords: Record<NonNullable<Step['evidence']>, string> = {
  checked: 'passed its check',
  visited: 'answered visitors',
  ran: 'only ran',
};

/** Only a few failures are explained, because each explanation asks the nodes for logs. */
const explainedStepsMax = 3;

const hasFailed = ({ kind, state }: Step): boolean =>
  kind === 'service' && (state === 'failed' || state === 'rolled-back');

const NoDeployments = () => (
  <Empty icon="service" title="No deployments yet" commands={['enxame deploy']}>
    Only this command and the deployments API keep a history of a whole stack.
  </Empty>
);

const columns: Column<Stack>[] = [
  {
    title: 'Stack',
    cell: ({ name, services, deployment }) => (
      <TwoLines note={deployment?.message ?? counted(services, 'service')}>
        <a class="name" href={href('stacks', name)}>
          {name}
        </a>
      </TwoLines>
    ),
  },
  {
    title: 'State',
    width: 170,
    cell: ({ deployment }) =>
      deployment ? <Badge {...stateOf(deployment)} /> : <span class="muted">–</span>,
  },
  { title: 'Author', class: 'minor', cell: ({ deployment }) => deployment?.author },
  {
    title: 'Started',
    width: 130,
    class: 'minor',
    cell: ({ deployment }) => deployment && <Time at={deployment.startedAt} />,
  },
];

export function StacksScreen() {
  const live = useLive('listStacks', {});
  const content = () => {
    if (live.data === undefined) return <Missing {...live} />;
    if (live.data.items.length === 0) return <NoDeployments />;
    return <Table label="Stacks" columns={columns} rows={live.data.items} keyOf={({ name }) => name} />;
  };
  return (
    <Page title="Deployments">
      {content()}
      <Previews />
    </Page>
  );
}

export function StackScreen({ name }: { name: string }) {
  const live = useLive('listDeployments', { params: { stack: name } });
  const latest = live.data?.items.at(-1);
  const isUnknown = useServices().data?.every(({ stack }) => stack !== name);
  const refusal = latest?.state === 'running' && 'A deployment is running. Wait for it, or cancel it.';
  const content = () => {
    if (live.data === undefined) return <Missing {...live} />;
    if (latest === undefined)
      return isUnknown ? (
        <Empty icon="service" title="There is no such stack" commands={['docker stack ls']} />
      ) : (
        <NoDeployments />
      );
    return (
      <ol class="history">
        {live.data.items.toReversed().map((each) => (
          <Entry key={each.number} deployment={each} latest={latest.number} refusal={refusal} />
        ))}
      </ol>
    );
  };
  return (
    <Page
      title={name}
      parents={[{ title: 'Deployments', to: href('stacks') }]}
      state={latest && stateOf(latest)}
      actions={
        latest && (
          <Action label="Undo" icon="undo" needs="operator" refusal={refusal} run={() => askToUndo(name)} />
        )
      }
    >
      {content()}
    </Page>
  );
}

function Entry(props: { deployment: Deployment; latest: number; refusal: string | false }) {
  const { deployment, latest, refusal } = props;
  const {
    stack,
    number,
    kind,
    state,
    startedAt,
    author,
    restores,
    commit,
    message,
    reason,
    notes,
    snapshot,
  } = deployment;
  const badge = stateOf(deployment);
  // Explain only the latest failure, because the cluster describes a service as it is now.
  const explained =
    number === latest || deployment.undoneBy === latest ? deployment.steps.filter(hasFailed) : [];
  return (
    <li class={`card padded ${badge.tone}`}>
      <div class="section-head">
        <h2>Deployment {number}</h2>
        <Badge {...badge} />
        <span class="muted">
          <Time at={startedAt} />
          {kind !== 'existing' && ` by ${author}`}
          {restores !== undefined && `, returns to deployment ${restores}`}
          {commit && `, commit ${commit.replace(/^(\w{8})\w+/, '$1')}`}
        </span>
        <div class="actions">
          {(state === 'running' || state === 'waiting') && (
            <Action label="Cancel" icon="stop" needs="deployer" run={() => askToCancel(deployment)} />
          )}
          {snapshot?.dataOf !== undefined && snapshot.changedBy === undefined && (
            <Action
              label="Undo with data"
              icon="undo"
              needs="deployer"
              refusal={refusal}
              run={() => askToUndo(stack, snapshot.dataOf, true)}
            />
          )}
          {state === 'succeeded' && number !== latest && (
            <Action
              label="Return to this"
              icon="undo"
              needs="operator"
              refusal={refusal}
              run={() => askToUndo(stack, number)}
            />
          )}
        </div>
      </div>
      {message && <p>{message}</p>}
      {reason && <p>{sentence(reason)}</p>}
      {deployment.trouble && <p>{sentence(`now ${deployment.trouble}`)}</p>}
      {deployment.notUp?.map((name) => (
        <p key={name}>
          <ServiceLink name={name} /> was not changed, and was failing before and after this deployment.
        </p>
      ))}
      {explained.slice(0, explainedStepsMax).map(({ name }) => (
        <Failure key={name} service={name} />
      ))}
      {kind === 'existing' ? (
        <p class="muted">The stack as it was found before the next deployment.</p>
      ) : (
        <Changes steps={deployment.steps} notes={notes} hasLinks />
      )}
      {snapshot?.copies.map(({ name, node, sizeBytes }) => (
        <p key={name} class="muted">
          Kept: {name} on {node}, {bytes(sizeBytes)}
        </p>
      ))}
    </li>
  );
}

const ServiceLink = ({ name }: { name: string }) => (
  <a href={href('services', name)}>
    <strong>{name}</strong>
  </a>
);

/** The failed task's last output and health check, as `enxame deploy` prints them. */
function Failure({ service }: { service: string }) {
  const why = useLive('explainService', { params: { id: service } }, { everySeconds: 5 }).data;
  // Leave out the rollout, because the step already shows its outcome.
  const causes = why?.causes.filter(({ kind }) => kind !== 'rollout') ?? [];
  if (causes.length === 0) return null;
  return (
    <ul class="card problems">
      {causes.map(({ message, details, logLines }, index) => (
        <Problem key={index} tone="bad" message={message} details={details}>
          <LastOutput lines={logLines} />
        </Problem>
      ))}
    </ul>
  );
}

function StepLine({ step, hasLinks }: { step: Step; hasLinks?: boolean }) {
  const { kind, name, action, state, text, evidence, rollout } = step;
  const remarks = [state === 'skipped' ? 'not started' : text, evidence && evidenceWords[evidence]];
  return (
    <>
      <p>
        {hasLinks && kind === 'service' ? <ServiceLink name={name} /> : <strong>{name}</strong>} {action}
        {kind !== 'service' && ` ${kind}`}
        <span class="muted">{remarks.map((remark) => remark && ` · ${remark}`)}</span>
      </p>
      {hasLinks && (hasFailed(step) || state === 'waiting') && (
        <div class="actions">
          <LogsAction to={href('services', name, 'logs')} />
          {state === 'waiting' && (
            <Action
              label="Promote"
              icon="check"
              needs="operator"
              run={() => askToPromote(name, rollout)}
              isPrimary
            />
          )}
        </div>
      )}
    </>
  );
}

function Changes({ steps, notes, hasLinks }: Pick<Deployment, 'steps' | 'notes'> & { hasLinks?: boolean }) {
  const shown = steps.filter(
    ({ action, state, changes }) =>
      action !== 'keep' || changes.length > 0 || !['queued', 'skipped', 'done'].includes(state),
  );
  return (
    <>
      {shown.length === 0 && <p class="muted">No service changes.</p>}
      {shown.map((step) => (
        <div key={`${step.kind} ${step.name}`}>
          <StepLine step={step} hasLinks={hasLinks} />
          {step.changes.length > 0 && <Differences differences={step.changes} />}
        </div>
      ))}
      {notes.map((note) => (
        <p key={note}>{note}</p>
      ))}
    </>
  );
}

function askToUndo(stack: string, to?: number, withData?: true): void {
  const params = { stack };
  api.call('planStackUndo', { params, query: { to, withData } }).then(
    ({ target, basedOn, stateId, steps, notes, stops }) =>
      ask({
        title: `Return ${stack} to deployment ${target.number}?`,
        text: withData
          ? `The data goes back too, and the replaced data is kept.${stops.length > 0 ? ` These services stop meanwhile: ${stops.join(', ')}.` : ''}`
          : 'No job runs again, and named volumes stay as they are.',
        field: <Changes steps={steps} notes={notes} />,
        confirm: 'Undo',
        isDestructive: true,
        run: () =>
          api
            .call('undoStack', { params, body: { to: target.number, basedOn, stateId, withData } })
            .then(() => `Returning ${stack} to deployment ${target.number}`),
      }),
    notifyFailure,
  );
}

function askToCancel({ stack, number }: Deployment): void {
  const params = { stack, number: String(number) };
  askWhenPlanned(
    api.call('planDeploymentCancel', { params }).then((plan) => ({
      title: `Cancel deployment ${number} of ${stack}?`,
      ...shownPlan(plan),
      confirm: 'Cancel deployment',
      isDestructive: true,
      run: () =>
        api
          .call('cancelDeployment', { params, body: {} })
          .then(() => `Cancelling deployment ${number} of ${stack}`),
    })),
  );
}
