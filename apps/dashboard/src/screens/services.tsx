import type { ServiceSummary } from '#libs/api-client';
import { useMemo } from 'preact/hooks';
import { useCronJobs, useProblems, useRestarts, useServices, useStats } from '../api/cluster.js';
import { LogsAction } from '../components/action.js';
import { Badge, Empty, Filter, Missing, NoMatch, Page } from '../components/parts.js';
import { Heading, Table, TwoLines, type Column } from '../components/table.js';
import { bytes, counted, latency, matches, number, percent, shortImage } from '../format.js';
import { href, parameter } from '../shell/router.js';
import { RestartAction, ScaleAction } from './service/actions.js';
import { serviceState } from './service/state.js';

export function NoServices() {
  const commands = [
    'enxame deploy   # in a directory with a compose file',
    'docker service create --name web --publish 8080:80 nginx',
  ];
  return (
    <Empty icon="service" title="No services yet" commands={commands}>
      Deploy one, and it appears here at once.
    </Empty>
  );
}

/** Stacks in order of their names, then the services that belong to none. */
function byStack(services: readonly ServiceSummary[]): (ServiceSummary | Heading)[] {
  const stacks = new Map<string | undefined, ServiceSummary[]>();
  for (const service of services) {
    if (!stacks.has(service.stack)) stacks.set(service.stack, []);
    stacks.get(service.stack)!.push(service);
  }
  if (stacks.size === 1 && stacks.has(undefined)) return [...services];
  return [...stacks.keys()]
    .sort()
    .flatMap((stack) => [
      new Heading(stack ?? 'No stack', counted(stacks.get(stack)!.length, 'service')),
      ...stacks.get(stack)!,
    ]);
}

export function ServicesScreen() {
  const services = useServices();
  const stats = useStats('services');
  const jobs = useCronJobs();
  const problemsOf = useProblems();
  const restarts = useRestarts();
  const search = parameter('q');
  const rows = useMemo(
    () =>
      byStack(
        services.data?.filter(({ name, stack, image }) => matches(search, name, stack, shortImage(image))) ??
          [],
      ),
    [services.data, search],
  );
  const figure = (
    title: string,
    width: number,
    value: (id: string) => number | undefined,
    format: (value: number) => string,
    name = 'wide',
  ): Column<ServiceSummary> => ({
    title,
    width,
    class: `${name} figure`,
    cell: ({ id }) =>
      value(id) === undefined ? (
        <span class="muted">–</span>
      ) : (
        <span class={title === 'Errors' && value(id)! > 0 ? 'bad-text' : ''}>{format(value(id)!)}</span>
      ),
  });
  const trafficOf = (id: string) =>
    stats.get(id)?.traffic?.requestsPerSecond ? stats.get(id)?.traffic : undefined;
  const columns: Column<ServiceSummary>[] = [
    {
      title: 'Service',
      cell: ({ name, image }) => (
        <TwoLines
          note={shortImage(image)}
          warning={restarts.has(name) && counted(restarts.get(name)!.count, 'restart')}
        >
          <a class="name" href={href('services', name)}>
            {name}
          </a>
        </TwoLines>
      ),
    },
    {
      title: 'State',
      width: 126,
      cell: (service) => <Badge {...serviceState(service, problemsOf(service.name), jobs.get(service.id))} />,
    },
    {
      title: 'Replicas',
      width: 104,
      class: 'minor figure',
      cell: ({ id, mode, runningTasks, desiredTasks }) => (
        <>
          {number(mode.endsWith('job') || jobs.has(id) ? runningTasks : Math.min(runningTasks, desiredTasks))}
          {!mode.endsWith('job') && !jobs.has(id) && <span class="muted"> / {number(desiredTasks)}</span>}
        </>
      ),
    },
    figure('Req/s', 80, (id) => stats.get(id)?.traffic?.requestsPerSecond, number, 'minor'),
    figure(
      'Errors',
      66,
      (id) => trafficOf(id) && trafficOf(id)!.errorsPerSecond / trafficOf(id)!.requestsPerSecond,
      percent,
      '',
    ),
    figure('p95', 88, (id) => trafficOf(id)?.p95Ms, latency),
    figure('CPU', 80, (id) => stats.get(id)?.current?.cpus, percent),
    figure('Memory', 100, (id) => stats.get(id)?.current?.memoryBytes, bytes),
    {
      title: 'Actions',
      width: 112,
      class: 'row-actions roomy',
      cell: (service) => {
        const shared = { service, isScheduled: jobs.has(service.id), rowName: service.name };
        return (
          <>
            <ScaleAction {...shared} />
            <RestartAction {...shared} />
            <LogsAction to={href('services', service.name, 'logs')} rowName={service.name} />
          </>
        );
      },
    },
  ];
  const content = () => {
    if (services.data === undefined) return <Missing {...services} />;
    if (rows.length === 0) return services.data.length === 0 ? <NoServices /> : <NoMatch />;
    return <Table label="Services" columns={columns} rows={rows} keyOf={({ id }) => id} />;
  };
  return (
    <Page
      title="Services"
      summary={services.data && counted(services.data.length, 'service')}
      actions={<Filter label="Filter services" />}
    >
      {content()}
    </Page>
  );
}
