import { sharedBy, type FaultDomain } from '#libs/model';
import { expect } from 'chai';
import { execFile, spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { EventEmitter, once } from 'node:events';
import { stat } from 'node:fs';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { LastResort } from './testing.js';

const fail = (): never => {
  throw new Error('a bug');
};

describe('an error thrown by a callback', () => {
  let last: LastResort;
  let server: Server;
  let accepted: (socket: Socket) => void = () => undefined;
  const port = (): number => (server.address() as AddressInfo).port;

  before(async () => {
    server = createServer((socket) => accepted(socket)).listen(0, '127.0.0.1');
    await once(server, 'listening');
  });
  after(() => server.close());
  beforeEach(() => {
    last = new LastResort();
    last.begin();
  });
  afterEach(() => last.end());

  const callbacks: Record<string, () => void> = {
    'a timer': () => setTimeout(fail, 1),
    'a file': () => stat('/', fail),
    'a program that ends': () => void execFile('true', fail),
    "a program's output": () => void spawn('echo', ['x']).stdout.on('data', fail),
    'a stream': () => {
      const stream = new PassThrough().on('data', fail);
      setImmediate(() => stream.write('x'));
    },
    'a connection': () => {
      const socket = connect(port(), '127.0.0.1', () => socket.destroy());
      socket.on('close', fail);
    },
    'a datagram': () => {
      const socket = createSocket('udp4').on('message', () => {
        socket.close();
        fail();
      });
      socket.bind(0, '127.0.0.1', () => socket.send('x', socket.address().port, '127.0.0.1'));
    },
    'a promise nobody waits for': () => void sleep(1).then(fail),
    'an error without a listener': () => {
      setImmediate(() => new EventEmitter().emit('error', new Error('a bug')));
    },
  };
  for (const [name, callback] of Object.entries(callbacks)) {
    it(`of ${name} rejects the work that it belongs to, and nothing else`, async () => {
      const work = last.faults.contain({ kind: 'part', name: 'one' }, async () => {
        callback();
        await new Promise(() => undefined);
      });
      const other = last.faults.contain({ kind: 'part', name: 'another' }, () => sleep(20, 'done'));
      expect(await work.catch((error: Error) => error.message)).to.equal('a bug');
      expect(await other).to.equal('done');
      expect([last.ended, last.fatal, [...last.faults.counts]]).to.deep.equal([
        ['part: a bug'],
        [],
        [['part', 1]],
      ]);
    });
  }

  it('on an accepted connection belongs to the domain that adopted the connection', async () => {
    const told: unknown[] = [];
    const domain: FaultDomain = {
      kind: 'connection',
      name: 'one',
      isOpen: () => true,
      faulted: (error, when) => told.push((error as Error).message, when),
    };
    accepted = (socket) =>
      last.faults.within(domain, () => {
        last.faults.adopt(socket);
        socket.on('data', fail);
        socket.on('end', () => socket.end());
      });
    const client = connect(port(), '127.0.0.1', () => client.end('x'));
    // The server keeps handling the connection until it ends.
    client.resume();
    await once(client, 'close');
    expect([told, last.fatal]).to.deep.equal([['a bug', 'after'], []]);
  });

  const nobodys: Record<string, (last: LastResort) => void> = {
    'outside of every part': () => setTimeout(fail, 1),
    'in the name of work that has ended': ({ faults }) =>
      void faults.contain({ kind: 'part', name: 'one' }, async () => void setTimeout(fail, 5)),
    'in what all parts share': ({ faults }) => {
      const shared = sharedBy(faults, { begin: () => setTimeout(fail, 1) });
      void faults.contain({ kind: 'part', name: 'one' }, async () => {
        shared.begin();
        await sleep(10);
      });
    },
  };
  for (const [name, work] of Object.entries(nobodys)) {
    it(`${name} is fatal to the whole process`, async () => {
      // An earlier error's fault domain must not be applied to the next error.
      last.faults.contain({ kind: 'part', name: 'before' }, async () => fail()).catch(() => undefined);
      work(last);
      await sleep(20);
      expect([last.ended, last.fatal]).to.deep.equal([[], ['a bug']]);
    });
  }
});
