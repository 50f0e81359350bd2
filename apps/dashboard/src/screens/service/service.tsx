/** One service: its problems, rollout, charts and tasks. Logs, history, variables and the spec have their own tabs. */
import type { Cause, ServiceSummary } from '#libs/api-client';
import { useCronJobs, useProblems, useRestarts, useServices, type CronJob } from '../../api/cluster.js';
import { measured, useLive, useLivePath } from '../../api/live.js';
import type { Mark } from '../../components/chart.js';
import { RangeChoice, TrafficCharts, UsageCharts, useHistory } from '../../components/charts.js';
import { Findings, LastOutput, Problem } from '../../components/findings.js';
import { Command, Empty, Inspect, Missing, Page, Section, Tabs, Time } from '../../components/parts.js';
import { TaskList } from '../../components/tasks.js';
import { counted, number, sentence, shortImage } from '../../format.js';
import { LogView } from '../../logs/log-view.js';
import { href } from '../../shell/router.js';
import { JobRuns, RunAction, ScheduleActions } from '../jobs.js';
import { RouteLink } from '../routes.js';
import { ChangeImageAction, RestartAction, ScaleAction } from './actions.js';
import { Autoscaling } from './autoscaling.js';
import { History } from './history.js';
import { RolloutCard } from './rollout.js';
import { serviceState } from './state.js';
import { Variables } from './variables.js';

interface DockerService {
  Endpoint?: { Ports?: { PublishedPort?: number; TargetPort: number; Protocol: string }[] };
}

const parents = [{ title: 'Services', to: href('services') }];

export function ServiceScreen({ name, tab }: { name: string; tab: string }) {
  const services = useServices();
  const service = services.data?.find((each) => each.name === name || each.id === name);
  if (service !== undefined) return <Service service={service} tab={tab} />;
  return (
    <Page title={name} parents={parents}>
      {services.data && tab === 'logs' ? (
        <LogView of="services" id={name} isRemoved />
      ) : services.data ? (
        <Empty icon="service" title="There is no such service" commands={['docker service ls']}>
          If it was removed in the last 7 days, <a href={href('services', name, 'logs')}>its logs</a> are
          still there.
        </Empty>
      ) : (
        <Missing {...services} />
      )}
    </Page>
  );
}

function Service({ service, tab }: { service: ServiceSummary; tab: string }) {
  const { id, name, image, mode, stack, runningTasks, desiredTasks } = service;
  const job = useCronJobs().get(id);
  const problems = useProblems()(name);
  const restarts = useRestarts().get(name);
  const extraTasks = Math.max(0, runningTasks - desiredTasks);
  const inspected = useLivePath<DockerService>(`/services/${id}`);
  const routes = useLive('listRoutes', { query: { service: id } }).data?.items ?? [];
  const summary = (
    <>
      <span title={image}>{shortImage(image)}</span>
      <span>
        {job || mode.endsWith('job')
          ? `${counted(runningTasks, 'task')} running`
          : `${number(runningTasks - extraTasks)} of ${counted(desiredTasks, mode === 'global' ? 'node' : 'replica')}${extraTasks > 0 ? `, and ${counted(extraTasks, 'extra task')}` : ''}`}
      </span>
      {restarts && (
        <span class="bad-text">
          {counted(restarts.count, 'restart')} in 24 hours
          {restarts.outOfMemory > 0 && ` (${number(restarts.outOfMemory)} out of memory)`}, latest:{' '}
          <Time at={restarts.lastAt} />
        </span>
      )}
      {stack && (
        <span>
          stack <a href={href('stacks', stack)}>{stack}</a>
        </span>
      )}
      {inspected.data?.Endpoint?.Ports?.slice(0, 5).map(({ PublishedPort, TargetPort, Protocol }, index) => (
        <span key={index}>
          port {PublishedPort ?? 'any'} → {TargetPort}/{Protocol}
        </span>
      ))}
      {routes.slice(0, 3).map((route) => (
        <RouteLink key={route.name} route={route} />
      ))}
    </>
  );
  const actions = (
    <>
      {job ? (
        <>
          <RunAction job={job} />
          <ScheduleActions job={job} />
        </>
      ) : (
        <>
          <ScaleAction service={service} />
          <RestartAction service={service} />
        </>
      )}
      <ChangeImageAction service={service} />
    </>
  );
  const to = (part: string): string => (part === '' ? href('services', name) : href('services', name, part));
  return (
    <Page
      title={name}
      parents={parents}
      state={serviceState(service, problems, job)}
      summary={summary}
      actions={actions}
    >
      <Tabs
        current={to(tab)}
        tabs={['', 'logs', 'history', 'variables', 'inspect'].map((part) => ({
          title: sentence(part || 'status'),
          to: to(part),
        }))}
      />
      {tab === '' && <Status service={service} job={job} />}
      {tab === 'logs' && <LogView of="services" id={id} />}
      {tab === 'history' && <History service={service} />}
      {tab === 'variables' && <Variables service={service} />}
      {tab === 'inspect' && <Inspect live={inspected} />}
    </Page>
  );
}

