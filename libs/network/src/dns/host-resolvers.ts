/** The machine's own name servers, reloaded when its configuration files change. */
import { isLoopbackAddress, parseResolverConfig, resolvedFile, resolverFile } from '#libs/model';
import { statSync } from 'node:fs';
import { readOrEmpty } from '../read-or-empty.js';

/** How often the files are checked. Name servers change with the network or DHCP lease, and a check is cheap. */
const lookIntervalMs = 1000;
const serversMax = 3;

export class HostResolvers {
  readonly #nowMs: () => number;
  readonly #files: readonly string[];
  #servers: readonly string[] = [];
  #seen = '';
  #lookedAtMs = -Infinity;

  constructor(
    nowMs: () => number = () => performance.now(),
    files: readonly string[] = [resolverFile, resolvedFile],
  ) {
    this.#nowMs = nowMs;
    this.#files = files;
  }

  current(): readonly string[] {
    const now = this.#nowMs();
    if (now - this.#lookedAtMs < lookIntervalMs) return this.#servers;
    this.#lookedAtMs = now;
    // resolv.conf is often a link to a file that other programs replace, so stat the link's target.
    const seen = this.#files.map(stampOf).join();
    if (seen === this.#seen) return this.#servers;
    this.#seen = seen;
    this.#servers = serversOf(this.#files.map(readOrEmpty));
    return this.#servers;
  }
}

/**
 * Returns up to three name servers from /etc/resolv.conf, including loopback ones. If all are on loopback, appends
 * systemd-resolved's upstream servers, because a node in its own network namespace cannot reach the machine's loopback.
 */
export function serversOf([own = '', resolved = '']: readonly string[]): string[] {
  const servers = parseResolverConfig(own).nameservers;
  const further = servers.every(isLoopbackAddress) ? parseResolverConfig(resolved).nameservers : [];
  return [...new Set([...servers, ...further])].slice(0, serversMax);
}

function stampOf(file: string): string {
  const status = statSync(file, { throwIfNoEntry: false, bigint: true });
  return status === undefined ? '' : `${status.ino}/${status.mtimeNs}/${status.size}`;
}
