/**
 * Keeps a node's session alive through another manager while only its link to the leader is broken. The node would
 * otherwise count as down, and its healthy databases would be failed over. TLS still ends at the leader.
 *
 * Workers get no relay, because the leader takes a connection's source as proof that the node owns that address.
 */
import { connectTo } from '#libs/docker-api';
import { siteOf, splitHostPort } from '#libs/model';
import { chmodSync, rmSync } from 'node:fs';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import type { Duplex } from 'node:stream';
import type { ManagerPeer } from '../node/cluster-access.js';
import { directWaitMs, openTunnel, splice } from '../node/relay.js';
import type { SessionClientOptions } from './session-options.js';

const opens = (connection: Promise<Duplex>): Promise<boolean> =>
  connection.then(
    (socket) => Boolean(socket.destroy()),
    () => false,
  );

type RelayOptions = Pick<SessionClientOptions, 'managers' | 'identity' | 'address' | 'relaySocket'>;

export class SessionRelay {
  readonly #options: RelayOptions;
  #used: { leader: string; via: ManagerPeer } | undefined;
  #server: Server | undefined;

  constructor(options: RelayOptions) {
    this.#options = options;
  }

  /** The ID of the manager through which this address is reached, if any. */
  relayTo(address: string): string | undefined {
    return this.#used?.leader === address ? this.#used.via.nodeId : undefined;
  }

  /** What gRPC must connect to, to reach the manager at this address. */
  targetFor(address: string): string {
    return this.#used?.leader === address ? `unix:${this.#options.relaySocket}` : address;
  }

  /** Chooses the path to the leader, preferring a direct connection. Returns true if the path has changed. */
  async review(leader: string): Promise<boolean> {
    const { managers, identity, address: own, relaySocket } = this.#options;
    const { nodeId: self, role } = identity().identity;
    const before = this.relayTo(leader);
    if (
      relaySocket === undefined ||
      role !== 'manager' ||
      (await opens(connectTo(splitHostPort(leader), directWaitMs)))
    ) {
      this.#used = undefined;
      return before !== undefined;
    }
    const candidates = managers.peers
      .filter(({ nodeId, address, enginePort }) => enginePort && nodeId !== self && address !== leader)
      // Skip a manager whose address the leader would mistake for this node's NAT router.
      .filter(({ address }) => siteOf(own, splitHostPort(address).host) === undefined);
    const opened = await Promise.all(candidates.map((via) => opens(this.#open({ leader, via }))));
    const usable = candidates.filter((_, at) => opened[at]);
    if (usable.length === 0 || usable.some(({ nodeId }) => nodeId === before)) return false;
    this.#server ??= await this.#listen(relaySocket);
    this.#used = { leader, via: usable[0]! };
    return true;
  }

  /** The next connection is a direct one. Open connections stay. */
  close(): void {
    this.#server?.close();
    this.#server = this.#used = undefined;
  }

  async #listen(path: string): Promise<Server> {
    rmSync(path, { force: true });
    const server = createServer((local) => {
      const end = (): void => void local.destroy();
      local.on('error', end);
      if (this.#used === undefined) end();
      else this.#open(this.#used).then((remote) => splice(local, remote), end);
    });
    await once(server.listen(path).unref(), 'listening');
    chmodSync(path, 0o600);
    return server;
  }

  #open({ leader, via }: { leader: string; via: ManagerPeer }): Promise<Duplex> {
    return openTunnel(this.#options.identity(), via, leader);
  }
}
