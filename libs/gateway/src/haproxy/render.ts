/** Renders routes and endpoints into the desired state of a gateway's HAProxy. */
import { extended, memoized, type ServiceId } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import type {
  Backend,
  DesiredState,
  EndpointsItem,
  GatewayInput,
  MapEntries,
  Route,
  RoutesItem,
} from '../contract.js';
import { luaScript } from './ask.js';
import { caFile, renderRoute, type RenderedRoute } from './backends.js';
import { errorPageFiles } from './error-pages.js';
import { fixedSections, routeDefaults } from './frontends.js';
import { repairScript } from './message-syntax.js';
import { backendName, gatewayFiles, mapFiles } from './names.js';
import { originalsMap } from './original-paths.js';
import { routeMapOf, type RouteMap } from './route-map.js';
import { digest } from './text.js';

/** The part of the state that depends on routes and settings, but not on tasks or certificates. */
interface Layout
  extends Pick<GatewayInput, 'host' | 'settings' | 'routes'>,
    Pick<DesiredState, 'checks' | 'cas'> {
  /** The routes that have a backend. */
  open: Route[];
  map: RouteMap;
  head: string;
  maps: [string, MapEntries][];
}

interface Memory {
  layout: Layout;
  rendered: Map<Route, RenderedRoute & { from: EndpointsItem | undefined }>;
}

const memories = new WeakMap<DesiredState, Memory>();

/** The result does not depend on `previous`, which only saves work and keeps unchanged parts identical. */
export function renderGateway(given: GatewayInput, previous?: DesiredState): DesiredState {
  const { paused = new Set<ServiceId>() } = given;
  const input =
    paused.size === 0 ? given : { ...given, routes: given.routes.map((item) => withHolds(item, paused)) };
  const before = previous && memories.get(previous);
  const layout = before && fits(before.layout, input) ? before.layout : layoutOf(input, before?.layout);
  const { source, nodeId } = before?.layout.host ?? {};
  const reusable =
    source === input.host.source && nodeId === input.host.nodeId ? before?.rendered : undefined;
  const rendered: Memory['rendered'] = new Map();
  const backends = new Map<string, Backend>();
  const [splits, picks] = [new Map<string, string>(), new Map<string, string>()];
  for (const route of layout.open) {
    const from = route.target && input.endpoints.get(route.target.serviceId);
    const known = reusable?.get(route);
    const each =
      known && known.from === from ? known : extended(renderRoute(route, from, input.host), { from });
    rendered.set(route, each);
    for (const [name, backend] of each.backends) backends.set(name, backend);
    for (const [key, value] of each.splits ?? []) splits.set(key, value);
    for (const [key, value] of each.picks ?? []) picks.set(key, value);
  }
  const maps: [string, MapEntries][] = [
    // This map comes first, so that its entries exist before the route map sends requests to a paused backend.
    [
      mapFiles.paused,
      new Map(
        layout.open
          .filter((route) => leadsTo(route, paused) && !given.resumed?.has(route.name))
          .map((route) => [backendName(route), '1']),
      ),
    ],
    ...layout.maps,
    [mapFiles.node, new Map(input.isShuttingDown ? [['shutting-down', '1']] : [])],
    [mapFiles.nodeAddresses, new Map(input.settings.nodeAddresses?.map((address) => [address, '1']))],
    [mapFiles.picks, picks],
    [mapFiles.splits, splits],
    [mapFiles.certified, hostMap(input.certifiedNames, previous?.maps.get(mapFiles.certified))],
    [mapFiles.challenged, hostMap(input.challengedNames, previous?.maps.get(mapFiles.challenged))],
  ];
  const state: DesiredState = {
    structure:
      previous && layout === before?.layout
        ? previous.structure
        : layout.head + Array.from(backends.values(), ({ section }) => section).join(''),
    backends,
    maps: new Map(maps.map(([file, entries]) => [file, unchangedOr(entries, previous?.maps.get(file))])),
    checks: layout.checks,
    cas: layout.cas,
  };
  memories.set(state, { layout, rendered });
  return state;
}

