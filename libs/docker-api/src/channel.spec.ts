import { expect } from 'chai';
import fc from 'fast-check';
import { Duplex, PassThrough, Readable, Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Channel, messageFrame, type ChannelOptions } from './channel.js';
import { multiplexFrame } from './multiplex.js';

function open(options: Partial<ChannelOptions> = {}) {
  const sent: Buffer[] = [];
  const wire = new Duplex({
    read: () => undefined,
    write(chunk: Buffer, _encoding, done) {
      sent.push(chunk);
      done();
    },
  });
  const stuck = new Writable({ write: () => undefined });
  return {
    wire,
    sent,
    channel: new Channel(wire, { output: stuck, onMessage: () => undefined, ...options }),
  };
}

describe('a channel', () => {
  it('delivers any bytes, however the connection splits them', () =>
    fc.assert(
      fc.asyncProperty(fc.array(fc.uint8Array()), fc.integer({ min: 1, max: 40 }), async (chunks, size) => {
        const output = new PassThrough();
        const [sender, receiver] = [open(), open({ output })];
        await sender.channel.sendAll(Readable.from(chunks));
        sender.channel.close();
        const bytes = Buffer.concat(sender.sent);
        for (let at = 0; at < bytes.length; at += size) receiver.wire.push(bytes.subarray(at, at + size));
        receiver.wire.push(null);
        await receiver.channel.closed;
        expect(output.read() ?? Buffer.alloc(0)).to.deep.equal(Buffer.concat(chunks));
      }),
      { seed: 1 },
    ));

  it('sends one window, and more only when that is acknowledged', async () => {
    const { wire, sent, channel } = open();
    const sending = channel.sendAll(Readable.from([Buffer.alloc(10_000_000)]));
    await nextTurn();
    expect(sent).to.have.length(32);
    wire.push(messageFrame({ type: 'ack', bytes: 65_536 }));
    await nextTurn();
    expect(sent).to.have.length(33);
    channel.close();
    await sending;
  });

  it('pings a silent peer, and then gives up', async () => {
    const { sent, channel } = open({ pingMs: 1 });
    channel.send({ type: 'started' });
    await channel.closed;
    expect(sent.slice(1)).to.deep.equal(Array.from({ length: 6 }, () => messageFrame({ type: 'ping' })));
  });

  for (const [what, bytes] of Object.entries({
    'bytes that are no frame': Buffer.from('GET / HTTP/1.1'),
    'a message that is no object': multiplexFrame(0, Buffer.from('null')),
    'an acknowledgement of unsent data': messageFrame({ type: 'ack', bytes: 1 }),
    'far more than the window': multiplexFrame(1, Buffer.alloc(9_000_000)),
  }))
    it(`closes after ${what}`, async () => {
      const { wire } = open();
      wire.push(bytes);
      await nextTurn();
      expect(wire.destroyed).to.equal(true);
    });
});
