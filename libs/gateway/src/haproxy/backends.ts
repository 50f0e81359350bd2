/**
 * A route's backend and its servers. A service whose traffic may be split has a second backend for the clients of the new
 * revision. There the new tasks have weight 0 and are picked by name, and the old tasks have weight 1, so that HAProxy's
 * retry of a failed request lands on an old task.
 */
import { joinHostPort, memoized } from '#libs/model';
import {
  clientLeftStatus,
  type Backend,
  type EndpointsItem,
  type GatewayEndpoint,
  type GatewayHost,
  type Route,
  type Server,
  type Target,
} from '../contract.js';
import { listenerKey, targetFor } from '../table/listeners.js';
import { errorRules } from './error-pages.js';
import { middlewareRules } from './middleware-rules.js';
import { backendName, mapFiles, newSide, serverName, upgradeSide } from './names.js';
import { answer, digest, formatWord, section, word } from './text.js';

export const bucketCookie = 'enxame_bucket';
export const bucketCount = 10_000;
/** Added to a route's name in `mapFiles.splits` while its new revision is known to fail. */
export const failingMark = '.failing';
/** `new` or `old` picks a side, which is how a version without traffic is tested. */
export const versionHeader = 'enxame-version';
/** A client that is not a node must send the rollout's key with `versionHeader`. */
export const keyHeader = 'enxame-key';
/** Added to a route's name in `mapFiles.picks` for that key. */
export const keyMark = '.key';

/** The key is secret from anyone without API access, because a revision's ID is random. */
export const rolloutKeyOf = (revisionId: string): string => digest(['rollout', revisionId]);

/**
 * Offers HTTP/2 to tasks with TLS, because gRPC needs it. The backend for `Upgrade` requests omits this option, because
 * few servers can upgrade an HTTP/2 stream.
 */
const offerHttp2 = ' alpn h2,http/1.1 ws h1';

export interface RenderedRoute {
  backends: [name: string, backend: Backend][];
  /** Entries for `mapFiles.splits` and `mapFiles.picks`. */
  splits?: [string, string][];
  picks?: [string, string][];
}

const sectionsOf = memoized((route: Route): { main: string; forNewSide?: string; forUpgrades?: string } => {
  const name = backendName(route);
  const { target } = route;
  const { lines, tables } = middlewareRules(route.middlewares, name);
  if (target === undefined)
    return {
      main: tables + section(`backend ${name}`, [...lines, `http-request ${answer(418, "I'm a teapot")}`]),
    };
  const shared = [...lines, ...holdingLines(route), ...targetLines(target)];
  const main = tables + section(`backend ${name}`, [...shared, stickyLine(target)]);
  return {
    main,
    ...(target.splits && {
      forNewSide: section(`backend ${name}${newSide}`, [...shared, ...newSideLines(target)]),
    }),
    ...(target.protocol === 'https' && {
      forUpgrades: section(`backend ${name}${upgradeSide}`, [...shared, stickyLine(target)]),
    }),
  };
});

/** Holds a request that passed the frontend before its service was paused, and then waited, as for authentication. */
function holdingLines({ middlewares }: Route): string[] {
  const isPaused = `{ be_name,map_str(${mapFiles.paused}) -m found }`;
  if (!middlewares.some(({ kind }) => kind === 'forward-auth'))
    return [`http-request lua.hold if { nbsrv eq 0 } ${isPaused}`];
  // Forward auth can take so long that the route has its next task by then, which may not listen yet.
  return [
    `http-request lua.hold if ${isPaused}`,
    `http-request return status ${clientLeftStatus} if { var(req.abandoned) -m found }`,
  ];
}

function targetLines(target: Target): (string | false | undefined)[] {
  const { timeoutMs, healthCheck: check } = target;
  const cookie = `${bucketCookie}=%[var(txn.drawn)]; Path=/; HttpOnly; SameSite=Lax`;
  return [
    // A running server cannot change its port or options. Putting them in a comment makes a change cause a reload.
    `# servers: ${target.port ?? 'exposed port'} ${targetOptions(target).join(' ')}`,
    timeoutMs !== undefined && `timeout server ${timeoutMs}`,
    ...errorRules(503, '{ nbsrv eq 0 }'),
    target.splits &&
      `http-after-response add-header set-cookie ${word(cookie)} if { var(txn.drawn) -m found }`,
    // Forbid caching, or a cache would give everybody the version that a tester has chosen.
    target.splits && 'http-after-response set-header cache-control no-store if { var(txn.chosen) -m found }',
    target.host && `http-request set-header host ${formatWord(target.host)}`,
    check && 'option httpchk',
    check &&
      `http-check send meth ${word(check.method)} uri ${word(check.path)} ver HTTP/1.1 hdr host ${formatWord(check.host ?? 'localhost')}`,
    check && `http-check expect status ${check.status ?? '200-399'}`,
    check && `timeout check ${check.timeoutMs}`,
  ];
}

function stickyLine({ sticky }: Target): string | undefined {
  const attributes = sticky?.attributes.map((attribute) => ` attr ${word(attribute)}`).join('');
  return sticky && `cookie ${word(sticky.name)} insert indirect nocache${attributes}`;
}