function Status({ service, job }: { service: ServiceSummary; job: CronJob | undefined }) {
  const { id, isAutoscaled } = service;
  const stats = useHistory('services', id);
  const history = useLive('listServiceHistory', { params: { service: id } }).data?.entries ?? [];
  const scaling = useLive('listAutoscaling', isAutoscaled && { query: { service: id } }, {
    ...measured,
    onChange: true,
  }).data?.items[0];
  const marks: Mark[] = [
    ...history.map(
      ({ time, number, image }): Mark => ({
        time,
        kind: 'deployment',
        label: `#${number}`,
        text: `Revision ${number}: ${shortImage(image)}`,
      }),
    ),
    ...(scaling?.decisions ?? []).map(
      ({ time, from, to, reason }): Mark => ({
        time,
        kind: 'scaling',
        label: `×${to}`,
        text: `${from} → ${to} replicas: ${reason}`,
      }),
    ),
  ].sort((a, b) => a.time.localeCompare(b.time));
  const legend = (
    <>
      <span class="mark deployment">deployment</span>
      {scaling && <span class="mark scaling">scaling</span>}
    </>
  );
  return (
    <>
      <Causes service={service} />
      <RolloutCard service={service} history={history} />
      {job && <JobRuns job={job} />}
      {!job && (
        <Section
          title={stats?.traffic ? 'Traffic and usage' : 'Usage'}
          note={legend}
          actions={<RangeChoice />}
        >
          <div class="charts">
            {stats?.traffic && <TrafficCharts stats={stats} marks={marks} />}
            <UsageCharts stats={stats} marks={marks} />
          </div>
        </Section>
      )}
      {scaling && <Autoscaling scaling={scaling} />}
      <TaskList owner={{ service: id }} />
    </>
  );
}

/** These causes explain a wait or a decision, and are not failures. */
const harmless: readonly Cause['kind'][] = ['starting', 'dependency', 'placement', 'schedule'];

function Causes({ service: { id, name } }: { service: ServiceSummary }) {
  const why = useLive('explainService', { params: { id } }, { everySeconds: 5 }).data;
  const findings = useProblems()(name);
  // Leave out the rollout, which has its own card.
  const causes = why?.causes.filter(({ kind }) => kind !== 'rollout') ?? [];
  if (why === undefined || causes.length + findings.length === 0) return null;
  // The summary lags behind the header's count while tasks start, so it is shown only with a failure.
  const hasFailure = causes.some(({ kind }) => !harmless.includes(kind));
  return (
    <Section title="Why" note={hasFailure ? why.summary : undefined}>
      {causes.length === 0 ? (
        <Findings findings={findings} tone="bad" />
      ) : (
        <ul class="card problems">
          {causes.map(({ kind, message, details, logLines, suggestions }, index) => (
            <Problem
              key={index}
              tone={harmless.includes(kind) && !(kind === 'schedule' && findings.length > 0) ? 'busy' : 'bad'}
              message={message}
              details={details}
            >
              <LastOutput lines={logLines} />
              {suggestions.map(({ text, command }) => (
                <div key={text} class="fixes">
                  <p>{text}</p>
                  {command && <Command text={command} />}
                </div>
              ))}
            </Problem>
          ))}
        </ul>
      )}
    </Section>
  );
}
