/** Where an image comes from: a registry, or another node that serves its own images by the same protocol. */
import { rangeOf } from '#libs/http';
import type { LookupAddress } from 'node:dns';
import { isIP } from 'node:net';
import { Agent } from 'undici';
import { exchange } from '../outbound/exchange.js';
import { headerBytesMax, type Outbound, type Route } from '../outbound/outbound.js';
import { isSilence } from '../outbound/transport-error.js';
import type { PeerSource } from '../contract.js';
import { defaultDomain, type Reference } from '../reference/reference.js';

export interface RegistryOptions {
  /**
   * Registries, as `host`, `host:port` or an address range (`10.0.0.0/8`), for which any certificate is accepted, and
   * HTTP is used if HTTPS is unavailable. Loopback addresses are always included.
   */
  insecureHosts?: readonly string[];
  /** Mirrors of Docker Hub, as `https://host/path`. They are tried in this order before Docker Hub itself. */
  mirrors?: readonly string[];
  /** The timeout for the first byte of a response. A caching registry may have to fetch a layer first. */
  headersTimeoutMs?: number;
  /** The longest allowed pause within a response. */
  idleTimeoutMs?: number;
  /** How long a start waits for a registry to confirm a tag, when there is an image to fall back on. */
  probeWaitMs?: number;
  /** First pause between attempts; it doubles up to 16 times this. */
  retryDelayMs?: number;
  attemptsMax?: number | undefined;
  /** These limits may change, so they are read again for each transfer. */
  downloadsMax?: number | undefined;
  uploadsMax?: number | undefined;
}

export interface Endpoint {
  kind: 'registry' | 'peer';
  /** `https://registry-1.docker.io`, without a slash at the end. */
  baseUrl: string;
  /** Path of the repository at this endpoint. */
  path: string;
  /** Peers hold images from every registry, so the query carries the name's domain, as containerd does for mirrors. */
  query: string;
  route: Route;
  headersTimeoutMs: number;
  idleTimeoutMs: number;
  /** A download counts as stuck if its rate stays below this. */
  bytesPerSecondMin: number;
}

export interface EndpointDependencies {
  options: RegistryOptions;
  outbound: Outbound;
}

const dockerHubHost = 'registry-1.docker.io';
/** Long, because Docker has no such timeout. It only detects a server that hangs; the kernel detects a dead one. */
const defaultHeadersTimeoutMs = 30 * 60_000;
const defaultIdleTimeoutMs = 60_000;
const greetingTimeoutMs = 10_000;
const peerConnectTimeoutMs = 2000;
const peerIdleTimeoutMs = 5000;
const registryBytesPerSecondMin = 1024;
const peerBytesPerSecondMin = 64 * 1024;

export const loopbackRanges = ['::1/128', '127.0.0.0/8'];

function hostnameOf(host: string): string {
  return host.startsWith('[') ? host.slice(1, host.indexOf(']')) : (host.split(':')[0] ?? host);
}

