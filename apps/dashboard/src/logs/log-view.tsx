/** The logs of a task, or the merged logs of a service. Only the lines in view are in the page. */
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useNodeNames } from '../api/cluster.js';
import { useLive } from '../api/live.js';
import { refusalFor } from '../api/session.js';
import { Icon } from '../components/icons.js';
import { Choice, Empty, Filter, Missing } from '../components/parts.js';
import { counted, shortTaskName } from '../format.js';
import { parameter, setParameter } from '../shell/router.js';
import { useCurrentLogs, useLogHistory } from './log-sources.js';

/** Must match logs.css. */
const lineHeight = 20;
const overscan = 20;
const taskColors = 6;
const historyOption: [string, string] = ['history', '7 days'];

export function LogView({
  of,
  id,
  isRemoved,
}: {
  of: 'services' | 'tasks';
  id: string;
  isRemoved?: boolean;
}) {
  const refusal = refusalFor('operator');
  const search = parameter('q');
  const isHistory = isRemoved || (of === 'services' && parameter('lines') === 'history');
  const current = useCurrentLogs(
    !refusal && !isHistory && `/${of}/${id}/logs`,
    search,
    parameter('lines') === 'all',
  );
  const history = useLogHistory(!refusal && isHistory && id, search);
  const { lines, isLoaded, hasOlder, missing = [], error } = isHistory ? history : current;
  const sources = useSources(of === 'services' && !isHistory && id);
  const view = useRef<HTMLDivElement>(null);
  const [isFollowing, setFollowing] = useState(true);
  const [top, setTop] = useState(0);
  const lastTop = useRef(0);

  useLayoutEffect(() => {
    if (!isFollowing || view.current === null) return;
    view.current.scrollTop = view.current.scrollHeight;
    lastTop.current = view.current.scrollTop;
  });
  const onScroll = (): void => {
    const { scrollTop, scrollHeight, clientHeight } = view.current!;
    const isAtEnd = scrollHeight - scrollTop - clientHeight < lineHeight;
    // Scrolling up stops following, and scrolling down to the end resumes it.
    if (scrollTop < lastTop.current && !isAtEnd) setFollowing(false);
    if (scrollTop > lastTop.current && isAtEnd) setFollowing(true);
    lastTop.current = scrollTop;
    setTop(scrollTop);
  };

  if (refusal)
    return (
      <Empty icon="lock" title="You may not read logs" commands={['enxame dashboard --role operator']}>
        {refusal}
      </Empty>
    );
  if (error) return <Missing error={error} />;
  const span = Math.ceil(innerHeight / lineHeight) + 2 * overscan;
  const first = Math.max(
    0,
    Math.min(isFollowing ? lines.length : Math.floor(top / lineHeight) - overscan, lines.length - span),
  );
  return (
    <div class="card logs">
      <div class="toolbar">
        <Filter label="Search logs" />
        <span class="muted">
          {counted(lines.length, search ? 'matching line' : 'line')}
          {hasOlder ? ' (older lines are not shown)' : ''}
        </span>
        {!isRemoved && (
          <Choice
            name="lines"
            label="Lines to load"
            options={[['', 'Recent'], ['all', 'All'], ...(of === 'services' ? [historyOption] : [])]}
          />
        )}
        <button
          type="button"
          class="button"
          aria-pressed={isFollowing}
          onClick={() => setFollowing(!isFollowing)}
        >
          <Icon name="drain" />
          Follow
        </button>
      </div>
      {missing.map(({ node, reason }) => (
        <p key={node} class="toolbar bad-text">
          Logs from {node} are missing: {reason}
        </p>
      ))}
      {of === 'services' && !isHistory && (search !== '' || (isLoaded && lines.length === 0)) && (
        <p class="toolbar">
          <span class="muted">Older lines and deleted tasks are not included.</span>
          <button type="button" class="button" onClick={() => setParameter('lines', 'history')}>
            Search the last 7 days
          </button>
        </p>
      )}
      <div
        ref={view}
        class="log-lines"
        role="log"
        aria-live="off"
        aria-label="Log lines"
        tabIndex={0}
        onScroll={onScroll}
      >
        {!isLoaded && lines.length === 0 && <p>Loading…</p>}
        {isLoaded && lines.length === 0 && (
          <p>
            {search
              ? `No line contains “${search}”.`
              : 'No output yet. New lines appear here as they are written.'}
          </p>
        )}
        <div style={{ height: `${lines.length * lineHeight}px`, paddingTop: `${first * lineHeight}px` }}>
          {lines
            .slice(first, first + span)
            .map(({ number, time, taskId, source = sources.get(taskId), text, isStderr }) => (
              <div key={number} class={isStderr ? 'stderr' : ''}>
                <time title={time}>
                  {isHistory && `${new Date(time).toDateString().slice(4, 10)} `}
                  {time && new Date(time).toTimeString().slice(0, 8)}
                </time>
                {of === 'services' && (
                  <b class={`source-${(source?.color ?? 0) % taskColors}`}>
                    {source?.name ?? taskId.slice(0, 8)}
                  </b>
                )}
                <Highlighted text={text} search={search} />
              </div>
            ))}
        </div>
      </div>
    </div>
  );
}

/** A name and a color for each task of the service. Tasks of one slot share them. */
function useSources(service: string | false): Map<string, { name: string; color: number }> {
  const { data } = useLive('listTasks', service !== false && { query: { service, offset: 0, limit: 500 } });
  const nodeNames = useNodeNames();
  return useMemo(() => {
    const named = (data?.items ?? []).map(({ id, name, nodeId }) => {
      const short = shortTaskName(name);
      return { id, name: /\.\d+$/.test(short) ? short : (nodeNames.get(nodeId) ?? short) };
    });
    const names = [...new Set(named.map(({ name }) => name))].sort();
    const width = Math.max(...names.map(({ length }) => length));
    return new Map(
      named.map(({ id, name }) => [id, { name: name.padEnd(width), color: names.indexOf(name) }]),
    );
  }, [data, nodeNames]);
}

function Highlighted({ text, search }: { text: string; search: string }) {
  const at = search === '' ? -1 : text.toLowerCase().indexOf(search.toLowerCase());
  if (at < 0) return <>{text}</>;
  const end = at + search.length;
  return (
    <>
      {text.slice(0, at)}
      <mark>{text.slice(at, end)}</mark>
      {text.slice(end)}
    </>
  );
}
