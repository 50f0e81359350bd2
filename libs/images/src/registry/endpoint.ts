/** Where an image comes from: a registry, or another node that serves its own images by the same protocol. */
import { rangeOf } from '#libs/http';
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { Agent } from 'undici';
import { exchange } from '../outbound/exchange.js';
import { headerBytesMax, type Outbound, type Route } from '../outbound/outbound.js';
import { isSilence } from '../outbound/transport-error.js';
import type { PeerSource } from '../contract.js';
import { defaultDomain, repositoryOf, type Reference } from '../reference/reference.js';

export interface RegistryOptions {
  /**
   * `host`, `host:port` or a range of addresses (`10.0.0.0/8`) where any certificate will do, and http where nobody speaks
   * https. The machine's own addresses always are.
   */
  insecureHosts?: readonly string[];
  /** `https://host/path`: asked before Docker's own registry, in this order, for the images that are there. */
  mirrors?: readonly string[];
  /** How long the first byte of an answer is waited for: a registry that is a cache may have to fetch a layer first. */
  headersTimeoutMs?: number;
  /** The longest silence within an answer. */
  idleTimeoutMs?: number;
  /** How long a start waits for a registry to confirm a tag, when there is an image to fall back on. */
  probeWaitMs?: number;
  /** First pause between attempts; it doubles up to 16 times this. */
  retryDelayMs?: number;
  attemptsMax?: number | undefined;
  /** Read again for each: they may change. */
  downloadsMax?: number | undefined;
  uploadsMax?: number | undefined;
}

export interface Endpoint {
  kind: 'registry' | 'peer';
  /** `https://registry-1.docker.io`, without a slash at the end. */
  baseUrl: string;
  /** Path of the repository at this endpoint. */
  path: string;
  /** Peers hold images of every registry: the name's domain goes along, as containerd does it for mirrors. */
  query: string;
  route: Route;
  headersTimeoutMs: number;
  idleTimeoutMs: number;
  /** Below this rate over a while a download counts as stuck. */
  bytesPerSecondMin: number;
}

export interface EndpointDependencies {
  options: RegistryOptions;
  outbound: Outbound;
}

const dockerHubHost = 'registry-1.docker.io';
/** Docker waits for ever. A server that is gone is noticed by the kernel, one that hangs by this. */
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

/** People write `http://registry:5000/` where `registry:5000` is meant; Docker takes both. */
export function insecureEntry(text: string): string {
  const bare = text.trim().replace(/^https?:\/\//i, '');
  return rangeOf(bare) === undefined ? bare.replace(/\/+$/, '') : bare;
}

type Resolve = (name: string) => Promise<readonly string[]>;

/** Docker's rule: a host that is listed, or any of whose addresses is in a listed range. */
export async function isInsecureHost(
  host: string,
  insecureHosts: readonly string[],
  resolve: Resolve,
): Promise<boolean> {
  const name = hostnameOf(host);
  const entries = insecureHosts.map(insecureEntry);
  if (name === 'localhost' || entries.includes(host) || entries.includes(name)) return true;
  const ranges = [...loopbackRanges, ...entries].flatMap((entry) => rangeOf(entry) ?? []);
  const addresses = isIP(name) === 0 ? await resolve(name) : [name];
  return addresses.some((address) =>
    ranges.some((range) => range.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4')),
  );
}

/** A name behind a proxy is the proxy's to resolve. */
function resolver(outbound: Outbound, host: string): Resolve {
  return async (name) => {
    if (outbound.proxyFor(new URL(`https://${host}`)) !== undefined) return [];
    // A name that is not known is told by the request that needs it.
    const found = await lookup(name, { all: true }).catch(() => []);
    return found.map(({ address }) => address);
  };
}

/** The registry of a name. Of an insecure one it is asked whether it speaks https. */
export async function registryEndpoint(
  { options, outbound }: EndpointDependencies,
  reference: Reference,
  signal?: AbortSignal,
): Promise<Endpoint> {
  const { domain } = reference;
  const isHub = domain === defaultDomain;
  const insecure =
    !isHub && (await isInsecureHost(domain, options.insecureHosts ?? [], resolver(outbound, domain)));
  const route = outbound.route({ host: domain, insecure });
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
    // The TLS handshake succeeded: the registry is slow, and speaks https.
    return isSilence(error);
  }
}

/** Docker's rule: a mirror stands for Docker's own registry and for no other. */
export async function mirrorEndpoints(
  { options, outbound }: EndpointDependencies,
  { domain, path }: Reference,
): Promise<Endpoint[]> {
  if (domain !== defaultDomain) return [];
  return Promise.all(
    (options.mirrors ?? []).map(async (url) => {
      const { host } = new URL(url);
      const insecure = await isInsecureHost(host, options.insecureHosts ?? [], resolver(outbound, host));
      const route = outbound.route({ host, insecure });
      return endpointAt(options, { baseUrl: url.replace(/\/+$/, ''), path, route });
    }),
  );
}

/** The caller closes it. */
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
    path: repositoryOf(reference).slice(reference.domain.length + 1),
    query: `?ns=${encodeURIComponent(reference.domain)}`,
    // Nodes reach each other directly, whatever proxy there is.
    route: { userAgent: outbound.userAgent, to: () => ({ dispatcher }) },
    headersTimeoutMs: idleTimeoutMs,
    idleTimeoutMs,
    bytesPerSecondMin: peerBytesPerSecondMin,
    close: () => dispatcher.destroy(),
  };
}
