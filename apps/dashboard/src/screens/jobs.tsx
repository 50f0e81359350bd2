/** Scheduled jobs, and the runs of one. */
import type { CronJob } from '../api/cluster.js';
import { useLive } from '../api/live.js';
import { api } from '../api/session.js';
import { Action } from '../components/action.js';
import { ask } from '../components/dialog.js';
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
import { Table, TwoLines, type Column } from '../components/table.js';
import { counted, duration, matches, sentence } from '../format.js';
import { href, parameter } from '../shell/router.js';

type Run = NonNullable<CronJob['lastRun']>;

const tones: Record<Run['state'], Tone> = {
  running: 'busy',
  succeeded: 'good',
  failed: 'bad',
  replaced: 'idle',
  skipped: 'idle',
};
const RunBadge = ({ run: { state } }: { run: Run }) => <Badge tone={tones[state]} text={sentence(state)} />;

export function RunNowAction({ job: { service }, rowName }: { job: CronJob; rowName?: string }) {
  const run = (): void =>
    ask({
      title: `Run ${service} now?`,
      text: 'This run is in addition to the schedule, which stays as it is.',
      confirm: 'Run now',
      run: () => api.call('runCronJob', { params: { service } }).then(() => `Started a run of ${service}`),
    });
  return <Action label="Run now" icon="play" needs="operator" run={run} rowName={rowName} />;
}

const columns: Column<CronJob>[] = [
  {
    title: 'Job',
    cell: ({ service, error, lastRun }) => (
      <TwoLines note={error ?? (lastRun?.state === 'failed' ? lastRun.reason : undefined)} isBad>
        <a class="name" href={href('services', service)}>
          {service}
        </a>
      </TwoLines>
    ),
  },
  {
    title: 'Schedule',
    width: 200,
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
    cell: ({ lastRun }) => (lastRun ? <RunBadge run={lastRun} /> : <span class="muted">Never</span>),
  },
  {
    title: 'Started',
    width: 120,
    class: 'wide muted',
    cell: ({ lastRun }) => (lastRun ? <Time at={lastRun.startedAt ?? lastRun.scheduledAt} /> : '–'),
  },
  {
    title: 'Next run',
    width: 120,
    class: 'minor',
    cell: ({ nextAt, pausedAt }) => (nextAt ? <Time at={nextAt} /> : pausedAt ? 'Paused' : '–'),
  },
  {
    title: 'Actions',
    width: 84,
    class: 'row-actions',
    cell: (job) => (
      <>
        <RunNowAction job={job} rowName={job.service} />
        <Action
          label="Logs"
          rowName={job.service}
          icon="logs"
          needs="operator"
          run={href('services', job.service, 'logs')}
        />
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

export function JobRuns({ job: { service, schedule, timezone, nextAt } }: { job: CronJob }) {
  const live = useLive('listCronRuns', { params: { service } });
  const rows = live.data?.items;
  return (
    <Section
      title="Runs"
      note={
        <>
          <code>{schedule}</code> in {timezone}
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
