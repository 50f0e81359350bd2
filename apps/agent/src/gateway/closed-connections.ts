/**
 * Finds out from the kernel which clients have closed their connections. HAProxy does not notice that while it holds an
 * HTTP/1 request, because it stops reading once the request is complete.
 */
import type { ClientConnection } from '#libs/gateway';
import { readFile } from 'node:fs/promises';
import { SocketAddress } from 'node:net';

/** A row of /proc/net/tcp or tcp6 in the state CLOSE_WAIT: the local port, and the remote address and port. */
const closedRow = /^ *\d+: [\dA-F]+:([\dA-F]{4}) ([\dA-F]+):([\dA-F]{4}) 08 /gm;

const keyOf = ({ address, port, gatewayPort }: ClientConnection): string =>
  `${address.replace(/^::ffff:(?=\d+\.)/, '')} ${port} ${gatewayPort}`;

/** The kernel prints an address as little-endian words. */
function addressOf(hex: string): string {
  const bytes = Buffer.from(hex, 'hex').swap32();
  if (bytes.length === 4) return bytes.join('.');
  const address = bytes.toString('hex').replaceAll(/(.{4})(?!$)/g, '$1:');
  return new SocketAddress({ address, family: 'ipv6' }).address;
}

async function readTables(): Promise<string> {
  const read = (name: string) => readFile(`/proc/self/net/${name}`, 'latin1').catch(() => '');
  return (await Promise.all(['tcp', 'tcp6'].map(read))).join('');
}

export class ClosedConnections {
  readonly #read: () => Promise<string>;
  /** Requests that are released together share one reading. */
  #reading: Promise<Set<string>> | undefined;

  constructor(read = readTables) {
    this.#read = read;
  }

  /** False for a connection that the kernel no longer lists, such as one that was reset. */
  async has(connection: ClientConnection): Promise<boolean> {
    this.#reading ??= this.#list().finally(() => (this.#reading = undefined));
    return (await this.#reading).has(keyOf(connection));
  }

  async #list(): Promise<Set<string>> {
    return new Set(
      Array.from((await this.#read()).matchAll(closedRow), ([, local = '', address = '', port = '']) =>
        keyOf({
          address: addressOf(address),
          port: Number.parseInt(port, 16),
          gatewayPort: Number.parseInt(local, 16),
        }),
      ),
    );
  }
}
