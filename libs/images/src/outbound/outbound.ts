/**
 * The node's HTTP client for registries and other servers. It chooses a proxy for each URL and uses the certificates
 * that the node trusts.
 */
import { ProxyRules, Trust } from '#libs/http';
import type { ProxySettings } from '#libs/model';
import { lookup, type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { release } from 'node:os';
import type { SecureContext } from 'node:tls';
import { Agent, buildConnector, ProxyAgent, type Dispatcher } from 'undici';
import { hostPlatform } from '../content/platform.js';

/** The limit of Go's transport, which Docker uses. Some registries send signed URLs that exceed Node's limit. */
export const headerBytesMax = 10 * 1024 * 1024;
const defaultConnectTimeoutMs = 30_000;

export interface OutboundOptions {
  /** For the User-Agent: `enxame/1.2.3`. */
  product?: string;
  /** Proxies are off by default, whatever the environment says; see `proxySettings`. */
  proxies?: Required<ProxySettings>;
  /** `/etc/docker/certs.d` by default. */
  certsDir?: string;
  /** `SSL_CERT_FILE` and `SSL_CERT_DIR` override the location of the system's trust store. */
  environment?: Readonly<Record<string, string | undefined>>;
  /** Limit for a connection to be established, TLS included. */
  connectTimeoutMs?: number;
  /** Awaited before each connection that uses no proxy. */
  beforeConnect?: (host: string) => Promise<void>;
  /** The system's resolver by default. */
  lookup?: LookupFunction;
}

/** How to reach an address. */
export interface Hop {
  dispatcher: Dispatcher;
  proxy?: URL;
}

/** The connection settings for one server and every server that it refers to, such as its token service and storage. */
export interface Route {
  readonly userAgent: string;
  to(url: URL): Hop | Promise<Hop>;
}

/** In the form of Docker's own `User-Agent`. */
export function userAgentOf(product: string): string {
  const platform = hostPlatform();
  return `${product} node/${process.versions.node} kernel/${release()} os/${platform.os} arch/${platform.architecture}`;
}

interface TlsOptions {
  secureContext: SecureContext;
  rejectUnauthorized: boolean;
}

export class Outbound {
  readonly proxies: Required<ProxySettings>;
  readonly userAgent: string;
  readonly beforeConnect: (host: string) => Promise<void>;
  readonly #rules: ProxyRules;
  readonly #trust: Trust;
  readonly #connectTimeoutMs: number;
  readonly #lookup: LookupFunction;
  readonly #routes = new Map<SecureContext, ProxiedRoute>();
  readonly #closing = new AbortController();

  constructor(options: OutboundOptions = {}) {
    this.proxies = options.proxies ?? { httpProxy: '', httpsProxy: '', noProxy: '' };
    this.userAgent = userAgentOf(options.product ?? 'enxame');
    this.beforeConnect = options.beforeConnect ?? (() => Promise.resolve());
    this.#rules = new ProxyRules(this.proxies);
    this.#trust = new Trust({
      certsDir: options.certsDir,
      environment: options.environment ?? {},
    });
    this.#connectTimeoutMs = options.connectTimeoutMs ?? defaultConnectTimeoutMs;
    this.#lookup = options.lookup ?? lookup;
  }

  proxyFor(url: URL): URL | undefined {
    return this.#rules.proxyFor(url);
  }

  /** Returns no addresses if the lookup fails. The request that follows reports that. */
  addressesOf(name: string): Promise<LookupAddress[]> {
    return new Promise((resolve) =>
      this.#lookup(name, { all: true }, (error, found) => resolve(error ? [] : (found as LookupAddress[]))),
    );
  }

  /**
   * `host` is a registry as written in image names, and may have its own certificates. `insecure` accepts any
   * certificate.
   */
  route({ host, insecure = false }: { host?: string; insecure?: boolean } = {}): Route {
    const secureContext = this.#trust.contextFor({ host, insecure });
    let route = this.#routes.get(secureContext);
    if (route === undefined) {
      const tls = { secureContext, rejectUnauthorized: !insecure };
      route = new ProxiedRoute(
        this,
        this.#direct({ ...tls, lookup: this.#lookup }),
        tls,
        this.#connectTimeoutMs,
      );
      this.#routes.set(secureContext, route);
    }
    return route;
  }

  /**
   * Like an insecure `route`, but connects only to `addresses`. It uses no proxy, because a proxy would look the name up
   * again.
   */
  insecureRouteAt(host: string, addresses: readonly LookupAddress[]): Route {
    const dispatcher = this.#direct({
      secureContext: this.#trust.contextFor({ host, insecure: true }),
      rejectUnauthorized: false,
      autoSelectFamily: true,
      lookup: (_name, _options, done) => process.nextTick(done, null, addresses),
      // These routes are not kept, because DNS decides how many there are. Their idle connections close by themselves.
      signal: this.#closing.signal,
    });
    return { userAgent: this.userAgent, to: () => ({ dispatcher }) };
  }

  #direct(options: buildConnector.BuildOptions): Agent {
    const connect = buildConnector({ ...options, timeout: this.#connectTimeoutMs });
    return new Agent({
      connect: (server, done) =>
        void this.beforeConnect(server.hostname)
          .then(() => connect(server, done))
          .catch((error: Error) => done(error, null)),
      maxHeaderSize: headerBytesMax,
    });
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([...this.#routes.values()].map((route) => route.close()));
  }
}

class ProxiedRoute implements Route {
  readonly #direct: Agent;
  readonly #proxied = new Map<string, ProxyAgent>();
  readonly #outbound: Outbound;
  readonly #tls: TlsOptions;
  readonly #connectTimeoutMs: number;

  constructor(outbound: Outbound, direct: Agent, tls: TlsOptions, connectTimeoutMs: number) {
    this.#outbound = outbound;
    this.#tls = tls;
    this.#connectTimeoutMs = connectTimeoutMs;
    this.#direct = direct;
  }

  get userAgent(): string {
    return this.#outbound.userAgent;
  }

  to(url: URL): Hop {
    const proxy = this.#outbound.proxyFor(url);
    if (proxy === undefined) return { dispatcher: this.#direct };
    let dispatcher = this.#proxied.get(proxy.href);
    if (dispatcher === undefined) {
      dispatcher = this.#through(proxy);
      this.#proxied.set(proxy.href, dispatcher);
    }
    return { dispatcher, proxy };
  }

  #through(proxy: URL): ProxyAgent {
    const { username, password } = proxy;
    const credentials = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
    const timeout = this.#connectTimeoutMs;
    return new ProxyAgent({
      uri: proxy.href.replace(/^socks5h:/, 'socks5:'),
      // Some proxies take a user name without a password.
      ...(username === '' ? {} : { token: `Basic ${Buffer.from(credentials).toString('base64')}` }),
      // Send plain HTTP requests to the proxy without a tunnel, because most proxies allow CONNECT only to port 443.
      proxyTunnel: false,
      requestTls: { ...this.#tls, timeout },
      proxyTls: { secureContext: this.#tls.secureContext, timeout },
      maxHeaderSize: headerBytesMax,
    });
  }

  async close(): Promise<void> {
    await Promise.all([this.#direct, ...this.#proxied.values()].map((dispatcher) => dispatcher.destroy()));
  }
}
