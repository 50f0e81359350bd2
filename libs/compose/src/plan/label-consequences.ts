/** Describes what a service loses when its labels or ports change: who may reach it, where, and what protects its data. */
import { bindingKey, serviceLabels, settingsOf, type PortConfig, type ServiceSpec } from '#libs/model';

type Line = string | false | undefined;

const portsNamedMax = 10;

export function labelConsequences(before: ServiceSpec, after: ServiceSpec): string[] {
  const dropped = sitesOf(before).filter((site) => !sitesOf(after).some((kept) => covers(kept, site)));
  return [
    ...(sitesOf(after).length > 0 ? lostGuards(before, after) : []),
    dropped.length > 0 && `no longer answers at ${dropped.join(', ')}`,
    ...openedPortLines(before, after),
    ...portLines(before, after),
    ...backupLines(before, after),
    ...standbyLines(before, after),
  ].filter((each) => typeof each === 'string');
}

/** The guards that the sites of `before` do not have when `after` serves them, which may be another service. */
export function lostGuards(before: ServiceSpec, after: ServiceSpec): string[] {
  const [old, next] = [settingsOf(before).http, settingsOf(after).http];
  return [
    addressLine('sites', old.allow, next.allow),
    old.auth !== undefined && next.auth === undefined && 'its sites no longer ask for a login',
    old.sites &&
      next.sites &&
      old.redirects &&
      !next.redirects &&
      'its sites are also served over plain HTTP',
    ...traefikGuardLines(before, after),
  ].filter((each) => typeof each === 'string');
}

function addressLine(what: string, old?: readonly string[], next?: readonly string[]): Line {
  const isOpen = (ranges?: readonly string[]): boolean => ranges?.includes('0.0.0.0/0') ?? true;
  if (isOpen(next)) return !isOpen(old) && `its ${what} open to every address`;
  if (isOpen(old)) return `its ${what} admit only ${next!.join(', ')}`;
  return (
    old!.toSorted().join() !== next!.toSorted().join() &&
    `its ${what} admit ${next!.join(', ')} instead of ${old!.join(', ')}`
  );
}

