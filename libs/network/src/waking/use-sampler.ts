/** Samples the kernel's connection table to find which scale-to-zero services are in use on this node. */
import type { ServiceId } from '#libs/model';
import { isIpv6 } from '../ipv6.js';
import type { ConnectionTable } from '../kernel/connection-table.js';
import { parseConnections, serverWords } from '../kernel/connections.js';
import type { Sleepers } from './sleepers.js';

/** The kernel remembers a closed connection for at least 10 s, so no connection falls between two samples. */
const periodMsMax = 5_000;
/** `REPLIED` and `UNREPLIED` are UDP flows, which count until the kernel forgets them. */
const openStates = new Set(['ESTABLISHED', 'REPLIED', 'UNREPLIED']);

export class UseSampler {
  readonly #table: Pick<ConnectionTable, 'linesWith'>;
  /** Connections that were already closed at the last sample. */
  #closed = new Set<string>();
  #sampledAtMs = -Infinity;

  constructor(table: Pick<ConnectionTable, 'linesWith'>) {
    this.#table = table;
  }

  /** The services with a connection that is open or has closed since the last sample. Empty if no sample is due. */
  async sample(sleepers: Sleepers, nowMs: number): Promise<Set<ServiceId>> {
    const { localAddresses: addresses, idleMs } = sleepers;
    const used = new Set<ServiceId>();
    if (addresses.length === 0 || nowMs - this.#sampledAtMs < Math.min(periodMsMax, idleMs / 5)) return used;
    this.#sampledAtMs = nowMs;
    const lines = await this.#table.linesWith(
      addresses.flatMap(serverWords),
      addresses.map((address) => (isIpv6(address) ? 'ipv6' : 'ipv4')),
    );
    const closed = new Set<string>();
    for (const connection of parseConnections(lines)) {
      const id = sleepers.usedBy(connection);
      if (id === undefined) continue;
      const { client, server, state, isOffloaded } = connection;
      const key = `${client.address} ${client.port} ${server.address} ${server.port}`;
      const isOpen = isOffloaded || openStates.has(state);
      if (isOpen || !this.#closed.has(key)) used.add(id);
      if (!isOpen) closed.add(key);
    }
    this.#closed = closed;
    return used;
  }
}
