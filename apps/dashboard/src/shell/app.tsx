/** The frame around every screen: navigation, the state of the connection, dialogs. */
import { useEffect, useErrorBoundary } from 'preact/hooks';
import { useStatus } from '../api/cluster.js';
import { connectionState, staleSinceMs, stayConnected, type ConnectionState } from '../api/connection.js';
import { identity, logOut, session } from '../api/session.js';
import { Dialogs, notifyFailure } from '../components/dialog.js';
import { Icon, Logo } from '../components/icons.js';
import { Empty, IconButton, Page, Time } from '../components/parts.js';
import { ActivityScreen } from '../screens/activity.js';
import { AlertsScreen } from '../screens/alerts/alerts.js';
import { JobsScreen } from '../screens/jobs.js';
import { LoginScreen } from '../screens/login.js';
import { NodeScreen, NodesScreen } from '../screens/nodes.js';
import { OverviewScreen } from '../screens/overview.js';
import { RoutesScreen } from '../screens/routes.js';
import { ServiceScreen } from '../screens/service/service.js';
import { ServicesScreen } from '../screens/services.js';
import { StackScreen, StacksScreen } from '../screens/stacks.js';
import { TaskScreen } from '../screens/task.js';
import { VolumesScreen } from '../screens/volumes.js';
import { href, pathParts } from './router.js';
import { isSearching, Search, sections } from './search.js';
import { theme, toggleTheme } from './theme.js';

export function App() {
  const { value } = session;
  if (value.state === 'starting') return null;
  return value.state === 'out' ? <LoginScreen reason={value.reason} /> : <Frame />;
}

function Frame() {
  useEffect(() => void stayConnected(), []);
  const [section = '', name = '', tab = ''] = pathParts();
  return (
    <div class="frame">
      <a class="skip" href="#content">
        Skip to content
      </a>
      <Sidebar current={section === 'tasks' ? 'services' : section} />
      <main id="content" tabIndex={-1} class={staleSinceMs.value === undefined ? '' : 'stale'}>
        <ConnectionBanner />
        {identity.value && <Screen key={`${section}/${name}`} section={section} name={name} tab={tab} />}
      </main>
      <Search />
      <Dialogs />
    </div>
  );
}

function Screen({ section, name, tab }: { section: string; name: string; tab: string }) {
  const [error] = useErrorBoundary() as [Error | undefined, unknown];
  if (error !== undefined)
    return (
      <Page title="Error">
        <Empty icon="alert" title="This page failed">
          {error.message}. Reload it to try again.
        </Empty>
      </Page>
    );
  if (section === '') return <OverviewScreen />;
  if (section === 'services') return name ? <ServiceScreen name={name} tab={tab} /> : <ServicesScreen />;
  if (section === 'stacks') return name ? <StackScreen name={name} /> : <StacksScreen />;
  if (section === 'nodes') return name ? <NodeScreen id={name} /> : <NodesScreen />;
  if (section === 'tasks' && name) return <TaskScreen id={name} tab={tab} />;
  if (section === 'volumes') return <VolumesScreen />;
  if (section === 'routes') return <RoutesScreen />;
  if (section === 'jobs') return <JobsScreen />;
  if (section === 'alerts') return <AlertsScreen />;
  if (section === 'activity') return <ActivityScreen />;
  return (
    <Page title="Not found">
      <Empty icon="search" title="There is no such page">
        Go to the <a href={href()}>overview</a>, or press / to search.
      </Empty>
    </Page>
  );
}

const connectionWords: Record<ConnectionState, string> = {
  connecting: 'Connecting',
  live: 'Live',
  unreachable: 'Offline',
  'no-quorum': 'No quorum',
};

function Sidebar({ current }: { current: string }) {
  const problems = useStatus().data?.problems.length ?? 0;
  const state = connectionState.value;
  const { name, role, stacks } = identity.value ?? {};
  return (
    <header class="sidebar">
      <div class="brand">
        <a href={href()}>
          <Logo />
          Enxame
        </a>
        <span class={`connection ${state}`} role="status">
          {connectionWords[state]}
        </span>
      </div>
      <button
        type="button"
        class="search-button"
        aria-label="Search"
        aria-keyshortcuts="/"
        onClick={() => (isSearching.value = true)}
      >
        <Icon name="search" />
        <span>Search</span>
        <kbd aria-hidden="true">/</kbd>
      </button>
      <nav aria-label="Main">
        {sections.map(({ path, title, icon }) => (
          <a key={path} href={href(path)} aria-current={path === current ? 'page' : undefined}>
            <Icon name={icon} />
            {title}
            {path === '' && problems > 0 && (
              <span class="count">
                {problems}
                <span class="unseen"> problems</span>
              </span>
            )}
          </a>
        ))}
      </nav>
      <div class="account">
        <p title={name}>
          <strong>{name}</strong>
          <span>
            {role}
            {stacks && ` of ${stacks.join(', ')}`}
          </span>
        </p>
        <IconButton
          icon={theme.value === 'dark' ? 'sun' : 'moon'}
          label={`Switch to ${theme.value === 'dark' ? 'light' : 'dark'} theme`}
          run={toggleTheme}
        />
        <IconButton icon="exit" label="Log out" run={() => void logOut().catch(notifyFailure)} />
      </div>
    </header>
  );
}

function ConnectionBanner() {
  const state = connectionState.value;
  const sinceMs = staleSinceMs.value;
  if (state === 'live' || (state === 'connecting' && sinceMs === undefined)) return null;
  return (
    <div class={`banner ${state === 'connecting' ? 'warn' : 'bad'}`} role="alert">
      <Icon name="alert" />
      <p>
        {state === 'connecting' && <strong>The connection was lost. </strong>}
        {state === 'unreachable' && <strong>Cannot reach the manager at {location.host}. </strong>}
        {state === 'no-quorum' && (
          <>
            <strong>The cluster has no quorum. </strong>Containers keep running, but nothing can be changed.
            Run <code>enxame status</code> on a manager to see which managers are missing.{' '}
          </>
        )}
        {sinceMs !== undefined && (
          <>
            This page is stale: it was last updated at <Time at={sinceMs} clock />.{' '}
          </>
        )}
        Reconnecting…
      </p>
    </div>
  );
}