function newSideLines({ sticky }: Target): string[] {
  return [
    // Not leastconn: with it, HAProxy 3.0 hangs after a server of weight 0 is added, used and deleted at run time.
    'balance roundrobin',
    'retries 1',
    'retry-on conn-failure empty-response junk-response 500 501 502 503 504',
    // Do not retry for a tester who asks for the new version, and so wants to see its errors.
    `http-request disable-l7-retry if { req.hdr(${versionHeader}) -m found }`,
    // This turns off `redispatch`, which would send the request to an old task after a refused connection.
    `force-persist if { req.hdr(${versionHeader}) -m found }`,
    `http-request set-var(req.count) be_name,map_str_int(${mapFiles.splits},1)`,
    `http-request ${answer(503, 'The new version has no running task')} if { var(req.count) -m int eq 0 } { req.hdr(${versionHeader}) -m found }`,
    `http-request set-var(req.pick) ${sticky ? 'var(req.bucket)' : `rand(${bucketCount})`},mod(req.count)`,
    `http-request set-var(txn.picked) be_name,concat(.,req.pick),map_str(${mapFiles.picks})`,
    // If the picked server was just removed, an old task answers. Return 502 then, so that a tester does not take it
    // for a new one.
    `http-request set-var(txn.tests_new) bool(1) if { req.hdr(${versionHeader}) -m found } { var(txn.picked) -m found }`,
    `http-response ${answer(502, 'The new version does not accept connections')} if { var(txn.tests_new) -m found } !{ srv_name -m end ${newSide} }`,
    'use-server %[var(txn.picked)] if TRUE',
  ];
}

export const caFile = (pem: string): string => `ca-${digest(pem)}.pem`;

function targetOptions({ protocol, verifies, healthCheck: check }: Target): string[] {
  // Tasks have no certificate that a gateway could verify.
  const trust = verifies ? `required ca-file ${caFile(verifies.caPem)} sni str(${verifies.name})` : 'none';
  return [
    ...{ http: [], h2c: ['proto h2'], https: [`ssl verify ${trust}${offerHttp2}`] }[protocol],
    ...(check ? [`check inter ${check.intervalMs} fall 1 rise 1`] : []),
    // A check does not inherit TLS if its server was added at run time, or if the check has its own port.
    ...(check && protocol === 'https' ? ['check-ssl check-alpn h2,http/1.1'] : []),
    ...(check?.port ? [`port ${check.port}`] : []),
  ];
}

export function renderRoute(
  route: Route,
  item: EndpointsItem | undefined,
  { source, nodeId }: Pick<GatewayHost, 'source' | 'nodeId'>,
): RenderedRoute {
  const { target } = route;
  const name = backendName(route);
  const { main, forNewSide, forUpgrades } = sectionsOf(route);
  const backend = (text: string, servers: Server[]): Backend => ({
    route: route.name,
    ...(target && { serviceId: target.serviceId }),
    section: text,
    servers,
  });
  if (target === undefined) return { backends: [[name, backend(main, [])]] };
  const serverOf = (endpoint: GatewayEndpoint, more: string | undefined, suffix = ''): Server => {
    const own = targetFor(target, endpoint);
    return {
      // A task's own listener can change without a reload, but a running server cannot be changed. So the listener is
      // part of the server's name.
      name: serverName(endpoint) + (own === target ? '' : `.${listenerKey(own)}`) + suffix,
      taskId: endpoint.taskId,
      address: joinHostPort(endpoint.address, own.port ?? (endpoint.exposedPort as number)),
      options: [...targetOptions(own), source && !endpoint.isOnHost && `source ${source}`, more]
        .filter(Boolean)
        .join(' '),
      isChecked: target.healthCheck !== undefined,
    };
  };
  const reachable = (item?.endpoints ?? []).filter(
    (endpoint) => targetFor(target, endpoint).port ?? endpoint.exposedPort,
  );
  const { revisionId, percent = 0, isFailing } = (target.splits && item?.traffic) || {};
  const fresh = reachable.filter((endpoint) => endpoint.revisionId === revisionId);
  const old = reachable.filter((endpoint) => endpoint.revisionId !== revisionId);
  const isSplit = fresh.length > 0 && old.length > 0;
  const cookieOf = ({ taskId }: GatewayEndpoint) => target.sticky && `cookie ${digest(taskId)}`;
  // A backup server gets requests only from its sticky clients, or while no other server is healthy.
  const servers = (isSplit ? old : reachable).map((endpoint) =>
    item?.prefersLocal && endpoint.nodeId !== nodeId
      ? serverOf(endpoint, `${cookieOf(endpoint) ?? ''} backup`.trim(), '.far')
      : serverOf(endpoint, cookieOf(endpoint)),
  );
  const backends: RenderedRoute['backends'] = [[name, backend(main, servers)]];
  if (forUpgrades !== undefined) {
    const overHttp1 = servers.map((server) => ({
      ...server,
      options: server.options.replace(offerHttp2, ''),
    }));
    backends.push([name + upgradeSide, backend(forUpgrades, overHttp1)]);
  }
  if (forNewSide === undefined) return { backends };
  const picked = isSplit ? fresh.map((endpoint) => serverOf(endpoint, 'weight 0', newSide)) : [];
  // Add servers even without a split, because a request may have chosen this backend just before the split ended.
  const fallbacks = (isSplit ? old : reachable).map((endpoint) => serverOf(endpoint, undefined));
  backends.push([name + newSide, backend(forNewSide, [...picked, ...fallbacks])]);
  // Add the entries even without a new task, so that a tester who asks for the new version is not answered by the old
  // one.
  if (revisionId === undefined || old.length === 0) return { backends };
  return {
    backends,
    picks: [
      [name + keyMark, rolloutKeyOf(revisionId)],
      ...picked.map((server, index): [string, string] => [`${name}${newSide}.${index}`, server.name]),
    ],
    splits: [
      [name + newSide, String(picked.length)],
      [name, String(isSplit ? Math.round((percent * bucketCount) / 100) : 0)],
      ...(isFailing ? [[name + failingMark, '1'] as [string, string]] : []),
    ],
  };
}
