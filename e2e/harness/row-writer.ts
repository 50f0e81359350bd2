/** Inserts numbered rows into PostgreSQL at several addresses at once, and records who acknowledged each row, and when. */
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

export interface Acknowledged {
  id: number;
  host: string;
  atMs: number;
}

const silenceMsMax = 5_000;
const restMs = 50;

/** A message of PostgreSQL's protocol. Running psql for every row would blur the times and load the machine. */
function message(type: string, body: string): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(body.length + 4);
  return Buffer.concat([Buffer.from(type), length, Buffer.from(body, 'latin1')]);
}

export class RowWriter {
  readonly acknowledged: Acknowledged[] = [];
  readonly #stopped = new AbortController();
  #writing: Promise<unknown> | undefined;
  #lastId = 0;

  start(hosts: readonly string[], port: number): void {
    const keepWriting = async (host: string): Promise<void> => {
      while (!this.#stopped.signal.aborted) {
        await this.#write(host, port).catch(() => undefined);
        await sleep(2 * restMs);
      }
    };
    this.#writing = Promise.all(hosts.map(keepWriting));
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#writing;
  }

  async #write(host: string, port: number): Promise<void> {
    const socket = connect({ host, port, timeout: silenceMsMax });
    socket.once('timeout', () => socket.destroy()).write(message('', '\0\x03\0\0user\0postgres\0\0'));
    let [input, id] = [Buffer.alloc(0), 0];
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      input = Buffer.concat([input, chunk]);
      while (input.length >= 5 && input.length > input.readUInt32BE(1)) {
        const type = input.toString('latin1', 0, 1);
        input = input.subarray(1 + input.readUInt32BE(1));
        if (type === 'E' || this.#stopped.signal.aborted) return;
        // `Z`: the server has committed, and is ready for the next query.
        if (type !== 'Z') continue;
        if (id > 0) this.acknowledged.push({ id, host, atMs: Date.now() });
        await sleep(restMs);
        const table = id === 0 ? 'create table if not exists rows (id int);' : '';
        socket.write(message('Q', `${table} insert into rows values (${(id = ++this.#lastId)})\0`));
      }
    }
  }
}
