import { useProblems, useStats, type Route } from '../api/cluster.js';
import { nowMs } from '../api/connection.js';
import { useLive } from '../api/live.js';
import { Problem } from '../components/findings.js';
import {
  Badge,
  Empty,
  Filter,
  Missing,
  NoMatch,
  Page,
  Section,
  Time,
  type State,
} from '../components/parts.js';
import { Table, TwoLines, type Column } from '../components/table.js';
import { counted, matches, number, percent, sentence } from '../format.js';
import { href, parameter } from '../shell/router.js';

const states: Record<Route['state'], State> = {
  active: { tone: 'good', text: 'Active' },
  'no-tasks': { tone: 'warn', text: 'No tasks' },
  closed: { tone: 'bad', text: 'Closed' },
  refused: { tone: 'bad', text: 'Refused' },
};

const expiryWarningMs = 7 * 86_400_000;
const problemsMax = 20;

/** The URL comes from service labels, so only http and https URLs become links. */
export function RouteLink({
  route: {
    urls: [url],
    hosts,
    rule,
  },
}: {
  route: Route;
}) {
  const text = url?.replace(/^https?:\/\/|\/$/g, '') ?? hosts[0] ?? rule;
  return url && /^https?:\/\/[^*]+$/.test(url) ? (
    <a class="name" href={url} target="_blank" rel="noreferrer">
      {text}
    </a>
  ) : (
    <span class="name">{text}</span>
  );
}

/** Leaves out a rule that is only a host name, because it would repeat the link above it. */
const ruleOf = ({ rule, hosts }: Route): string | undefined => (rule === hosts[0] ? undefined : rule);

function Certificate({ route }: { route: Route }) {
  // Show the certificate that most needs attention: one with an error, or else the one that expires first.
  const [first] = route.certificates.toSorted(
    (a, b) => Number(!a.error) - Number(!b.error) || (a.expiresAt ?? '').localeCompare(b.expiresAt ?? ''),
  );
  if (first === undefined) return <span class="muted">None</span>;
  const { expiresAt, error, issuer } = first;
  const isSoon = expiresAt !== undefined && Date.parse(expiresAt) - nowMs() < expiryWarningMs;
  return (
    <TwoLines note={error ?? issuer} isBad={error !== undefined}>
      {expiresAt ? (
        <span class={isSoon ? 'bad-text' : ''}>
          Expires <Time at={expiresAt} />
        </span>
      ) : (
        'Not issued yet'
      )}
    </TwoLines>
  );
}

export function RoutesScreen() {
  const live = useLive('listRoutes', {});
  const stats = useStats('services');
  const problemsOf = useProblems();
  const { items, problems = [] } = live.data ?? {};
  const rows =
    items?.filter(({ rule, hosts, service }) => matches(parameter('q'), rule, service, ...hosts)) ?? [];
  const ratesOf = ({ serviceId, name }: Route) =>
    stats.get(serviceId)?.traffic?.routes.find((each) => each.name === name);
  const stateOf = (route: Route): State =>
    route.state === 'active' &&
    ratesOf(route)?.errorsPerSecond &&
    problemsOf(route.service).some(({ check }) => check === 'requests')
      ? { tone: 'bad', text: 'Failing' }
      : states[route.state];
  const columns: Column<Route>[] = [
    {
      title: 'Route',
      cell: (route) => (
        <TwoLines
          note={route.errors[0] ?? route.warnings[0] ?? ruleOf(route)}
          isBad={route.errors.length > 0}
        >
          <RouteLink route={route} />
        </TwoLines>
      ),
    },
    { title: 'State', width: 116, cell: (route) => <Badge {...stateOf(route)} /> },
    {
      title: 'Service',
      width: 190,
      class: 'minor',
      cell: ({ service, tasks }) => (
        <TwoLines note={counted(tasks, 'task')}>
          <a href={href('services', service)}>{service}</a>
        </TwoLines>
      ),
    },
    { title: 'Certificate', width: 190, class: 'minor', cell: (route) => <Certificate route={route} /> },
    {
      title: 'Req/s',
      width: 80,
      class: 'wide figure',
      cell: (route) => (ratesOf(route) ? number(ratesOf(route)!.requestsPerSecond) : '–'),
    },
    {
      title: 'Errors',
      width: 72,
      class: 'figure',
      cell(route) {
        const { requestsPerSecond = 0, errorsPerSecond = 0 } = ratesOf(route) ?? {};
        return requestsPerSecond === 0 ? (
          '–'
        ) : (
          <span class={errorsPerSecond > 0 ? 'bad-text' : ''}>
            {percent(errorsPerSecond / requestsPerSecond)}
          </span>
        );
      },
    },
  ];
  const errors = [
    ...problems.map(({ message, nodes }) => ({
      message: `${message} (on ${nodes.join(', ')})`,
      service: undefined,
    })),
    ...(items ?? []).flatMap(({ service, errors, certificates }) =>
      [
        ...errors,
        ...certificates.flatMap(({ name, error }) =>
          error ? `Cannot get a new certificate for ${name}: ${error}` : [],
        ),
      ].map((message) => ({ message, service })),
    ),
  ];
  return (
    <Page
      title="Routes"
      summary={items && counted(items.length, 'route')}
      actions={<Filter label="Filter routes" />}
    >
      {errors.length > 0 && (
        <Section title="Problems">
          <ul class="card problems">
            {errors.slice(0, problemsMax).map(({ message, service }, index) => (
              <Problem
                key={index}
                tone="bad"
                message={sentence(message)}
                details={[]}
                link={service ? { title: `Open ${service}`, to: href('services', service) } : undefined}
              />
            ))}
          </ul>
        </Section>
      )}
      {items === undefined && <Missing {...live} />}
      {items?.length === 0 && (
        <Empty
          icon="route"
          title="No routes yet"
          commands={['docker service update --label-add enxame.http=app.example.com SERVICE']}
        >
          To serve a service over HTTPS under a host name, add the enxame.http label.
        </Empty>
      )}
      {items?.[0] &&
        (rows.length === 0 ? (
          <NoMatch />
        ) : (
          <Table
            label="Routes"
            columns={columns}
            rows={rows}
            keyOf={({ serviceId, name }) => `${serviceId}/${name}`}
          />
        ))}
    </Page>
  );
}
