/** The search that `/` opens: pages, services, stacks, nodes, routes and tasks. */
import type { ServiceSummary } from '#libs/api-client';
import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { useNodeNames, useNodes, useServices } from '../api/cluster.js';
import { useLive } from '../api/live.js';
import { Modal } from '../components/dialog.js';
import { Icon, type IconName } from '../components/icons.js';
import { exactFirst, labelPairs, matches, shortImage, shortTaskName } from '../format.js';
import { href, navigate } from './router.js';

export const sections: readonly { path: string; title: string; icon: IconName }[] = [
  { path: '', title: 'Overview', icon: 'overview' },
  { path: 'services', title: 'Services', icon: 'service' },
  { path: 'stacks', title: 'Deployments', icon: 'upload' },
  { path: 'nodes', title: 'Nodes', icon: 'node' },
  { path: 'volumes', title: 'Volumes', icon: 'volume' },
  { path: 'routes', title: 'Routes', icon: 'route' },
  { path: 'jobs', title: 'Jobs', icon: 'clock' },
  { path: 'alerts', title: 'Alerts', icon: 'bell' },
  { path: 'activity', title: 'Activity', icon: 'activity' },
];

export const isSearching = signal(false);
const perKindMax = 6;

interface Result {
  icon: IconName;
  title: string;
  note: string;
  to: string;
}

export function Search() {
  useEffect(() => {
    const open = (event: KeyboardEvent): void => {
      if (event.key !== '/' || (event.target as Element).closest('input, textarea, dialog')) return;
      event.preventDefault();
      isSearching.value = true;
    };
    addEventListener('keydown', open);
    return () => removeEventListener('keydown', open);
  }, []);
  return isSearching.value ? <SearchDialog close={() => (isSearching.value = false)} /> : null;
}

function useResults(text: string): Result[] {
  const { data: services = [] } = useServices();
  const { data: nodes = [] } = useNodes();
  const nodeNames = useNodeNames();
  const routes = useLive('listRoutes', {}).data?.items ?? [];
  const stacks = useLive('listStacks', {}).data?.items ?? [];
  const search = text.trim();
  const query = { search, ended: false, limit: perKindMax };
  const tasks = useLive('listTasks', search.length > 1 && { query }, { onChange: false }).data?.items ?? [];
  const pages = sections
    .filter(({ title }) => matches(search, title))
    .map(({ icon, title, path }): Result => ({ icon, title, note: 'Page', to: href(path) }));
  if (search === '') return pages;
  const isNamed = ({ name, id }: ServiceSummary): boolean => matches(search, name) || id === search;
  const ofService = ({ name, image }: ServiceSummary): Result => ({
    icon: 'service',
    title: name,
    note: `Service · ${shortImage(image)}`,
    to: href('services', name),
  });
  const kinds: Result[][] = [
    services.filter(isNamed).map(ofService),
    stacks
      .filter(({ name }) => matches(search, name))
      .map(({ name }) => ({
        icon: 'upload',
        title: name,
        note: 'Stack · deployments',
        to: href('stacks', name),
      })),
    nodes
      .filter(({ name, address, labels }) => matches(search, name, address, ...labelPairs(labels)))
      .map(({ id, name, address }) => ({
        icon: 'node',
        title: name,
        note: `Node · ${address}`,
        to: href('nodes', id),
      })),
    routes
      .filter(({ rule, hosts }) => matches(search, rule, ...hosts))
      .map(({ rule, hosts, service }) => ({
        icon: 'route',
        title: hosts.join(', ') || rule,
        note: `Route · ${service}`,
        to: href('services', service),
      })),
    pages,
    // An image or a label is a weaker match than a name or a host.
    services
      .filter((each) => !isNamed(each) && matches(search, shortImage(each.image), ...labelPairs(each.labels)))
      .map(ofService),
    tasks.map(({ id, name, nodeId, state }) => ({
      icon: 'task',
      title: shortTaskName(name),
      note: `Task · ${nodeNames.get(nodeId) ?? state}`,
      to: href('tasks', id),
    })),
  ];
  return exactFirst(
    search,
    kinds.flatMap((results) => exactFirst(search, results).slice(0, perKindMax)),
  );
}

function SearchDialog({ close }: { close(): void }) {
  const [text, setText] = useState('');
  const [wanted, setChosen] = useState(0);
  const results = useResults(text);
  const chosen = Math.min(wanted, results.length - 1);
  useEffect(
    () => document.getElementById(`result-${chosen}`)?.scrollIntoView({ block: 'nearest' }),
    [chosen],
  );
  const go = (result: Result | undefined): void => {
    if (result === undefined) return;
    close();
    navigate(result.to);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: results.length - 1 }[event.key];
    if (step === undefined && event.key !== 'Enter') return;
    event.preventDefault();
    if (step === undefined) go(results[chosen]);
    else setChosen((chosen + step) % results.length || 0);
  };
  return (
    <Modal label="Search" class="search" close={close}>
      <label>
        <Icon name="search" />
        <input
          role="combobox"
          aria-label="Search everything"
          aria-expanded={results.length > 0}
          aria-controls="results"
          aria-activedescendant={chosen < 0 ? undefined : `result-${chosen}`}
          placeholder="Search services, stacks, tasks, nodes and routes"
          autocomplete="off"
          spellcheck={false}
          maxLength={200}
          value={text}
          onInput={({ currentTarget }) => {
            setText(currentTarget.value);
            setChosen(0);
          }}
          onKeyDown={onKeyDown}
        />
        <kbd>Esc</kbd>
      </label>
      <ul id="results" role="listbox" aria-label="Results" hidden={results.length === 0}>
        {results.map((result, index) => (
          <li
            key={index}
            id={`result-${index}`}
            role="option"
            aria-selected={index === chosen}
            onClick={() => go(result)}
            onPointerMove={() => setChosen(index)}
          >
            <Icon name={result.icon} />
            <strong>{result.title}</strong>
            <span>{result.note}</span>
          </li>
        ))}
      </ul>
      {results.length === 0 && <p role="status">Nothing matches “{text}”.</p>}
    </Modal>
  );
}
