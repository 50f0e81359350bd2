import { useMemo } from 'preact/hooks';
import { entryOfAudit, EventReader, type Entry } from '../activity/entries.js';
import { seesWholeCluster } from '../api/cluster.js';
import { nowMs } from '../api/connection.js';
import { useLive, useStream } from '../api/live.js';
import { refusalFor } from '../api/session.js';
import { Icon, type IconName } from '../components/icons.js';
import { Choice, Empty, Filter, Missing, NoMatch, Page, Time } from '../components/parts.js';
import { Heading, Table, TwoLines, type Column } from '../components/table.js';
import { matches, sentence } from '../format.js';
import { href, parameter } from '../shell/router.js';

const icons = new Map<string, IconName>([
  ['service', 'service'],
  ['node', 'node'],
  ['audit', 'user'],
  ['cron', 'clock'],
  ['container', 'task'],
  ['secret', 'lock'],
  ['network', 'route'],
]);

const columns: Column<Entry>[] = [
  { title: 'Time', width: 92, class: 'muted', cell: ({ atMs }) => <Time at={atMs} clock /> },
  {
    title: 'Kind',
    width: 140,
    class: 'minor',
    cell: ({ kind, isBad }) => (
      <span class={`kind ${isBad ? 'bad' : ''}`}>
        <Icon name={icons.get(kind) ?? 'activity'} />
        {sentence(kind.replace(/-.*/, ''))}
      </span>
    ),
  },
  {
    title: 'What happened',
    cell: ({ kind, name, text, isBad }) => (
      <TwoLines note={name && sentence(text)} isBad={isBad}>
        {kind === 'service' ? (
          <a class="name" href={href('services', name)}>
            {name}
          </a>
        ) : (
          <span class="name">{name || text}</span>
        )}
      </TwoLines>
    ),
  },
  { title: 'By', width: 290, class: 'wide muted', cell: ({ actor }) => actor },
];

export function ActivityScreen() {
  const since = useMemo(() => Math.floor(nowMs() / 1_000) - 86_400, []);
  const isAllowed = seesWholeCluster();
  const events = useStream(isAllowed ? `/events?since=${since}` : undefined, () => new EventReader());
  const auditRefusal = refusalFor('admin');
  const audit =
    useLive('listAudit', auditRefusal === undefined && { query: { limit: 1_000 } }).data?.items ?? [];
  const [show, search] = [parameter('show'), parameter('q')];
  const entries = [
    ...(show === 'audit' ? [] : (events.data?.entries.toReversed() ?? [])),
    ...(show === 'events' ? [] : audit.map(entryOfAudit)),
  ]
    .filter(({ kind, name, text, actor }) => matches(search, kind, name, text, actor))
    .sort((a, b) => b.atMs - a.atMs);
  const dayOf = (entry: Entry | undefined): string | undefined =>
    entry && new Date(entry.atMs).toDateString().slice(4, 10);
  const rows = entries.flatMap((entry, index) =>
    dayOf(entry) === dayOf(entries[index - 1]) ? entry : [new Heading(dayOf(entry)!, ''), entry],
  );

  const content = () => {
    if (!isAllowed)
      return (
        <Empty icon="lock" title="Not allowed">
          Activity covers the whole cluster, and your token is limited to specific stacks.
        </Empty>
      );
    if (show === 'audit' && auditRefusal)
      return (
        <Empty icon="lock" title="You may not read the audit log">
          {auditRefusal}
        </Empty>
      );
    if (rows.length > 0)
      return <Table label="Activity" columns={columns} rows={rows} keyOf={({ id }) => id} />;
    if (events.data === undefined) return <Missing {...events} />;
    return search ? (
      <NoMatch />
    ) : (
      <Empty
        icon="activity"
        title="Nothing has happened yet"
        commands={['docker events   # watch events in a terminal']}
      >
        Changes to services and nodes appear here as they happen.
      </Empty>
    );
  };
  const actions = (
    <>
      <Filter label="Filter activity" />
      <Choice
        name="show"
        label="Entries to show"
        options={[
          ['', 'All'],
          ['events', 'Events'],
          ['audit', 'Audit log'],
        ]}
      />
    </>
  );
  return (
    <Page
      title="Activity"
      summary={`Events in the last 24 hours${auditRefusal ? '' : ', and who changed what'}`}
      actions={actions}
    >
      {content()}
    </Page>
  );
}
