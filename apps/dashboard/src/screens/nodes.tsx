import type { NodeSummary, Volume } from '#libs/api-client';
import { seesWholeCluster, useNodes, useStatus } from '../api/cluster.js';
import { useLive } from '../api/live.js';
import { DiskChart, RangeChoice, UsageCharts, useHistory } from '../components/charts.js';
import { Findings } from '../components/findings.js';
import { Empty, Filter, Labels, Missing, NoMatch, Page, Section } from '../components/parts.js';
import { Table, TwoLines, type Column } from '../components/table.js';
import { TaskList } from '../components/tasks.js';
import { byName, bytes, counted, labelPairs, matches, percent } from '../format.js';
import { href, parameter } from '../shell/router.js';
import { NodeActions, NodeBadge, NodeMeters, roleOf, useNodeUsage } from './node-parts.js';

/**
 * An engine version such as `29.0.0+enxame.1.2.3` is the compatible Docker version followed by Enxame's own version.
 */
const versionOf = ({ engineVersion }: NodeSummary): string => engineVersion.split('+enxame.').at(-1)!;
const labelText = ({ labels }: NodeSummary): string => labelPairs(labels).join(', ');

export function NodesScreen() {
  const nodes = useNodes();
  const usageOf = useNodeUsage();
  const rows = nodes.data?.filter((node) =>
    matches(parameter('q'), node.name, node.address, node.role, node.state, labelText(node)),
  );
  const share = (title: string, of: (node: NodeSummary) => number | undefined): Column<NodeSummary> => ({
    title,
    width: 84,
    class: 'wide figure',
    cell: (node) => (Number.isFinite(of(node)) ? percent(Math.round(of(node)! * 100) / 100) : '–'),
  });
  const columns: Column<NodeSummary>[] = [
    {
      title: 'Node',
      cell: (node) => (
        <TwoLines note={node.address}>
          <a class="name" href={href('nodes', node.id)}>
            {node.name}
          </a>
        </TwoLines>
      ),
    },
    { title: 'State', width: 116, cell: (node) => <NodeBadge node={node} /> },
    { title: 'Role', width: 100, class: 'minor', cell: roleOf },
    { title: 'Version', width: 150, class: 'minor muted', cell: versionOf },
    {
      title: 'Labels',
      class: 'wide',
      cell: (node) => (
        <span title={labelText(node)}>
          <Labels labels={node.labels} />
        </span>
      ),
    },
    share('CPU', (node) => (usageOf(node).current?.cpus ?? NaN) / node.cpus),
    share('Memory', (node) => (usageOf(node).current?.memoryBytes ?? NaN) / node.memoryBytes),
    share('Disk', (node) => 1 - (usageOf(node).disk?.freeBytes ?? NaN) / (usageOf(node).disk?.bytes ?? NaN)),
    { title: 'Actions', width: 96, class: 'row-actions', cell: (node) => <NodeActions node={node} isRow /> },
  ];
  const managers = nodes.data?.filter(({ role }) => role === 'manager').length ?? 0;
  return (
    <Page
      title="Nodes"
      summary={
        nodes.data && `${counted(managers, 'manager')}, ${counted(nodes.data.length - managers, 'worker')}`
      }
      actions={<Filter label="Filter nodes" />}
    >
      {rows === undefined ? (
        <Missing {...nodes} />
      ) : rows.length === 0 ? (
        <NoMatch />
      ) : (
        <Table label="Nodes" columns={columns} rows={rows} keyOf={({ id }) => id} />
      )}
      <NodeFindings />
      <Volumes />
    </Page>
  );
}

export function NodeScreen({ id }: { id: string }) {
  const nodes = useNodes();
  const usageOf = useNodeUsage();
  const stats = useHistory('nodes', id);
  const node = nodes.data?.find((each) => each.id === id || each.name === id);
  const parents = [{ title: 'Nodes', to: href('nodes') }];
  if (node === undefined)
    return (
      <Page title="Node" parents={parents}>
        {nodes.data ? (
          <Empty icon="node" title="There is no such node" commands={['docker node ls']} />
        ) : (
          <Missing {...nodes} />
        )}
      </Page>
    );
  const summary = (
    <>
      <NodeBadge node={node} />
      <span>{roleOf(node)}</span>
      <span>{node.address}</span>
      <span>Enxame {versionOf(node)}</span>
      <Labels labels={node.labels} />
    </>
  );
  return (
    <Page title={node.name} parents={parents} summary={summary} actions={<NodeActions node={node} />}>
      <NodeFindings name={node.name} />
      <div class="card node-capacity">
        <NodeMeters node={node} usage={usageOf(node)} />
      </div>
      <Section title="Usage" actions={<RangeChoice />}>
        <div class="charts pairs">
          <UsageCharts stats={stats} />
          <DiskChart stats={stats} />
        </div>
      </Section>
      <TaskList owner={{ node: node.id }} />
      <Volumes name={node.name} />
    </Page>
  );
}

/** Without a name, shows the findings of all nodes. */
function NodeFindings({ name }: { name?: string }) {
  const { data } = useStatus();
  const [problems = [], suggestions = []] = [data?.problems, data?.suggestions].map((findings) =>
    findings?.filter(({ nodes }) => nodes !== undefined && (name === undefined || nodes.includes(name))),
  );
  if (problems.length + suggestions.length === 0) return null;
  return (
    <Section title="Health and connectivity">
      <Findings findings={problems} tone="bad" hasLinks={name === undefined} />
      <Findings findings={suggestions} tone="idle" hasLinks={name === undefined} />
    </Section>
  );
}

const volumeColumns: Column<Volume>[] = [
  {
    title: 'Volume',
    cell: ({ name, usedBy }) => (
      <TwoLines note={usedBy.length > 0 ? `Used by ${usedBy.join(', ')}` : 'Not in use'}>
        <span class="name">{name}</span>
      </TwoLines>
    ),
  },
  { title: 'Node', width: 120, cell: ({ node }) => node },
  { title: 'Driver', width: 120, class: 'minor muted', cell: ({ driver }) => driver },
  {
    title: 'Size',
    width: 100,
    class: 'figure',
    cell: ({ sizeBytes }) => (sizeBytes === undefined ? '–' : bytes(sizeBytes)),
  },
];

function Volumes({ name }: { name?: string }) {
  // Every node walks its volumes to find their sizes, so this is read rarely.
  const live = useLive('listVolumes', seesWholeCluster() && {}, { everySeconds: 120, onChange: false });
  const rows = live.data?.volumes.filter(({ node }) => name === undefined || node === name).sort(byName);
  const silent =
    live.data?.unreachable.map(({ node }) => node).filter((node) => name === undefined || node === name) ??
    [];
  if (!seesWholeCluster()) return null;
  return (
    <Section
      title="Volumes"
      note={silent.length > 0 ? `may be incomplete: no answer from ${silent.join(', ')}` : undefined}
    >
      {rows === undefined && <Missing {...live} />}
      {rows?.length === 0 && (
        <Empty
          icon="node"
          title="No volumes"
          commands={['docker service update --mount-add source=data,target=/data SERVICE']}
        />
      )}
      {rows?.[0] && (
        <Table
          label="Volumes"
          columns={volumeColumns}
          rows={rows}
          keyOf={(volume) => `${volume.node}/${volume.name}`}
        />
      )}
    </Section>
  );
}
