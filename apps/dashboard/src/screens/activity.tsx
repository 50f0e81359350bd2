/** The activity screen: the stored events and the audit log. */
import { useMemo, useState } from 'preact/hooks';
import { timeline, type Entry } from '../activity/entries.js';
import { nowMs } from '../api/connection.js';
import { useLive } from '../api/live.js';
import { refusalFor } from '../api/session.js';
import { Icon, type IconName } from '../components/icons.js';
import { Choice, Empty, Filter, Missing, NoMatch, Page, Section, Time } from '../components/parts.js';
import { matches, number } from '../format.js';
import { href, parameter } from '../shell/router.js';

/** Icons are looked up by an entry's level, or else by its kind. */
const icons = new Map<string, IconName>([
  ['problem', 'alert'],
  ['resolved', 'check'],
  ['service', 'service'],
  ['node', 'node'],
  ['audit', 'user'],
  ['job', 'clock'],
  ['volume', 'volume'],
  ['secret', 'lock'],
  ['network', 'route'],
]);

const day = { value: '', title: 'Day', words: '24 hours', hours: 24 };
const ranges = [
  { value: 'hour', title: 'Hour', words: 'hour', hours: 1 },
  day,
  { value: 'week', title: 'Week', words: '7 days', hours: 7 * 24 },
  { value: 'month', title: 'Month', words: '30 days', hours: 30 * 24 },
];
const limit = 1_000;
const pageSize = 100;

const dayOf = (time: string): string => new Date(time).toDateString().slice(0, 10);

export function ActivityScreen() {
  const [show, search] = [parameter('show'), parameter('q')];
  const { hours, words } = ranges.find(({ value }) => value === parameter('range')) ?? day;
  const sinceMs = useMemo(() => nowMs() - hours * 3_600_000, [hours]);
  const query = { since: new Date(sinceMs).toISOString(), problems: show === 'problems', limit };
  // Refresh long ranges rarely, because the manager reads the whole range from disk each time.
  const events = useLive('listEvents', show !== 'audit' && { query }, {
    everySeconds: hours > 24 ? 30 : 3,
    onChange: false,
  });
  const auditRefusal = refusalFor('admin');
  const audit = useLive(
    'listAudit',
    auditRefusal === undefined && ['', 'audit'].includes(show) && { query: { limit } },
  );
  const calls = audit.data?.items.filter(({ time }) => Date.parse(time) >= sinceMs) ?? [];
  const entries = timeline(events.data?.events ?? [], calls).filter(
    ({ kind, message, details = [], actor }) => matches(search, kind, message, actor, ...details),
  );

  const content = () => {
    if (show === 'audit' && auditRefusal)
      return (
        <Empty icon="lock" title="You may not read the audit log">
          {auditRefusal}
        </Empty>
      );
    const main = show === 'audit' ? audit : events;
    if (main.data === undefined) return <Missing error={main.error} />;
    if (entries.length > 0) return <Days entries={entries} />;
    if (search) return <NoMatch />;
    return (
      <Empty
        icon="activity"
        title={`${show === 'problems' ? 'No problems' : 'Nothing happened'} in the last ${words}`}
      />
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
          ['problems', 'Problems only'],
          ['events', 'Events'],
          ['audit', 'Audit log'],
        ]}
      />
      <Choice name="range" label="Time range" options={ranges.map(({ value, title }) => [value, title])} />
    </>
  );
  const isCut = events.data?.truncated || calls.length === limit;
  return (
    <Page
      title="Activity"
      summary={`The last ${words}${isCut ? `, cut to the newest ${number(limit)} entries` : ''}`}
      actions={actions}
    >
      {content()}
    </Page>
  );
}

function Days({ entries }: { entries: readonly Entry[] }) {
  const [length, setLength] = useState(pageSize);
  const shown = entries.slice(0, length);
  return (
    <>
      {[...new Set(shown.map(({ time }) => dayOf(time)))].map((title) => (
        <Section key={title} title={title}>
          <ol class="card timeline">
            {shown
              .filter(({ time }) => dayOf(time) === title)
              .map((entry) => (
                <Line key={entry.id} {...entry} />
              ))}
          </ol>
        </Section>
      ))}
      {entries.length > length && (
        <p>
          <button type="button" class="button" onClick={() => setLength(length + 3 * pageSize)}>
            Show more ({number(entries.length - length)})
          </button>
        </p>
      )}
    </>
  );
}

function Line({ time, firstTime, count, kind, level, message, details, service, actor }: Entry) {
  return (
    <li class={`level-${level}`}>
      <Time at={time} clock />
      <Icon name={icons.get(level) ?? icons.get(kind) ?? 'activity'} />
      <div>
        <p>{service ? <a href={href('services', service)}>{message}</a> : message}</p>
        {count > 1 && (
          <p class="note">
            <strong>{number(count)} times</strong> since{' '}
            {dayOf(firstTime) !== dayOf(time) && `${dayOf(firstTime)}, `}
            <Time at={firstTime} clock />
          </p>
        )}
        {(actor ?? details?.[0]) && <p class="note">{actor ?? details?.join('\n')}</p>}
      </div>
    </li>
  );
}
