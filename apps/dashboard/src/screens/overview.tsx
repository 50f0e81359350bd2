/** The overview screen: the cluster's health and the causes of its problems. */
import type { NodeSummary, ServiceSummary } from '#libs/api-client';
import { seesWholeCluster, useNodes, useServices, useStatus } from '../api/cluster.js';
import { AllMuted, OpenAlerts } from '../components/alerts.js';
import { RangeChoice, TrafficCharts, useHistory } from '../components/charts.js';
import { FindingsSection } from '../components/findings.js';
import { Icon, type IconName } from '../components/icons.js';
import { Empty, Missing, Page, Section, type Tone } from '../components/parts.js';
import { Honeycomb, useCurrentTasks } from '../components/tasks.js';
import { counted, number } from '../format.js';
import { href } from '../shell/router.js';
import { NodeBadge, NodeMeters, roleOf, useNodeUsage, type NodeUsage } from './node-parts.js';
import { NoServices } from './services.js';

const nodeCardsMax = 12;

export function OverviewScreen() {
  const { data: status } = useStatus();
  const { data: services } = useServices();
  const nodes = useNodes();
  const usageOf = useNodeUsage();
  const stats = useHistory('cluster');
  // Nodes that are not ready come first, so that the limit cuts healthy nodes first.
  const shown = nodes.data
    ?.toSorted((a, b) => Number(a.state === 'ready') - Number(b.state === 'ready'))
    .slice(0, nodeCardsMax);
  const hasTraffic = (stats?.traffic?.history?.length ?? 0) > 0;
  return (
    <Page title="Overview">
      <Verdict nodes={nodes.data} services={services} />
      <AllMuted />
      {status && <FindingsSection title="Problems" findings={status.problems} tone="bad" hasLinks />}
      <OpenAlerts />
      {services?.length === 0 && <NoServices />}
      {hasTraffic && (
        <Section title="Traffic" note="through the gateway" actions={<RangeChoice />}>
          <div class="charts">
            <TrafficCharts stats={stats} />
          </div>
        </Section>
      )}
      <Section
        title="Nodes"
        actions={
          (nodes.data?.length ?? 0) > nodeCardsMax && (
            <a href={href('nodes')}>All {counted(nodes.data!.length, 'node')}</a>
          )
        }
      >
        {shown ? (
          <div class="node-cards">
            {shown.map((node) => (
              <NodeCard key={node.id} node={node} usage={usageOf(node)} />
            ))}
          </div>
        ) : (
          <Missing {...nodes} />
        )}
      </Section>
      {stats && !hasTraffic && services?.[0] && (
        <Section title="Traffic">
          <Empty
            icon="activity"
            title="No requests yet"
            commands={[`docker service update --label-add enxame.http=app.example.com SERVICE`]}
          >
            Requests, errors and latency are counted for services that have a route.
          </Empty>
        </Section>
      )}
      {status && <FindingsSection title="Suggestions" findings={status.suggestions} tone="idle" hasLinks />}
    </Page>
  );
}

function useVerdict(): { tone: Tone; icon: IconName; title: string; text: string } {
  const { data, error } = useStatus();
  if (error) return { tone: 'warn', icon: 'alert', title: 'Cannot check for problems', text: error.message };
  if (!data) return { tone: 'idle', icon: 'clock', title: 'Checking…', text: 'Looking for problems.' };
  const { length } = data.problems;
  if (length === 0)
    return {
      tone: 'good',
      icon: 'check',
      title: 'Everything is fine',
      text: `No problems found in ${seesWholeCluster() ? 'nodes, services, jobs, backups or the network' : 'the services and jobs of your stacks'}.`,
    };
  return {
    tone: 'bad',
    icon: 'alert',
    title: `${counted(length, 'problem')} ${length === 1 ? 'needs' : 'need'} attention`,
    text: 'Causes and fixes are below.',
  };
}

function Verdict({ nodes, services }: { nodes?: NodeSummary[]; services?: ServiceSummary[] }) {
  const { tone, icon, title, text } = useVerdict();
  const lasting = services?.filter(({ mode }) => !mode.endsWith('job'));
  const sum = (count: (service: ServiceSummary) => number): number | undefined =>
    lasting?.reduce((total, service) => total + count(service), 0);
  const figures = [
    {
      label: 'Nodes ready',
      to: 'nodes',
      value: nodes?.filter(({ state }) => state === 'ready').length,
      of: nodes?.length,
    },
    { label: 'Services', to: 'services', value: services?.length },
    {
      label: 'Tasks running',
      to: 'services',
      value: sum((each) => Math.min(each.runningTasks, each.desiredTasks)),
      of: sum((each) => each.desiredTasks),
    },
  ];
  return (
    <div class={`card verdict ${tone}`}>
      <span class="emblem">
        <Icon name={icon} />
      </span>
      <div role="status">
        <h2>{title}</h2>
        <p>{text}</p>
      </div>
      <div class="figures">
        {figures.map(({ label, to, value, of }) => (
          <a key={label} href={href(to)}>
            <strong>
              {value === undefined ? '–' : number(value)}
              {of !== undefined && <small> / {number(of)}</small>}
            </strong>
            {label}
          </a>
        ))}
      </div>
    </div>
  );
}

function NodeCard({ node, usage }: { node: NodeSummary; usage: NodeUsage }) {
  const { items, total } = useCurrentTasks({ node: node.id });
  return (
    <article class="card node-card">
      <div class="node-head">
        <h3>
          <a class="name" href={href('nodes', node.id)}>
            {node.name}
          </a>
        </h3>
        <NodeBadge node={node} />
      </div>
      <p class="muted">
        {roleOf(node)} · {node.address}
        {total !== undefined && ` · ${counted(total, 'task')}`}
      </p>
      <Honeycomb tasks={items} more={(total ?? 0) - items.length} />
      <NodeMeters node={node} usage={usage} />
    </article>
  );
}
