/** Scheduled jobs, and the runs of one. */
import { useProblems, type CronJob } from '../api/cluster.js';
import { useLive } from '../api/live.js';
import { api } from '../api/session.js';
import { Action, LogsAction } from '../components/action.js';
import { ask, askWhenPlanned, notify, notifyFailure } from '../components/dialog.js';
import {
  Badge,
  Empty,
  Filter,
  Missing,
  NoMatch,
  Page,
  Section,
  Time,
  type Tone,
} from '../components/parts.js';
import { shownPlan } from '../components/plan.js';
import { Table, TwoLines, type Column } from '../components/table.js';
import { counted, duration, matches, sentence } from '../format.js';
import { href, parameter } from '../shell/router.js';
import { runningJobState } from './service/state.js';

type Run = NonNullable<CronJob['lastRun']>;

const tones: Record<Run['state'], Tone> = {
  running: 'busy',
  succeeded: 'good',
  failed: 'bad',
  replaced: 'idle',
  skipped: 'idle',
};
const RunBadge = ({ run: { state } }: { run: Run }) => <Badge tone={tones[state]} text={sentence(state)} />;

function LastRun({ job }: { job: CronJob }) {
  const { service, lastRun } = job;
  const problems = useProblems()(service);
  if (lastRun === undefined) return <span class="muted">Never</span>;
  return lastRun.state === 'running' ? (
    <Badge {...runningJobState(problems, job)} />
  ) : (
    <RunBadge run={lastRun} />
  );
}

function noteOf({ error, skipped, lastRun }: CronJob): string | undefined {
  if (error !== undefined) return error;
  if (lastRun?.state === 'failed') return lastRun.reason;
  return skipped ? `${counted(skipped, 'run')} skipped` : undefined;
}

interface JobProps {
  job: CronJob;
  rowName?: string;
}

export function RunAction({ job: { service }, rowName }: JobProps) {
  const params = { service };
  const run = (): void =>
    askWhenPlanned(
      api.call('planCronRun', { params }).then((plan) => ({
        title: `Run ${service} now?`,
        ...shownPlan(plan),
        confirm: 'Run now',
        run: () => api.call('runCronJob', { params }).then(() => `Started a run of ${service}`),
      })),
    );
  return <Action needs="operator" rowName={rowName} label="Run now" icon="play" run={run} />;
}

export function ScheduleActions({ job: { service, pausedAt, running }, rowName }: JobProps) {
  const params = { service };
  const pause = (): void =>
    ask({
      title: `Pause the schedule of ${service}?`,
      text: 'No scheduled run starts until you resume it. A run in progress continues.',
      confirm: 'Pause',
      run: () => api.call('pauseCronJob', { params }).then(() => `Paused ${service}`),
    });
  const resume = (): void =>
    void api.call('resumeCronJob', { params }).then(() => notify(`Resumed ${service}`), notifyFailure);
  const cancel = (): void =>
    ask({
      title: `Cancel ${running === 1 ? 'the run' : `${running} runs`} of ${service}?`,
      text: 'The tasks are stopped half way and count as failed. What they have done so far is not undone. The schedule stays as it is.',
      confirm: 'Stop the run',
      isDestructive: true,
      run: () =>
        api
          .call('cancelCronRuns', { params })
          .then(({ items }) => `Cancelled ${counted(items.length, 'run')} of ${service}`),
    });
  const shared = { needs: 'operator', rowName } as const;
  return (
    <>
      {pausedAt ? (
        <Action {...shared} label="Resume" icon="clock" run={resume} />
      ) : (
        <Action {...shared} label="Pause" icon="pause" run={pause} />
      )}
      <Action
        {...shared}
        label="Cancel run"
        icon="stop"
        run={cancel}
        refusal={running === 0 && 'No run is in progress.'}
      />
    </>
  );
}

