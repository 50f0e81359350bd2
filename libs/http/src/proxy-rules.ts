/**
 * Chooses a request's proxy by the rules of Go's golang.org/x/net/http/httpproxy, which Docker and most related tools
 * follow.
 */
import type { ProxySettings } from '#libs/model';
import { BlockList, isIP } from 'node:net';
import { domainToASCII } from 'node:url';

const defaultPorts: Readonly<Record<string, string>> = { 'http:': '80', 'https:': '443' };
const proxySchemes = ['http:', 'https:', 'socks5:', 'socks5h:'];

/** The configuration takes precedence over the environment, and HTTP_PROXY over http_proxy. */
export function proxySettings(
  configured: ProxySettings | undefined,
  environment: Readonly<Record<string, string | undefined>>,
): Required<ProxySettings> {
  const either = (name: string): string => environment[name] || environment[name.toLowerCase()] || '';
  return {
    httpProxy: configured?.httpProxy || either('HTTP_PROXY'),
    httpsProxy: configured?.httpsProxy || either('HTTPS_PROXY'),
    noProxy: configured?.noProxy || either('NO_PROXY'),
  };
}

/** The settings as environment variables, in both letter cases: programs such as git read one or the other. */
export function proxyVariables(settings: Required<ProxySettings>): Record<string, string> {
  const variables = {
    HTTP_PROXY: settings.httpProxy,
    HTTPS_PROXY: settings.httpsProxy,
    NO_PROXY: settings.noProxy,
  };
  return Object.fromEntries(
    Object.entries(variables)
      .filter(([, value]) => value !== '')
      .flatMap(([name, value]) => [
        [name, value],
        [name.toLowerCase(), value],
      ]),
  );
}

/** Masks the user name and password in a proxy URL, as `docker info` does. */
export function withoutCredentials(proxy: string): string {
  const url = parseProxy(proxy);
  if (url === undefined) return proxy.includes('@') ? proxy.replace(/^.*@/s, 'xxxxx:xxxxx@') : proxy;
  if (url.username === '' && url.password === '') return proxy;
  return proxy.replace(/^([a-z0-9]+:\/\/)?.*@/is, '$1xxxxx:xxxxx@');
}

/** Parses `http://proxy:3128` or `proxy:3128`. Returns undefined if the text is not a valid proxy URL. */
function parseProxy(text: string): URL | undefined {
  const whole = text.includes('://') ? text : `http://${text}`;
  if (!URL.canParse(whole)) return undefined;
  const url = new URL(whole);
  return proxySchemes.includes(url.protocol) && url.hostname !== '' ? url : undefined;
}

interface Target {
  host: string;
  port: string;
}

type Exception = (target: Target) => boolean;

export class ProxyRules {
  readonly #proxies: Readonly<Record<string, URL | undefined>>;
  readonly #exceptions: readonly Exception[];

  /** Throws if a proxy is not a valid URL, which is safer than silently connecting without the proxy. */
  constructor({ httpProxy, httpsProxy, noProxy }: Required<ProxySettings>) {
    const read = (name: string, text: string): URL | undefined => {
      const url = text === '' ? undefined : parseProxy(text);
      if (text !== '' && url === undefined) throw new Error(`${name} is not a valid proxy URL`);
      return url;
    };
    this.#proxies = { 'http:': read('HTTP_PROXY', httpProxy), 'https:': read('HTTPS_PROXY', httpsProxy) };
    this.#exceptions = noProxy
      .split(',')
      .map((entry) => entry.trim().toLowerCase())
      .flatMap((entry) => exceptionOf(entry) ?? []);
  }

  proxyFor(url: URL): URL | undefined {
    const proxy = this.#proxies[url.protocol];
    if (proxy === undefined) return undefined;
    const host = url.hostname.replace(/^\[|\]$/g, '').toLowerCase();
    if (host === 'localhost' || isLoopback(host)) return undefined;
    const target = { host, port: url.port || (defaultPorts[url.protocol] ?? '') };
    return this.#exceptions.some((applies) => applies(target)) ? undefined : proxy;
  }
}

function isLoopback(host: string): boolean {
  return isIP(host) !== 0 && loopback.check(host, familyOf(host));
}

const loopback = new BlockList();
loopback.addSubnet('127.0.0.0', 8);
loopback.addAddress('::1', 'ipv6');

/** Returns a matcher for one entry of NO_PROXY, or undefined if the entry is empty. */
function exceptionOf(entry: string): Exception | undefined {
  if (entry === '*') return () => true;
  const range = rangeOf(entry);
  if (range !== undefined) return ({ host }) => isIP(host) !== 0 && range.check(host, familyOf(host));
  const { host: name, port } = splitPort(entry);
  if (name === '') return undefined;
  const isPort = (target: Target): boolean => port === '' || port === target.port;
  if (isIP(name) !== 0) {
    const address = new BlockList();
    address.addAddress(name, familyOf(name));
    return (target) =>
      isPort(target) && isIP(target.host) !== 0 && address.check(target.host, familyOf(target.host));
  }
  // `.corp.example` and `*.corp.example` match only subdomains. `corp.example` also matches the domain itself.
  const bare = name.replace(/^\*(?=\.)/, '');
  const domain = domainToASCII(bare.replace(/^\./, '')) || bare.replace(/^\./, '');
  return (target) =>
    isPort(target) &&
    (target.host.endsWith(`.${domain}`) || (!bare.startsWith('.') && target.host === domain));
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}

/** Parses a CIDR range such as `10.0.0.0/8` or `fd00::/8`. */
export function rangeOf(text: string): BlockList | undefined {
  const [address = '', prefix = '', ...rest] = text.split('/');
  const family = isIP(address);
  if (family === 0 || rest.length > 0 || !/^\d{1,3}$/.test(prefix)) return undefined;
  if (Number(prefix) > (family === 6 ? 128 : 32)) return undefined;
  const range = new BlockList();
  range.addSubnet(address, Number(prefix), familyOf(address));
  return range;
}

/**
 * Splits `host:80`, `10.0.0.1:80` or `[fd00::1]:80`. The port is optional, and an IPv6 address without a port needs no
 * brackets.
 */
function splitPort(entry: string): Target {
  const match = /^(?:\[([^\]]*)\]|([^:]*))(?::(\d*))?$/.exec(entry);
  if (match === null) return { host: entry, port: '' };
  return { host: match[1] ?? match[2] ?? '', port: match[3] ?? '' };
}
