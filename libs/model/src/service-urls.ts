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

const isUsualHttpPort = (port: number): boolean =>
  [80, 3000, 3001, 4000, 5000, 8888, 9000].includes(port) || (port >= 8000 && port < 8100);

/** The ports that the variable `PORT` names, as web frameworks expect, or an HTTP request in the health check. */
function declaredHttpPortsOf({ TaskTemplate }: ServiceSpec): number[] {
  const { Env = [], Healthcheck } = TaskTemplate.ContainerSpec ?? {};
  const check = Healthcheck?.Test?.join(' ') ?? '';
  const urls = /http:\/\/|\b(curl|wget)\b/.test(check)
    ? check.matchAll(/(?<!https:\/\/)\b(?:localhost|127\.0\.0\.1|0\.0\.0\.0):(\d+)/g)
    : [];
  return [...urls, ...Env.map((each) => /^PORT=(\d+)$/.exec(each))].flatMap((match) =>
    match ? Number(match[1]) : [],
  );
}

/**
 * The targets of the published ports that are taken to belong to a web server. Nothing declares a port's protocol, and
 * not every port can be tried, because other programs, such as Redis, report HTTP as an attack.
 */
export function publishedHttpPortsOf(spec: ServiceSpec): number[] {
  const declared = declaredHttpPortsOf(spec);
  const targets = (spec.EndpointSpec?.Ports ?? []).flatMap(
    ({ Protocol = 'tcp', TargetPort = 0, PublishedPort = 0 }) =>
      Protocol === 'tcp' &&
      (isUsualHttpPort(TargetPort) || declared.includes(TargetPort) || [80, 8080].includes(PublishedPort))
        ? TargetPort
        : [],
  );
  return [...new Set(targets)];
}