function leadsTo({ target }: Route, services: ReadonlySet<ServiceId>): boolean {
  return target !== undefined && services.has(target.serviceId);
}

const holding = memoized(
  (item: RoutesItem): RoutesItem => ({
    ...item,
    routes: item.routes.map((route) =>
      route.target ? { ...route, target: { ...route.target, holds: true } } : route,
    ),
  }),
);

/**
 * Enables holding on the routes to paused services, because requests to a route that never holds skip most frontend
 * rules. This change needs no reload.
 */
function withHolds(item: RoutesItem, paused: ReadonlySet<ServiceId>): RoutesItem {
  return item.routes.some((route) => leadsTo(route, paused)) ? holding(item) : item;
}

function fits(layout: Layout, { host, settings, routes }: GatewayInput): boolean {
  return (
    routes.length === layout.routes.length &&
    routes.every((item, index) => item === layout.routes[index]) &&
    isDeepStrictEqual([host, settings], [layout.host, layout.settings])
  );
}

function layoutOf({ host, settings, routes: items }: GatewayInput, previous: Layout | undefined): Layout {
  // Sorted, so that the order in which items arrived causes no reload.
  const routes = items.flatMap((item) => item.routes).sort((a, b) => (a.name < b.name ? -1 : 1));
  const open = routes.filter(({ isClosed }) => !isClosed);
  const map = routeMapOf(routes, previous?.map);
  const marked = (has: (route: Route) => unknown): MapEntries =>
    new Map(open.filter(has).map((route) => [backendName(route), '1']));
  const checks = open
    .flatMap(({ middlewares }) => middlewares)
    .filter((each) => each.kind === 'basic-auth' || each.kind === 'forward-auth' || each.kind === 'login');
  return {
    host,
    settings,
    routes: [...items],
    open,
    map,
    // The comment makes a new script or source address cause a reload.
    head: `# ${digest([luaScript, repairScript, host.source])}\n${fixedSections({ host, settings }, map.choices)}${routeDefaults(settings, routes)}`,
    maps: [
      [mapFiles.routes, map.routes],
      [mapFiles.sites, map.sites],
      [mapFiles.redirects, marked((route) => route.redirectsToHttps)],
      [mapFiles.originals, originalsMap(open)],
      [mapFiles.holds, marked((route) => route.target?.holds)],
    ],
    checks: new Map(checks.map((check) => [digest(check), check])),
    cas: new Map(
      open.flatMap(({ target }) =>
        target?.verifies ? [[caFile(target.verifies.caPem), target.verifies.caPem]] : [],
      ),
    ),
  };
}

function hostMap(names: ReadonlySet<string>, previous: MapEntries | undefined): MapEntries {
  if (previous?.size === names.size && [...names].every((name) => previous.has(name))) return previous;
  return new Map([...names].filter((name) => /^[\w*.:-]+$/.test(name)).map((name) => [name, '1']));
}

function unchangedOr(entries: MapEntries, previous: MapEntries | undefined): MapEntries {
  if (previous === entries || previous?.size !== entries.size) return entries;
  for (const [key, value] of entries) if (previous.get(key) !== value) return entries;
  return previous;
}

/** The files that HAProxy reads when it starts or reloads, by name, except for the certificates. */
export function filesOf(state: DesiredState): Map<string, string> {
  const backends = Array.from(state.backends.values(), ({ section, servers }) =>
    servers.reduce(
      (text, { name, address, options }) => `${text}  server ${name} ${address} ${options}\n`,
      section,
    ),
  );
  const sectionBytes = [...state.backends.values()].reduce((sum, { section }) => sum + section.length, 0);
  const head = state.structure.slice(0, state.structure.length - sectionBytes);
  const files = new Map<string, string>([
    [gatewayFiles.config, head + backends.join('')],
    [gatewayFiles.lua, luaScript + repairScript],
    ...errorPageFiles,
    ...state.cas,
  ]);
  for (const [file, entries] of state.maps)
    files.set(file, Array.from(entries, ([key, value]) => `${key} ${value}\n`).join(''));
  return files;
}
