/**
 * Queries the kernel's connection table. It may hold hundreds of thousands of connections and is slow to read, so
 * `grep` filters it in a separate process, and concurrent queries share one scan.
 */
import { existsSync } from 'node:fs';
import { EnxameError } from '#libs/model';
import type { ConnectionCount } from '../contract.js';
import { isIpv6 } from '../ipv6.js';
import { runCommand } from './command.js';
import { emptyFlowTable } from './flow-table.js';
import {
  countConnections,
  readConntrackTimeouts,
  serverWords,
  type ConntrackTimeouts,
  type CountQuery,
  type Family,
} from './connections.js';

/** Connections of this process's network namespace, a line each. */
const tableFile = '/proc/self/net/nf_conntrack';
const listFailed = 'LIST-FAILED';

/**
 * A draining container is polled several times a second. If an address has not been polled for this long, it is assumed
 * to belong to a different container.
 */
const pauseMsMax = 10_000;

interface Look {
  words: Set<string>;
  families: Set<Family>;
  lines: Promise<string>;
}

export class ConnectionTable {
  readonly #file: string;
  #timeouts: ConntrackTimeouts | undefined;
  /** The addresses for which the flow table was flushed. */
  readonly #emptied = new Map<string, { atMs: number; askedAtMs: number }>();
  /** The next scan. It has not started, so more search words can be added. */
  #next: Look | undefined;
  #current: Promise<unknown> = Promise.resolve();

  constructor(file = tableFile) {
    this.#file = file;
  }

  /**
   * See `countConnections`. The container must no longer be an endpoint, so that its connections are not offloaded to
   * the flow table again.
   */
  async count(query: CountQuery): Promise<ConnectionCount> {
    const { addresses, idleMs } = query;
    this.#timeouts ??= await readConntrackTimeouts();
    const lines = await this.linesWith(
      addresses.flatMap(serverWords),
      addresses.map((address) => (isIpv6(address) ? 'ipv6' : 'ipv4')),
    );
    const { offloaded, ...count } = countConnections(lines, this.#timeouts, query);
    if (offloaded === 0) return count;
    // Offloaded connections have no idle time. A flush evicts each one at its next packet, so those that remain have
    // been idle since the flush. They count as active until the flush is older than `idleMs`.
    return (await this.#sinceEmptiedMs(addresses.join())) > idleMs
      ? count
      : { ...count, active: count.active + offloaded };
  }

  /**
   * Returns the time since the flow table was flushed for this address. Flushes it now unless the address was queried
   * recently.
   */
  async #sinceEmptiedMs(address: string): Promise<number> {
    const nowMs = performance.now();
    for (const [other, { askedAtMs }] of this.#emptied)
      if (nowMs - askedAtMs > pauseMsMax) this.#emptied.delete(other);
    const emptied = this.#emptied.get(address) ?? { atMs: nowMs, askedAtMs: nowMs };
    if (!this.#emptied.has(address)) await emptyFlowTable();
    this.#emptied.set(address, { ...emptied, askedAtMs: nowMs });
    return nowMs - emptied.atMs;
  }

  /** Returns the lines of these families that contain one of the words, and possibly other lines. */
  linesWith(words: readonly string[], families: readonly Family[]): Promise<string> {
    if (this.#next === undefined) {
      const wanted = { words: new Set<string>(), families: new Set<Family>() };
      const lines = this.#current.then(() => {
        this.#next = undefined;
        const read = this.#read([...wanted.words], [...wanted.families]);
        this.#current = read.catch(() => undefined);
        return read;
      });
      this.#next = { ...wanted, lines };
    }
    for (const word of words) this.#next.words.add(word);
    for (const family of families) this.#next.families.add(family);
    return this.#next.lines;
  }

  async #read(words: readonly string[], families: readonly Family[]): Promise<string> {
    if (existsSync(this.#file)) {
      const { code, stdout } = await runCommand('grep', ['-F', '-f', '-', this.#file], words.join('\n'));
      // 1: no line matched.
      if (code <= 1) return stdout;
    }
    // Ubuntu's kernels lack that file. A pipeline reports only its last command's exit code, so a failure is passed
    // through it as a marker line.
    const list = `for family in $1; do conntrack -L -f $family -o extended || echo ${listFailed}; done`;
    const script = `${list} | grep -F -e ${listFailed} -e "$2"`;
    const { stdout, stderr } = await runCommand('sh', [
      '-c',
      script,
      'sh',
      families.join(' '),
      words.join('\n'),
    ]);
    if (stdout.includes(listFailed)) throw new EnxameError('internal', `cannot list connections: ${stderr}`);
    return stdout;
  }
}
