import { expect } from 'chai';
import dnsPacket, { type DecodedPacket } from 'dns-packet';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Responder } from './responder.js';
import { ShimQueries } from './shim-queries.js';
import { Zone } from './zone.js';

const types = { asker: 64, question: 65, answer: 66, ask: 67, heard: 68, streamAsker: 70 };

function frame(type: number, ...payload: Buffer[]): Buffer {
  const body = Buffer.concat(payload);
  const header = Buffer.alloc(8);
  header.writeUInt32LE(body.length);
  header.writeUInt16LE(type, 4);
  return Buffer.concat([header, body]);
}

function question(name: string, type: 'A' | 'AAAA' = 'A'): Buffer {
  return dnsPacket.encode({ type: 'query', id: 7, questions: [{ type, name }] });
}

function told(message: Buffer): unknown[] {
  const { rcode, answers = [] } = dnsPacket.decode(message) as DecodedPacket & { rcode: string };
  return [rcode, ...answers.map((answer) => ('data' in answer ? answer.data : answer.type))];
}

/** A fake shim, which writes frames and waits for the next one. */
class Shim {
  readonly #socket: Socket;
  #pending = Buffer.alloc(0);
  readonly #waiting: (() => void)[] = [];

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (chunk) => {
      this.#pending = Buffer.concat([this.#pending, chunk]);
      for (const go of this.#waiting.splice(0)) go();
    });
  }

  static async open(path: string): Promise<Shim> {
    const socket = connect(path);
    await new Promise((resolve) => socket.once('connect', resolve));
    return new Shim(socket);
  }

  write(...bytes: Buffer[]): void {
    this.#socket.write(Buffer.concat(bytes));
  }

  async read(count: number): Promise<Buffer> {
    while (this.#pending.length < count) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    const bytes = this.#pending.subarray(0, count);
    this.#pending = this.#pending.subarray(count);
    return bytes;
  }

  async frame(): Promise<{ type: number; place: Buffer; message: Buffer }> {
    const header = await this.read(8);
    const payload = await this.read(header.readUInt32LE(0));
    return { type: header.readUInt16LE(4), place: payload.subarray(0, 8), message: payload.subarray(8) };
  }

  async closed(): Promise<void> {
    await new Promise((resolve) => this.#socket.once('close', resolve));
  }

  close(): void {
    this.#socket.destroy();
  }
}

describe('queries that shims forward', () => {
  const folder = mkdtempSync(join(tmpdir(), 'enxame-names-'));
  const path = join(folder, 'names.sock');
  const client = Buffer.from([127, 0, 0, 1, 200, 1, 0, 0]);
  const asker = (change: object = {}): Buffer =>
    Buffer.from(JSON.stringify({ container: 'c1', address: '10.9.0.5', servers: [], ...change }));
  const responder = new Responder({
    upstreams: () => [],
    // A server that answers must be in time even if this process stalls.
    upstreamTimeoutMs: 10_000,
    networksOf: () => undefined,
    nodeAddresses: [],
  });
  const questions = new ShimQueries(path, responder);
  let shim: Shim;

  before(async () => {
    responder.setZone(
      () =>
        new Zone(undefined, {
          networks: [{ id: 'front', subnet: '172.18.0.0/16', gateway: '172.18.0.1', internal: false }],
          endpoints: [
            {
              addresses: [{ networkId: 'front', address: '172.18.0.6', names: ['db'] }],
              asksFrom: ['c1', '172.18.0.6'],
              ports: [],
            },
          ],
        }),
    );
    await questions.start();
  });
  beforeEach(async () => {
    shim = await Shim.open(path);
  });
  afterEach(() => shim.close());
  after(async () => {
    await questions.close();
    rmSync(folder, { recursive: true });
  });

  it("are answered from the container's current networks, regardless of its initial address", async () => {
    shim.write(frame(types.asker, asker()), frame(types.question, client, question('db')));
    const answer = await shim.frame();
    expect({ type: answer.type, place: answer.place, told: told(answer.message) }).to.deep.equal({
      type: types.answer,
      place: client,
      told: ['NOERROR', '172.18.0.6'],
    });
    shim.write(frame(types.question, client, question('db', 'AAAA')));
    expect(told((await shim.frame()).message), 'no such address is not no such name').to.deep.equal([
      'NOERROR',
    ]);
    shim.write(frame(types.question, client, question('nobody')));
    expect(told((await shim.frame()).message)).to.deep.equal(['NXDOMAIN']);
  });

  it("are forwarded to the container's own servers through its network, except for names on its networks", async () => {
    shim.write(
      frame(types.asker, asker({ servers: ['10.9.0.1'] })),
      frame(types.question, client, question('printer.corp')),
    );
    const asked = await shim.frame();
    expect([asked.type, ...asked.place]).to.deep.equal([types.ask, 10, 9, 0, 1, 0, 53, 0, 0]);
    const { id = 0, questions: same = [] } = dnsPacket.decode(asked.message);
    const answer = (data: string, answerId: number): Buffer =>
      dnsPacket.encode({
        type: 'response',
        id: answerId,
        questions: same,
        answers: [{ type: 'A', name: 'printer.corp', data }],
      });
    // A response from another server and one with a wrong ID arrive first.
    shim.write(
      frame(types.heard, Buffer.from([10, 9, 0, 2, 0, 53, 0, 0]), answer('6.6.6.6', id)),
      frame(types.heard, asked.place, answer('6.6.6.6', (id + 1) & 0xffff)),
      frame(types.heard, asked.place, answer('10.9.0.77', id)),
    );
    const { message } = await shim.frame();
    expect([dnsPacket.decode(message).id, ...told(message)]).to.deep.equal([7, 'NOERROR', '10.9.0.77']);
    shim.write(frame(types.question, client, question('db')));
    expect(told((await shim.frame()).message)).to.deep.equal(['NOERROR', '172.18.0.6']);
  });

  it('come over TCP, several on one connection', async () => {
    const message = question('db');
    const length = Buffer.from([0, message.length]);
    shim.write(frame(types.streamAsker, asker()), length, message, length, message);
    for (let i = 0; i < 2; i++) {
      const answer = await shim.read((await shim.read(2)).readUInt16BE(0));
      expect(told(answer)).to.deep.equal(['NOERROR', '172.18.0.6']);
    }
  });

  it('close a connection that sends invalid frames, without affecting others', async () => {
    for (const junk of [Buffer.alloc(64, 0xff), frame(1), frame(types.asker, Buffer.from('{'))]) {
      const other = await Shim.open(path);
      other.write(junk);
      await other.closed();
    }
    shim.write(frame(types.asker, asker()), frame(types.question, client, question('db')));
    expect(told((await shim.frame()).message)).to.deep.equal(['NOERROR', '172.18.0.6']);
  });
});
