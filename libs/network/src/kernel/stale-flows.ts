/**
 * Conntrack decides where a flow goes with its first packet, and UDP flows never end: a client that keeps sending from one socket
 * would follow that decision for ever. So after a change of the balancer, the entries that disagree with it are deleted, and the
 * next datagram is translated again. The same goes for TCP connections whose SYN went to a node that has stopped answering.
 */
import { portKey, targetPortOf, type BalancerProgram, type PublishedPort } from '#libs/balancer';
import { describeError } from '#libs/model';
import { listJson, runCommand } from './command.js';
import type { ConnectionTable } from './connection-table.js';
import { isTranslated, parseConnections, type Connection, type Family } from './connections.js';

export type Translations = Pick<BalancerProgram, 'virtualAddresses' | 'publishedPorts'>;

/** What has changed, and may have left stale entries. */
export interface Changes {
  /** Addresses that are no longer a backend of any virtual address or port. */
  backends: Set<string>;
  /** Those of `backends` that were removed in a change in which a node became unreachable. */
  silent: Set<string>;
  /** UDP ports that were published, unpublished or given different backends. */
  ports: Set<number>;
  /** Virtual addresses that the kernel may have had no rules for. */
  virtualAddresses: Set<string>;
}

export function noChanges(): Changes {
  return { backends: new Set(), silent: new Set(), ports: new Set(), virtualAddresses: new Set() };
}

function udpPorts(translations: Translations | undefined): Map<string, PublishedPort> {
  const ports = translations?.publishedPorts.filter(({ protocol }) => protocol === 'udp') ?? [];
  return new Map(ports.map((port) => [portKey(port), port]));
}

function vanishedBackends(previous: Translations, next: Translations): Set<string> {
  const gone = new Set<string>();
  const entries = new Set([...next.virtualAddresses, ...next.publishedPorts]);
  for (const entry of [...previous.virtualAddresses, ...previous.publishedPorts])
    if (!entries.has(entry)) for (const address of entry.backends) gone.add(address);
  if (gone.size > 0) for (const { backends } of entries) for (const address of backends) gone.delete(address);
  return gone;
}

/** `fresh`: the kernel's rules were missing or unknown, so anything may be stale. */
export function noteChanges(
  changes: Changes,
  previous: Translations | undefined,
  next: Translations,
  { fresh, hasLostPeer }: { fresh: boolean; hasLostPeer: boolean },
): void {
  for (const address of previous === undefined ? [] : vanishedBackends(previous, next)) {
    changes.backends.add(address);
    if (hasLostPeer) changes.silent.add(address);
  }
  if (fresh) for (const { address } of next.virtualAddresses) changes.virtualAddresses.add(address);
  const [before, after] = [udpPorts(previous), udpPorts(next)];
  const targetOf = (port?: PublishedPort): string =>
    port?.backends.map((backend) => `${backend} ${targetPortOf(port, backend)}`).join() ?? 'unpublished';
  for (const [key, port] of [...before, ...after]) {
    if (fresh || targetOf(before.get(key)) !== targetOf(after.get(key)))
      changes.ports.add(port.publishedPort);
  }
}

/** Returns the `conntrack -D` arguments that select the stale connections among these. Pure. */
export function staleSelectors(
  connections: Iterable<Connection>,
  changes: Changes,
  translations: Translations,
  isOwnAddress: (address: string) => boolean,
): string[] {
  const ports = new Map(
    [...udpPorts(translations).values()].map((port) => [`${port.address ?? ''} ${port.publishedPort}`, port]),
  );
  const selectors = new Set<string>();
  for (const connection of connections) {
    const { protocol, state, destination, server } = connection;
    const translated = isTranslated(connection);
    const toServer = `--reply-src ${server.address}`;
    if (protocol === 'tcp' && state === 'SYN_SENT' && translated && changes.silent.has(server.address))
      selectors.add(`-p tcp --state SYN_SENT ${toServer}`);
    if (protocol !== 'udp') continue;
    if (translated ? changes.backends.has(server.address) : changes.virtualAddresses.has(server.address)) {
      selectors.add(`-p udp ${toServer}`);
    } else if (changes.ports.has(destination.port) && isOwnAddress(destination.address)) {
      const port =
        ports.get(`${destination.address} ${destination.port}`) ?? ports.get(` ${destination.port}`);
      const isRight =
        port === undefined
          ? !translated
          : port.backends.includes(server.address) && targetPortOf(port, server.address) === server.port;
      if (isRight) continue;
      const sentTo = `--orig-dst ${destination.address} --orig-port-dst ${destination.port}`;
      selectors.add(`-p udp ${sentTo} ${toServer} --reply-port-src ${server.port}`);
    }
  }
  return [...selectors];
}

/** Reads the kernel's local routes, because the gateway addresses of container networks are on no interface. */
async function readOwnAddresses(family: Family): Promise<(address: string) => boolean> {
  const args = [family === 'ipv4' ? '-4' : '-6', 'route', 'show', 'table', 'local', 'type', 'local'];
  const routes = await listJson<{ dst: string }>('ip', args);
  const addresses = new Set(routes.map(({ dst }) => dst));
  return (address) => addresses.has(address) || address.startsWith('127.');
}

export class StaleFlows {
  readonly #family: Family;
  readonly #table: ConnectionTable;
  readonly #warn: (reason: string) => void;
  #translations: Translations | undefined;
  #changes = noChanges();
  #working: Promise<void> = Promise.resolve();

  constructor(family: Family, table: ConnectionTable, warn: (reason: string) => void) {
    this.#family = family;
    this.#table = table;
    this.#warn = warn;
  }

  /**
   * Call once the kernel has these translations. Returns immediately, so that starting containers do not wait for the
   * cleanup.
   */
  follow(next: Translations, how: { fresh: boolean; hasLostPeer: boolean }): void {
    noteChanges(this.#changes, this.#translations, next, how);
    this.#translations = next;
    this.#working = this.#working
      .then(() => this.#deleteStale())
      .catch((error: unknown) =>
        this.#warn(
          `cannot delete stale connection tracking entries: ${describeError(error)}. Existing UDP clients may be unable to reach their service until the entries expire. An entry expires only after its client stops sending`,
        ),
      );
  }

  idle(): Promise<void> {
    return this.#working;
  }

  async #deleteStale(): Promise<void> {
    const [changes, translations, family] = [this.#changes, this.#translations!, this.#family];
    if (changes.backends.size + changes.ports.size + changes.virtualAddresses.size === 0) return;
    this.#changes = noChanges();
    const words = [' udp ', ...(changes.silent.size > 0 ? [' SYN_SENT '] : [])];
    const lines = await this.#table.linesWith(words, [family]);
    const connections = [...parseConnections(lines)].filter((connection) => connection.family === family);
    const needsAddresses = connections.some(({ destination }) => changes.ports.has(destination.port));
    const isOwnAddress = needsAddresses ? await readOwnAddresses(family) : () => false;
    // Ignore the exit code, which is 1 if no entry matches any more.
    for (const selector of staleSelectors(connections, changes, translations, isOwnAddress))
      await runCommand('conntrack', ['-D', '-f', family, ...selector.split(' ')]);
  }
}