const columns: Column<CronJob>[] = [
  {
    title: 'Job',
    cell: (job) => (
      <TwoLines note={noteOf(job) ?? (job.pausedAt && 'Schedule paused')} isBad={noteOf(job) !== undefined}>
        <a class="name" href={href('services', job.service)}>
          {job.service}
        </a>
      </TwoLines>
    ),
  },
  {
    title: 'Schedule',
    width: 150,
    class: 'minor',
    cell: ({ schedule, timezone }) => (
      <TwoLines note={timezone}>
        <code>{schedule}</code>
      </TwoLines>
    ),
  },
  {
    title: 'Last run',
    width: 126,
    cell: (job) => <LastRun job={job} />,
  },
  {
    title: 'Started',
    width: 120,
    class: 'wide muted',
    cell: ({ lastRun }) => (lastRun ? <Time at={lastRun.startedAt ?? lastRun.scheduledAt} /> : '–'),
  },
  {
    title: 'Last success',
    width: 100,
    class: 'roomy',
    cell: ({ lastSuccessAt }) =>
      lastSuccessAt ? <Time at={lastSuccessAt} /> : <span class="muted">None</span>,
  },
  {
    title: 'Next run',
    width: 120,
    class: 'minor',
    cell: ({ nextAt, pausedAt }) => (nextAt ? <Time at={nextAt} /> : pausedAt ? 'Paused' : '–'),
  },
  {
    title: 'Run',
    width: 42,
    class: 'row-actions',
    cell: (job) => <RunAction job={job} rowName={job.service} />,
  },
  {
    title: 'Actions',
    width: 102,
    class: 'row-actions roomy',
    cell: (job) => (
      <>
        <ScheduleActions job={job} rowName={job.service} />
        <LogsAction to={href('services', job.service, 'logs')} rowName={job.service} />
      </>
    ),
  },
];

export function JobsScreen() {
  const live = useLive('listCronJobs', {});
  const items = live.data?.items;
  const rows = items?.filter(({ service, schedule }) => matches(parameter('q'), service, schedule)) ?? [];
  return (
    <Page
      title="Jobs"
      summary={items && counted(items.length, 'scheduled job')}
      actions={<Filter label="Filter jobs" />}
    >
      {items === undefined && <Missing {...live} />}
      {items?.length === 0 && (
        <Empty
          icon="clock"
          title="No scheduled jobs"
          commands={[
            "docker service create -d --name backup --mode replicated-job --label enxame.cron='0 3 * * *' IMAGE",
          ]}
        >
          To run a job on a schedule, add the enxame.cron label.
        </Empty>
      )}
      {items?.[0] &&
        (rows.length === 0 ? (
          <NoMatch />
        ) : (
          <Table label="Jobs" columns={columns} rows={rows} keyOf={({ serviceId }) => serviceId} />
        ))}
    </Page>
  );
}

const runColumns: Column<Run>[] = [
  {
    title: 'Run',
    cell: ({ number, trigger, reason, state }) => (
      <TwoLines note={reason} isBad={state === 'failed'}>
        <span class="name">Run {number}</span> {trigger === 'manual' && <span class="label">manual</span>}
      </TwoLines>
    ),
  },
  { title: 'State', width: 126, cell: (run) => <RunBadge run={run} /> },
  {
    title: 'Started',
    width: 120,
    class: 'minor muted',
    cell: ({ startedAt, scheduledAt }) => <Time at={startedAt ?? scheduledAt} />,
  },
  {
    title: 'Took',
    width: 100,
    class: 'minor figure',
    cell: ({ startedAt, finishedAt }) =>
      startedAt && finishedAt ? duration(Date.parse(finishedAt) - Date.parse(startedAt)) : '–',
  },
];

export function JobRuns({ job: { service, schedule, timezone, nextAt, pausedAt } }: { job: CronJob }) {
  const live = useLive('listCronRuns', { params: { service } });
  const rows = live.data?.items;
  return (
    <Section
      title="Runs"
      note={
        <>
          <code>{schedule}</code> in {timezone}
          {pausedAt && ', paused'}
          {nextAt && (
            <>
              , next <Time at={nextAt} />
            </>
          )}
        </>
      }
    >
      {rows === undefined ? (
        <Missing {...live} />
      ) : rows.length === 0 ? (
        <Empty icon="clock" title="It has not run yet" />
      ) : (
        <Table label="Runs" columns={runColumns} rows={rows} keyOf={({ number }) => String(number)} />
      )}
    </Section>
  );
}