/** Normalizes `http://registry:5000/` to `registry:5000`. Docker accepts both. */
export function insecureEntry(text: string): string {
  const bare = text.trim().replace(/^https?:\/\//i, '');
  return rangeOf(bare) === undefined ? bare.replace(/\/+$/, '') : bare;
}

type Resolve = (name: string) => Promise<readonly string[]>;

/**
 * True for a host that is listed, or all of whose addresses are in listed ranges. One such address is not enough, because
 * the connection may go to any of the others.
 */
export async function isInsecureHost(
  host: string,
  insecureHosts: readonly string[],
  resolve: Resolve,
): Promise<boolean> {
  const name = hostnameOf(host);
  const entries = insecureHosts.map(insecureEntry);
  if (entries.includes(host) || entries.includes(name)) return true;
  const ranges = [...loopbackRanges, ...entries].flatMap((entry) => rangeOf(entry) ?? []);
  const addresses = isIP(name) === 0 ? await resolve(name) : [name];
  return (
    addresses.length > 0 &&
    addresses.every((address) =>
      ranges.some((range) => range.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4')),
    )
  );
}

interface Access {
  insecure: boolean;
  route: Route;
  /** The host is insecure only because of a DNS answer, so `route` connects only to the addresses in that answer. */
  isPinned: boolean;
}

/** `host` is `registry` or a server that it refers to. Both use the registry's certificates. */
async function accessTo(
  { options, outbound }: EndpointDependencies,
  { registry, host }: { registry: string; host: string },
): Promise<Access> {
  let found: LookupAddress[] = [];
  const insecure = await isInsecureHost(host, options.insecureHosts ?? [], async (name) => {
    // Skip the lookup behind a proxy, which resolves the name itself and may get other addresses.
    if (outbound.proxyFor(new URL(`https://${host}`)) === undefined) found = await outbound.addressesOf(name);
    return found.map(({ address }) => address);
  });
  const isPinned = insecure && found.length > 0;
  const route = isPinned
    ? outbound.insecureRouteAt(registry, found)
    : outbound.route({ host: registry, insecure });
  return { insecure, route, isPinned };
}

/**
 * As in Docker, a registry's token service and storage are trusted like the registry itself. A DNS answer says nothing about
 * other names, though, so if it made the registry insecure, each of them is checked separately.
 */
async function registryAccess(dependencies: EndpointDependencies, registry: string): Promise<Access> {
  const own = await accessTo(dependencies, { registry, host: registry });
  if (!own.isPinned) return own;
  const known = new Map([[new URL(`https://${registry}`).hostname, own]]);
  const to: Route['to'] = async (url) => {
    const access = known.get(url.hostname) ?? (await accessTo(dependencies, { registry, host: url.host }));
    if (access.isPinned) known.set(url.hostname, access);
    return access.route.to(url);
  };
  return { ...own, route: { userAgent: own.route.userAgent, to } };
}

/** Returns the endpoint of a name's registry. An insecure registry is probed for HTTPS support. */
export async function registryEndpoint(
  { options, outbound }: EndpointDependencies,
  reference: Reference,
  signal?: AbortSignal,
): Promise<Endpoint> {
  const { domain } = reference;
  const isHub = domain === defaultDomain;
  const { insecure, route } = isHub
    ? { insecure: false, route: outbound.route({ host: domain }) }
    : await registryAccess({ options, outbound }, domain);
  const host = isHub ? dockerHubHost : domain;
  const scheme = insecure && !(await speaksHttps(route, host, signal)) ? 'http' : 'https';
  return endpointAt(options, { baseUrl: `${scheme}://${host}`, path: reference.path, route });
}

function endpointAt(options: RegistryOptions, place: Pick<Endpoint, 'baseUrl' | 'path' | 'route'>): Endpoint {
  return {
    ...place,
    kind: 'registry',
    query: '',
    headersTimeoutMs: options.headersTimeoutMs ?? defaultHeadersTimeoutMs,
    idleTimeoutMs: options.idleTimeoutMs ?? defaultIdleTimeoutMs,
    bytesPerSecondMin: registryBytesPerSecondMin,
  };
}

async function speaksHttps(route: Route, host: string, signal: AbortSignal | undefined): Promise<boolean> {
  const timeouts = { headersTimeoutMs: greetingTimeoutMs, bodyTimeoutMs: greetingTimeoutMs };
  try {
    const url = `https://${host}/v2/`;
    const { answer } = await exchange({ method: 'GET', url, route, ...timeouts, signal });
    await answer.body.dump();
    return true;
  } catch (error) {
    signal?.throwIfAborted();
    // A timeout after the TLS handshake means that the registry is slow, but does speak HTTPS.
    return isSilence(error);
  }
}

/** As in Docker, mirrors apply only to Docker Hub. */
export async function mirrorEndpoints(
  { options, outbound }: EndpointDependencies,
  { domain, path }: Reference,
): Promise<Endpoint[]> {
  if (domain !== defaultDomain) return [];
  return Promise.all(
    (options.mirrors ?? []).map(async (url) => {
      const { route } = await registryAccess({ options, outbound }, new URL(url).host);
      return endpointAt(options, { baseUrl: url.replace(/\/+$/, ''), path, route });
    }),
  );
}

/** The caller must close the endpoint. */
export function peerEndpoint(
  peer: PeerSource,
  reference: Reference,
  { options, outbound }: EndpointDependencies,
): Endpoint & { close(): Promise<void> } {
  const idleTimeoutMs = Math.min(options.idleTimeoutMs ?? peerIdleTimeoutMs, peerIdleTimeoutMs);
  const dispatcher = new Agent({
    connect: { ...peer.tls, rejectUnauthorized: true, timeout: peerConnectTimeoutMs },
    maxHeaderSize: headerBytesMax,
  });
  return {
    kind: 'peer',
    baseUrl: peer.baseUrl.replace(/\/+$/, ''),
    path: reference.path,
    query: `?ns=${encodeURIComponent(reference.domain)}`,
    // Nodes reach each other directly, whatever proxy there is.
    route: { userAgent: outbound.userAgent, to: () => ({ dispatcher }) },
    headersTimeoutMs: idleTimeoutMs,
    idleTimeoutMs,
    bytesPerSecondMin: peerBytesPerSecondMin,
    close: () => dispatcher.destroy(),
  };
}