/** Host names, with their paths if they come from `enxame.http`. */
function sitesOf(spec: ServiceSpec): string[] {
  const { sites = [], redirectFrom = [] } = settingsOf(spec).http;
  const traefikHosts = [...traefikValues(spec, /^routers\.(.+)\.rule$/i).values()].flatMap((rule) =>
    (rule.match(/\bHost\([^)]*\)/gi) ?? []).flatMap((call) => call.match(/(?<=[`"])[\w.*-]+(?=[`"])/g) ?? []),
  );
  const own = sites.map(({ host, path }) => host + path);
  return [...new Set([...own, ...redirectFrom, ...traefikHosts.map((host) => host.toLowerCase())])];
}

function covers(kept: string, site: string): boolean {
  return (
    kept === '*' || [site, site.replace(/^[^.]+/, '*')].some((each) => `${each}/`.startsWith(`${kept}/`))
  );
}

/** The values of the labels below `traefik.http.` that match, by the pattern's first group. */
function traefikValues({ Labels = {} }: ServiceSpec, pattern: RegExp): Map<string, string> {
  if (/^false$/i.test(Labels['traefik.enable'] ?? '')) return new Map();
  return new Map(
    Object.entries(Labels).flatMap(([label, value]) => {
      const name = /^traefik\.http\./i.test(label) && pattern.exec(label.slice('traefik.http.'.length))?.[1];
      return name ? [[name, value] as const] : [];
    }),
  );
}

/** A middleware may be defined on another service, so every one that a router gives up is named, guard or not. */
function traefikGuardLines(before: ServiceSpec, after: ServiceSpec): Line[] {
  const both = (pattern: RegExp) => [traefikValues(before, pattern), traefikValues(after, pattern)] as const;
  const listOf = (text = ''): string[] =>
    text.split(',').flatMap((each) => each.trim().replace(/@(swarm|docker)$/, '') || []);
  const [oldLists, nextLists] = both(/^routers\.(.+)\.middlewares$/i);
  const routers = traefikValues(after, /^routers\.([^.]+)\./i);
  const lost = [...oldLists].flatMap(([router, list]) => {
    // A router that is gone may have been renamed.
    const kept = listOf(routers.has(router) ? nextLists.get(router) : [...nextLists.values()].join());
    return listOf(list).filter((name) => !kept.includes(name));
  });
  const [oldRanges, nextRanges] = both(/^middlewares\.(.+)\.ip(?:allow|white)list\.sourcerange$/i);
  const [oldRules, nextRules] = both(/^routers\.(.+)\.rule$/i);
  // Requests for the earlier path may go to another router, which need not have these middlewares.
  const moved = [...oldRules].filter(
    ([router, rule]) =>
      oldLists.has(router) && /Path/i.test(rule) && (nextRules.get(router) ?? rule) !== rule,
  );
  return [
    ...moved.map(
      ([router, rule]) => `its middlewares for ${rule} now apply to ${nextRules.get(router)} instead`,
    ),
    ...Array.from(new Set(lost), (name) => `its requests no longer pass the middleware ${name}`),
    ...Array.from(
      oldRanges,
      ([name, ranges]) =>
        nextRanges.has(name) &&
        addressLine(`sites behind ${name}`, listOf(ranges), listOf(nextRanges.get(name))),
    ),
  ];
}

/** The published ports that have neither an address nor an allow list. */
export function publicPortsOf(spec: ServiceSpec): PortConfig[] {
  const { allow, bindings } = settingsOf(spec).ports;
  if (allow?.includes('0.0.0.0/0') === false) return [];
  return (spec.EndpointSpec?.Ports ?? []).filter((port) => !bindings?.has(bindingKey(port)));
}

/** `portLines` has the ports that were published before, but privately. */
export function openedPortLines(before: ServiceSpec | undefined, after: ServiceSpec): string[] {
  const old = new Set(before?.EndpointSpec?.Ports?.map(bindingKey));
  const opened = publicPortsOf(after)
    .map(bindingKey)
    .filter((key) => !old.has(key))
    .map((key) => key.replace(/^:/, 'a port for '));
  const named = opened.length > portsNamedMax ? `${opened.length} ports` : opened.join(', ');
  return opened.length === 0 ? [] : [`opens ${named} to everybody who can reach the nodes`];
}

/** The limits on who may reach the ports of `before` that no longer hold when `after`, another service, publishes them. */
export function lostPortGuards(before: ServiceSpec, after: ServiceSpec): string[] {
  const [_closed, ...guards] = portLines(before, after);
  return guards.filter((each) => typeof each === 'string');
}

function portLines(before: ServiceSpec, after: ServiceSpec): Line[] {
  const portsOf = ({ EndpointSpec }: ServiceSpec): string[] =>
    (EndpointSpec?.Ports ?? []).flatMap(({ PublishedPort, Protocol }) =>
      PublishedPort ? `${PublishedPort}/${Protocol || 'tcp'}` : [],
    );
  const [old, next] = [settingsOf(before).ports, settingsOf(after).ports];
  const closed = portsOf(before).filter((port) => !portsOf(after).includes(port));
  const unbound = portsOf(after).filter((port) => old.bindings?.has(port) && !next.bindings?.has(port));
  const hasPorts = [before, after].every(({ EndpointSpec }) => EndpointSpec?.Ports?.length);
  return [
    closed.length > 0 && `no longer publishes ${closed.join(', ')}`,
    unbound.length > 0 && `publishes ${unbound.join(', ')} on every address of the nodes`,
    hasPorts && addressLine('published ports', old.allow, next.allow),
  ];
}

function backupLines(before: ServiceSpec, after: ServiceSpec): Line[] {
  const [old, next] = [settingsOf(before).backup, settingsOf(after).backup];
  if (old.schedule === undefined) return [];
  if (next.schedule === undefined) return ['its volumes are no longer backed up'];
  const keepText = (spec: ServiceSpec) =>
    serviceLabels.backup.keep.textIn(spec) ?? serviceLabels.backup.keep.default;
  const keepsFewer = Object.entries(old.keep).some(
    ([period, count]) => (next.keep[period as keyof typeof next.keep] ?? 0) < count,
  );
  const excluded = (next.exclude ?? []).filter((path) => !old.exclude?.includes(path));
  return [
    keepsFewer &&
      `its older backups may be deleted, because it keeps ${keepText(after)} instead of ${keepText(before)}`,
    excluded.length > 0 && `its backups leave out ${excluded.join(', ')}`,
    old.drill !== undefined && next.drill === undefined && 'its backups are no longer tested',
  ];
}

function standbyLines(before: ServiceSpec, after: ServiceSpec): Line[] {
  const [old, next] = [settingsOf(before).standby, settingsOf(after).standby];
  if (old.intervalMs === undefined) return [];
  if (next.intervalMs === undefined) return ['its volumes no longer have a standby'];
  return [
    old.failover === 'auto' && next.failover !== 'auto' && 'its standby no longer takes over by itself',
  ];
}
