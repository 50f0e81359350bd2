/** The tasks of a service or node: as a table that loads only the rows in view, and as a honeycomb. */
import { pathOf, type TaskPage, type TaskSummary } from '#libs/api-client';
import { useRef, useState } from 'preact/hooks';
import { useNodeNames } from '../api/cluster.js';
import { useLive, useLivePaths } from '../api/live.js';
import { number, sentence, shortImage, shortTaskName } from '../format.js';
import { href, parameter } from '../shell/router.js';
import { Action, LogsAction } from './action.js';
import { Badge, Choice, Empty, Filter, Missing, NoMatch, Section, Time, type State } from './parts.js';
import { Table, TwoLines, type Column } from './table.js';

type Owner = { service: string } | { node: string };

export function taskState({
  state,
  desiredState,
  error,
}: Pick<TaskSummary, 'state' | 'desiredState' | 'error'>): State {
  const text = sentence(state);
  if (state === 'failed' || state === 'rejected' || state === 'orphaned') return { tone: 'bad', text };
  if (state === 'complete' || state === 'shutdown' || state === 'remove') return { tone: 'idle', text };
  if (desiredState === 'shutdown' || desiredState === 'remove') return { tone: 'idle', text: 'Stopping' };
  // Docker's "ready" is a replacement that waits for its restart delay, or for the old task to stop.
  if (state === 'ready' && desiredState === 'ready') return { tone: 'warn', text: 'Waiting' };
  return { tone: state === 'running' ? 'good' : error ? 'warn' : 'busy', text };
}

export const shellRefusal = (state: string): string | false =>
  state !== 'running' && 'The task is not running.';

const pageSize = 200;

export function TaskList({ owner }: { owner: Owner }) {
  const nodeNames = useNodeNames();
  const [pageNumbers, setPageNumbers] = useState([0]);
  const search = parameter('q').trim() || undefined;
  const query = {
    ...owner,
    search,
    ended: parameter('tasks') === 'all' ? undefined : false,
    limit: pageSize,
  };
  const pages = useLivePaths<TaskPage>(
    pageNumbers.map((page) => pathOf('listTasks', { query: { ...query, offset: page * pageSize } })),
  );
  // The table keeps its height while a page loads, or the window would jump.
  const total = useRef<number | undefined>(undefined);
  total.current = pages.find(({ data }) => data)?.data?.total ?? total.current;
  const rows = {
    length: total.current ?? 0,
    at: (index: number) =>
      pages[pageNumbers.indexOf(Math.floor(index / pageSize))]?.data?.items[index % pageSize],
  };
  const loadRange = (first: number, end: number): void => {
    const wanted = [
      ...new Set(
        [first - pageSize / 2, end + pageSize / 2, first].map((row) =>
          Math.max(0, Math.floor(row / pageSize)),
        ),
      ),
    ];
    if (wanted.join() !== pageNumbers.join()) setPageNumbers(wanted);
  };
  const columns: Column<TaskSummary>[] = [
    {
      title: 'Task',
      cell: ({ id, name, error }) => (
        <TwoLines note={error} isBad>
          <a class="name" href={href('tasks', id)}>
            {shortTaskName(name)}
          </a>{' '}
          <span class="id minor">{id.slice(0, 12)}</span>
        </TwoLines>
      ),
    },
    { title: 'State', width: 116, cell: (task) => <Badge {...taskState(task)} /> },
    ...('node' in owner
      ? []
      : [
          {
            title: 'Node',
            width: 150,
            class: 'minor',
            cell: ({ nodeId }: TaskSummary) =>
              nodeId ? <a href={href('nodes', nodeId)}>{nodeNames.get(nodeId) ?? nodeId}</a> : '–',
          },
        ]),
    {
      title: 'Image',
      width: 230,
      class: 'wide muted',
      cell: ({ image, outdated }) => (
        <>
          {outdated && <span class="label">old</span>}
          <span title={image}>{shortImage(image)}</span>
        </>
      ),
    },
    { title: 'Since', width: 110, class: 'minor muted', cell: ({ since }) => <Time at={since} /> },
    {
      title: 'Actions',
      width: 84,
      class: 'row-actions',
      cell: ({ id, name, state }) => (
        <>
          <LogsAction to={href('tasks', id, 'logs')} rowName={shortTaskName(name)} />
          <Action
            label="Shell"
            rowName={shortTaskName(name)}
            icon="shell"
            needs="deployer"
            run={href('tasks', id, 'shell')}
            refusal={shellRefusal(state)}
          />
        </>
      ),
    },
  ];
  const actions = (
    <>
      <Filter label="Filter tasks" />
      <Choice
        name="tasks"
        label="Tasks to show"
        options={[
          ['', 'Current'],
          ['all', 'All tasks'],
        ]}
      />
    </>
  );
  return (
    <Section
      title="Tasks"
      note={total.current === undefined ? undefined : number(total.current)}
      actions={actions}
    >
      {total.current === undefined && <Missing {...pages[0]} />}
      {total.current === 0 && (search ? <NoMatch /> : <Empty icon="task" title="No tasks right now" />)}
      {rows.length > 0 && (
        <Table label="Tasks" columns={columns} rows={rows} keyOf={({ id }) => id} onRange={loadRange} />
      )}
    </Section>
  );
}

const cellsMax = 60;

/** One cell for each task. It repeats the counts next to it and the task table, so keyboards and screen readers skip it. */
export function Honeycomb({ tasks, more = 0 }: { tasks: readonly TaskSummary[]; more?: number }) {
  return (
    <div class="honeycomb" aria-hidden="true">
      {tasks.map((task) => {
        const { tone, text } = taskState(task);
        return (
          <a
            key={task.id}
            class={tone}
            tabIndex={-1}
            href={href('tasks', task.id)}
            title={`${shortTaskName(task.name)}: ${text}`}
          />
        );
      })}
      {tasks.length === 0 && <i />}
      {more > 0 && <span>+{number(more)}</span>}
    </div>
  );
}

/** The first tasks that have not ended, and how many there are. */
export function useCurrentTasks(owner: Owner, limit = cellsMax): { items: TaskSummary[]; total?: number } {
  return useLive('listTasks', { query: { ...owner, ended: false, offset: 0, limit } }).data ?? { items: [] };
}
