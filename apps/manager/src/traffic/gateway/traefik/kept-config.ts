/** Decides which of Traefik's options the cluster keeps, and reports the features that are not migrated. Pure. */
import {
  declarationOf,
  isKeptOption,
  isMoved,
  originOf,
  privateAddress,
  publicPortOf,
  quoted,
  traefikSetup,
  type DeclaredRoute,
  type TraefikConfig,
} from '#libs/gateway';
import { invalidArgument, type ServiceSpec } from '#libs/model';
import { valueIn, type Option } from './option-formats.js';
import { isGatewayPort, publishesGatewayPort, type Sources } from './traefik-sources.js';

const optionBytesMax = 500_000;
const defaultTlsOptions = /^tls\.options\.default(?:\.|$)/i;
/** The usual ways to write a rule that matches every request. */
const catchAll =
  /^(?:HostRegexp\([`"](?:\{\w+:(?:\.|\[a-z[\w.-]*\])[+*]\}|\^?\.[+*]\$?)[`"]\)|PathPrefix\([`"]\/[`"]\))$/i;

/** Traefik options that the gateway ignores. Each causes a warning, because visitors or operators would notice. */
const droppedOptions: [RegExp, string][] = [
  [/^entryPoints\.[^.]+\.transport\./i, "the entry points' timeouts"],
  [/^entryPoints\.[^.]+\.http3/i, 'HTTP/3'],
  [
    /^(?:http\.)?serversTransports?\./i,
    'the certificates and timeouts for connections to tasks (serversTransport)',
  ],
  [/^accessLog/i, 'the access log'],
  [/^metrics/i, 'metrics'],
  [/^tracing/i, 'tracing'],
];

/** Each source that was found replaces the options that `before` has from that source. */
export function importedConfig(
  before: TraefikConfig,
  spec: ServiceSpec | undefined,
  { startup, dynamic, usersFiles }: Sources,
): TraefikConfig {
  const earlier = (pattern: RegExp) => Object.entries(before.options).filter(([name]) => pattern.test(name));
  const options = [
    ...(startup.length > 0 ? startupOptions(startup, spec) : earlier(/^(?:entryPoints|providers|core)\./i)),
    // Every router uses the default TLS options, so keep them if a later file omits them. Dropping them could expose
    // those routers.
    ...(valueIn(dynamic, defaultTlsOptions) === undefined ? earlier(defaultTlsOptions) : []),
    ...(dynamic.length > 0
      ? dynamic.map(([name, value]): Option => [name.replace(/^http\.middlewares\.[^.]+/i, '$&@file'), value])
      : earlier(/^(?:tls|http\.middlewares\.[^.]+@file)\./i)),
    ...(spec ? sharedMiddlewares(spec) : earlier(/^http\.middlewares\.[^.@]+\./i)),
    ...earlier(/^usersFiles\./i),
    ...usersFiles.map(([path, users]): Option => [`usersFiles.${path}`, users]),
  ].filter(([name]) => isKeptOption(name));
  const config = checked(options, spec ? originOf(spec) : before.service);
  const redirects = catchAllRedirects(config, [
    ...routersIn(config, spec?.Labels),
    ...fileRouters(config, dynamic),
  ]);
  return checked([...options, ...redirects.flatMap((each) => each.options)], config.service);
}

/** `unset` also removes the options below each name. */
export function editedConfig(
  before: TraefikConfig,
  set: readonly Option[],
  unset: readonly string[],
): TraefikConfig {
  const isBelow = (name: string, prefix: string) =>
    `${name}.`.toLowerCase().startsWith(`${prefix}.`.toLowerCase());
  const options = Object.entries(before.options);
  for (const prefix of unset)
    if (!options.some(([name]) => isBelow(name, prefix)))
      throw invalidArgument(`the Traefik option ${quoted(prefix)} is not set`);
  const added = set.map(inSwarmProvider);
  for (const [name] of added)
    if (!isKeptOption(name))
      throw invalidArgument(`the gateway does not use the Traefik option ${quoted(name)}`);
  const left = options.filter(([name]) => !unset.some((prefix) => isBelow(name, prefix)));
  return withoutMovedPorts(before, checked([...left, ...added], before.service));
}

/**
 * Keeps entry points private instead of moving them to a gateway port: a firewall may hide port 8080, but not port 80.
 * An entry point that is already served stays public.
 */
export function withoutMovedPorts(before: TraefikConfig, config: TraefikConfig): TraefikConfig {
  const movedIn = (each: TraefikConfig) => traefikSetup(each).entryPoints.filter(isMoved);
  const served = movedIn(before);
  const moved = movedIn(config).find(
    ({ name, address }) => !served.some((each) => each.name === name && each.address === address),
  );
  if (moved === undefined) return config;
  const option: Option = [`entryPoints.${moved.name}.address`, privateAddress(moved.address)];
  // Repeat, because another entry point with a conventional name may take over the port.
  return withoutMovedPorts(before, checked([...Object.entries(config.options), option], config.service));
}

/**
 * In a gradual migration, Traefik gives up a port that the gateway then serves. Reading Traefik's service again must
 * not close that port.
 */
export function withServedPorts(before: TraefikConfig, config: TraefikConfig): TraefikConfig {
  if (before.service?.name !== config.service?.name) return config;
  const now = traefikSetup(config).entryPoints;
  const kept = traefikSetup(before).entryPoints.flatMap(({ name, address, scheme }): Option[] => {
    const isClosed = now.some((each) => each.name === name && each.address?.startsWith('private:'));
    const isFree = scheme !== undefined && now.every((each) => each.scheme !== scheme);
    return address && isClosed && isFree ? [[`entryPoints.${name}.address`, address]] : [];
  });
  return checked([...Object.entries(config.options), ...kept], config.service);
}

/** The options as they would be if the admin made the unpublished entry points public. */
export function withOpenedPorts(config: TraefikConfig): TraefikConfig {
  const options = Object.entries(config.options).map(
    ([name, value]): Option => [name, value.replace(/^private(?=:\d+$)/, '')],
  );
  return checked(options, config.service);
}

/**
 * Validates the options and removes duplicates. Of two names that differ only in case, the later one wins. User-chosen
 * names, such as a middleware's, are case-sensitive.
 */
function checked(all: readonly Option[], service: TraefikConfig['service']): TraefikConfig {
  const keyOf = (name: string) => `${name.toLowerCase()} ${/^(?:http|tls)\.\w+\.([^.]+)/i.exec(name)?.[1]}`;
  const options = Object.fromEntries(new Map(all.map((option) => [keyOf(option[0]), option])).values());
  if (Buffer.byteLength(JSON.stringify(options)) > optionBytesMax)
    throw invalidArgument(`Traefik's options take more than ${optionBytesMax} bytes`);
  const config = { options, ...(service && { service }) };
  traefikSetup(config);
  return config;
}

export function sharedMiddlewares({ Labels = {} }: ServiceSpec): Option[] {
  return Object.entries(Labels)
    .filter(([label]) => /^traefik\.http\.middlewares\./i.test(label))
    .map(([label, value]) => [label.slice('traefik.'.length), value]);
}

/** Traefik 2 reads Swarm's services with its Docker provider. */
function inSwarmProvider([name, value]: Option): Option {
  return [name.replace(/^providers\.docker/i, 'providers.swarm'), value];
}

function startupOptions(startup: readonly Option[], spec: ServiceSpec | undefined): Option[] {
  const hasSwarm = (options: readonly Option[]) => valueIn(options, /^providers\.swarm/i) !== undefined;
  const options = hasSwarm(startup) ? startup : startup.map(inSwarmProvider);
  const defaults: Option[] = [];
  if (hasSwarm(options)) defaults.push(['providers.swarm.exposedByDefault', 'true']);
  if (valueIn(startup, /^providers\.docker\.swarmMode$/i) !== undefined)
    defaults.push(['core.defaultRuleSyntax', 'v2']);
  const ports = (spec?.EndpointSpec?.Ports ?? []).filter(({ Protocol }) => Protocol !== 'udp');
  // Use the published port, because that is the port that visitors connect to.
  const published = (address: string): string => {
    const all = ports.flatMap(
      (each) => (each.TargetPort === publicPortOf(address) && each.PublishedPort) || [],
    );
    const port = all.find(isGatewayPort) ?? all[0];
    if (port !== undefined) return `:${port}`;
    const isInternal = spec && publishesGatewayPort(spec) && isGatewayPort(publicPortOf(address));
    return isInternal ? privateAddress(address) : address;
  };
  return [
    ...defaults,
    ...options.map(([name, value]): Option => [name, /\.address$/i.test(name) ? published(value) : value]),
  ];
}

export function routersIn(config: TraefikConfig, Labels: ServiceSpec['Labels']): DeclaredRoute[] {
  const traefik = { ...traefikSetup(config), constraints: undefined };
  return declarationOf({ Name: 'traefik', Labels, TaskTemplate: {} }, { readsTraefikLabels: true, traefik })
    .routes;
}

export function fileRouters(config: TraefikConfig, dynamic: readonly Option[]): DeclaredRoute[] {
  const labels = dynamic.flatMap(([name, value]) =>
    /^http\.routers\./i.test(name) ? [[`traefik.${name}`, value]] : [],
  );
  if (labels.length === 0) return [];
  return routersIn(config, { 'traefik.enable': 'true', ...Object.fromEntries(labels) }).map((route) => ({
    ...route,
    name: route.name.replace(/@swarm$/, '@file'),
  }));
}

/** A router that redirects every request to HTTPS is kept as a redirect of the entry point. */
export function catchAllRedirects(
  config: TraefikConfig,
  routers: readonly DeclaredRoute[],
): { router: string; options: Option[] }[] {
  const { entryPoints, middlewares } = traefikSetup(config);
  const plain = entryPoints.find(({ scheme }) => scheme === 'http');
  return routers.flatMap(({ name, rules: [rule], schemes, middlewares: names }) => {
    const redirect = names
      .flatMap((each) => (middlewares.get(each) ?? middlewares.get(`${each}@file`))?.value ?? [])
      .find((step) => step.kind === 'redirect-scheme');
    if (
      !plain ||
      !rule ||
      !catchAll.test(rule.text) ||
      !schemes.includes('http') ||
      redirect?.scheme !== 'https'
    )
      return [];
    const prefix = `entryPoints.${plain.name}.http.redirections.entryPoint`;
    const options: Option[] = [
      [`${prefix}.to`, ':443'],
      [`${prefix}.permanent`, String(redirect.isPermanent)],
      [`${prefix}.priority`, String(rule.priority)],
    ];
    return { router: name, options: plain.redirect ? [] : options };
  });
}

/** Returns warnings about Traefik features that the gateway does not take over automatically. */
export function leftBehind(config: TraefikConfig, { startup, dynamic, others }: Sources): string[] {
  const routers = fileRouters(config, dynamic);
  const kept = catchAllRedirects(config, routers).map(({ router }) => router);
  const proxies = valueIn(startup, /\.proxyProtocol\.trustedIPs$/i);
  const peers = proxies || valueIn(startup, /\.forwardedHeaders\.trustedIPs$/i);
  const has = (name: RegExp) => valueIn([...startup, ...dynamic, ...others], name) !== undefined;
  const dropped = droppedOptions.flatMap(([name, what]) => (has(name) ? what : []));
  return [
    ...routers
      .filter(({ name }) => !kept.includes(name))
      .map(
        ({ name, rules: [rule] }) =>
          `router ${name}${rule ? ` for ${rule.text}` : ''} will not be served, and its middlewares will not apply: the gateway reads routers only from labels`,
      ),
    has(/^providers\.(?:consul|ecs|etcd|http|kubernetes|nomad|plugin|redis|rest|zooKeeper)/i) &&
      "routers and middlewares from Traefik's providers other than Swarm and files are not read, and will not be served",
    has(/^providers\.docker/i) &&
      valueIn(startup, /^providers\.docker\.swarmMode$/i) !== 'true' &&
      "Traefik's Docker provider also serves containers that belong to no service, which the gateway does not: turn those into services",
    has(/\.defaultRule$/i) &&
      traefikSetup(config).isExposedByDefault &&
      "services without Traefik labels will not be served by Traefik's default rule: give them the label traefik.enable=true",
    has(/^(?:tcp|udp)\.routers\./i) &&
      "the TCP and UDP routers in Traefik's files will not be served: publish those ports instead",
    (peers || valueIn(startup, /\.(?:forwardedHeaders|proxyProtocol)\.insecure$/i) === 'true') &&
      `Traefik trusts a proxy in front of it. To do the same: enxame gateway enable --trusted-peers ${peers || 'RANGES'}${proxies ? ' --proxy-protocol' : ''}`,
    dropped.length > 0 && `Traefik's settings for these are not copied: ${dropped.join('; ')}`,
    has(/^certificatesResolvers\./i) &&
      'Traefik\'s certificates and ACME settings are not copied: see "enxame gateway import-certificates" and "enxame gateway acme"',
    has(/^tls\.(?:certificates|stores)/i) &&
      "Traefik's certificate files are not copied: put them in secrets, and name those in the services' labels",
  ].filter((each) => typeof each === 'string');
}
