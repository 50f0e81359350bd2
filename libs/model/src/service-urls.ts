/** Finds the URLs by which a service calls others. Host names are in lower case. Pure. */
import { settingsOf, stackLabel } from './labels/index.js';
import type { ServiceSpec } from './docker-spec.js';

export interface NamedUrl {
  isHttp: boolean;
  host: string;
  /** Empty if the URL has none, and is not `http://`. */
  port: string;
}

/** Looks in the environment and the command, where a service is usually told the addresses of others. */
export function urlsOf({ TaskTemplate }: ServiceSpec): NamedUrl[] {
  const { Env = [], Command = [], Args = [] } = TaskTemplate.ContainerSpec ?? {};
  return urlsIn([...Env, ...Command, ...Args].join(' ').toLowerCase());
}

/** Also finds `HOST:PORT` without a scheme, as proxies write their upstreams. Skips lines that are comments. */
export function addressesInFile(content: string): NamedUrl[] {
  const text = content.replace(/^[ \t]*(#|\/\/).*/gm, '').toLowerCase();
  const urls = urlsIn(text);
  const proxied = new Set(urls.flatMap(({ isHttp, host }) => (isHttp ? host : [])));
  // An nginx upstream that an http:// URL names speaks HTTP, and so do the targets of Caddy's reverse_proxy.
  const upstreams = Array.from(
    text.matchAll(/\bupstream[ \t]+([\w.-]+)\s*\{([^{}]*)|\breverse_proxy(.*)/g),
    ([, name = '', servers = '', targets]) => targets ?? (proxied.has(name) ? servers : ''),
  );
  const http = new Set(bareIn(upstreams.join('\n')).map(({ host, port }) => `${host}:${port}`));
  return [
    ...urls,
    ...bareIn(text).map((each) => ({ ...each, isHttp: http.has(`${each.host}:${each.port}`) })),
  ];
}

const bareIn = (text: string): Omit<NamedUrl, 'isHttp'>[] =>
  Array.from(
    text.matchAll(/(?:^|[\s"'=,[])([\w.-]+):(80|\d{3,5})(?![\w.-])/g),
    ([, name = '', port = '']) => ({ host: serviceIn(name), port }),
  );

function urlsIn(text: string): NamedUrl[] {
  return Array.from(
    text.matchAll(/(\bhttp)?:\/\/(?:[^\s/@]*@)?([\w.-]+)(?::(\d+))?/g),
    ([, http, name = '', port = http ? '80' : '']) =>
      [...new Set([name, serviceIn(name)])].map((host) => ({ isHttp: http !== undefined, host, port })),
  ).flat();
}

/** A service also answers to `tasks.NAME` and `NAME.NETWORK`. A stack's network has an underscore, which no public domain has. */
const serviceIn = (host: string): string => host.replace(/^tasks\.|\.[^.]*_[^.]*$/g, '');

/** The names by which the other services of its stack can call a service. */
export function hostNamesOf(spec: ServiceSpec): string[] {
  const { Name, Labels, TaskTemplate } = spec;
  return [
    Name,
    Name.replace(`${Labels?.[stackLabel]}_`, ''),
    ...(TaskTemplate.Networks ?? []).flatMap(({ Aliases = [] }) => Aliases),
    ...(settingsOf(spec).compose.aliases ?? []),
  ].map((name) => name.toLowerCase());
}

/** Nothing declares the protocol of a published port, and other programs, such as Redis, report HTTP as an attack. */
const usualHttpPorts = [80, 3000, 5000, 8000, 8080];

/** The targets of the published ports that are taken to belong to a web server. */
export function publishedHttpPortsOf({ EndpointSpec }: ServiceSpec): number[] {
  const targets = (EndpointSpec?.Ports ?? []).flatMap(({ Protocol = 'tcp', TargetPort = 0 }) =>
    Protocol === 'tcp' && usualHttpPorts.includes(TargetPort) ? TargetPort : [],
  );
  return [...new Set(targets)];
}
