/**
 * TLS to servers outside the cluster, with the machine's CAs and proxies. Both belong to the whole process, like the environment
 * variables that they can come from. Nothing is read before the first connection, because parsing the CAs would slow every start.
 */
import type { ProxySettings } from '#libs/model';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import { connect, isIP, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { connect as connectTls, createSecureContext, type TLSSocket } from 'node:tls';
import { urlToHttpOptions } from 'node:url';
import { ProxyRules, proxySettings, proxyVariables } from './proxy-rules.js';
import { send, type HttpRequest } from './request.js';
import { Trust } from './trust.js';
import { authorityOf, openTunnel, type Server } from './tunnel.js';

interface Certificates {
  /** PEM certificates to trust instead of the machine's CAs. */
  ca?: string | undefined;
  /** The client certificate and its key. */
  cert?: string | undefined;
  key?: string | undefined;
}

interface TlsServer extends Server, Certificates {
  servername?: string;
  localAddress?: string;
  rejectUnauthorized?: boolean;
}

const connectTimeoutMs = 30_000;
const proxyPorts: Readonly<Record<string, number>> = { 'http:': 80, 'https:': 443 };
const socksPort = 1080;

const trust = new Trust({ environment: process.env });
let configured: ProxySettings | undefined;
let rules: ProxyRules | undefined;
let sharedAgent: Agent | undefined;

/** The agent and the manager call this as they start. Settings that the configuration lacks come from the environment. */
export function useProxies(proxies: ProxySettings | undefined): void {
  configured = proxies;
  rules = undefined;
}

export function proxyFor(url: URL): URL | undefined {
  const proxy = (rules ??= new ProxyRules(proxySettings(configured, process.env))).proxyFor(url);
  // The node's own addresses bypass the proxy, because they serve the published ports of the cluster's services.
  return proxy && !isOwnAddress(hostOf(url)) ? proxy : undefined;
}

/** For the `ca` option of connections that never use a proxy. */
export const machineCas = (): string[] => trust.authorities();

/** Returns the environment variables that give a child process the same proxies and CAs. */
export function outsideVariables(): Record<string, string | undefined> {
  const { SSL_CERT_FILE, SSL_CERT_DIR } = process.env;
  return { SSL_CERT_FILE, SSL_CERT_DIR, ...proxyVariables(proxySettings(configured, process.env)) };
}

/** `url` must be https. */
export async function sendOutside(url: URL, request: HttpRequest & Certificates): Promise<IncomingMessage> {
  request.signal?.throwIfAborted();
  return send({
    ...urlToHttpOptions(url),
    ...request,
    agent: (sharedAgent ??= createTlsAgent({ usesProxy: true })),
  });
}

/** Resolves once the server's certificate is verified. */
export async function connectOutside(server: TlsServer, timeoutMs = connectTimeoutMs): Promise<TLSSocket> {
  return openTls(server, proxyOf(server), timeoutMs);
}

/** For protocols that start TLS themselves. Undefined if no proxy applies to the server. */
export async function tunnelOutside(server: Server, timeoutMs: number): Promise<Socket | undefined> {
  const proxy = proxyOf(server);
  return proxy && open(server, { proxy, timeoutMs, startsTls: false });
}

const proxyOf = (server: Server): URL | undefined => proxyFor(new URL(`https://${authorityOf(server)}`));

/**
 * Returns a pool of HTTPS connections that trust the machine's CAs. It is not a subclass of `Agent`, which would load
 * TLS even for commands that do not use it.
 */
export function createTlsAgent({ usesProxy }: { usesProxy: boolean }): Agent {
  // The timeout is shorter than any server's idle timeout, so that no request reuses a connection that the server is
  // closing.
  return Object.assign(new Agent({ keepAlive: true, timeout: 1_000 }), {
    createConnection(server: TlsServer, done: (error: unknown, socket?: Socket) => void): void {
      const opening = usesProxy ? connectOutside(server) : openTls(server, undefined, connectTimeoutMs);
      opening.then((socket) => done(null, socket), done);
    },
  });
}

const openTls = (server: TlsServer, proxy: URL | undefined, timeoutMs: number): Promise<TLSSocket> =>
  open(server, { proxy, timeoutMs, startsTls: true }) as Promise<TLSSocket>;

async function open(
  server: TlsServer,
  { proxy, timeoutMs, startsTls }: { proxy: URL | undefined; timeoutMs: number; startsTls: boolean },
): Promise<Socket> {
  const { host, port, localAddress } = server;
  const first = proxy
    ? { host: hostOf(proxy), port: Number(proxy.port || (proxyPorts[proxy.protocol] ?? socksPort)) }
    : { host, port, localAddress };
  // Each step below handles the errors that occur during it. This listener keeps an error between two steps from being
  // uncaught.
  let socket = connect({ ...first, noDelay: true }).on('error', () => undefined);
  const timer = setTimeout(
    () => socket.destroy(new Error(`no answer within ${timeoutMs / 1000} s`)),
    timeoutMs,
  );
  let isAtProxy = proxy !== undefined;
  try {
    await once(socket, 'connect');
    if (proxy?.protocol === 'https:')
      await once((socket = startTls(socket, { host: first.host })), 'secureConnect');
    if (proxy) await openTunnel(socket, proxy, server);
    isAtProxy = false;
    if (startsTls) await once((socket = startTls(socket, server)), 'secureConnect');
    return socket;
  } catch (error) {
    socket.destroy();
    // For a name with several addresses, Node's error has no message of its own.
    const cause: unknown = error instanceof AggregateError ? error.errors[0] : error;
    throw isAtProxy ? new Error(`cannot connect through the proxy ${authorityOf(first)}`, { cause }) : cause;
  } finally {
    clearTimeout(timer);
  }
}

function startTls(socket: Socket, server: Omit<TlsServer, 'port'>): TLSSocket {
  const { host, servername = isIP(host) ? '' : host, rejectUnauthorized = true, ca, cert, key } = server;
  const own = { authorities: [], client: cert && key ? [{ cert, key }] : [] };
  const secureContext = ca
    ? createSecureContext({ ca, cert, key })
    : trust.contextWith(own, !rejectUnauthorized);
  return connectTls({ socket, host, servername, rejectUnauthorized, secureContext }).on(
    'error',
    () => undefined,
  );
}

const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, '');

function isOwnAddress(host: string): boolean {
  return (
    isIP(host) !== 0 &&
    Object.values(networkInterfaces())
      .flat()
      .some((own) => own?.address === host)
  );
}
