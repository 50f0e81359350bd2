import type { SourceMember } from '#libs/images';
import { buildkit, type MessageStream } from '#libs/rpc';
import { expect } from 'chai';
import { PassThrough } from 'node:stream';
import { permissionsOf, receiveFolder, typeOfStat, type PacketStream } from './file-packets.js';

const { Packet_PacketType: PacketType } = buildkit.filesync;
type Packet = buildkit.filesync.Packet;

/** Returns the two ends of one stream. */
function pair(): [PacketStream, PacketStream] {
  const ways = [new PassThrough({ objectMode: true }), new PassThrough({ objectMode: true })] as const;
  const end = (out: PassThrough, back: PassThrough): MessageStream<Packet, Packet> => ({
    async send(message) {
      out.write(message);
    },
    end: () => void out.end(),
    cancel: () => void back.destroy(),
    [Symbol.asyncIterator]: () => back[Symbol.asyncIterator]() as AsyncIterator<Packet>,
  });
  return [end(ways[0], ways[1]), end(ways[1], ways[0])];
}

const stat = (fields: Partial<buildkit.filesync.Stat>): buildkit.filesync.Stat => ({
  path: '',
  mode: 0o644,
  uid: 0,
  gid: 0,
  size: 0n,
  modTime: 0n,
  linkname: '',
  devmajor: 0n,
  devminor: 0n,
  xattrs: {},
  ...fields,
});

const packet = (fields: Partial<Packet>): Packet => ({
  type: PacketType.STAT,
  id: 0,
  data: Buffer.alloc(0),
  ...fields,
});

describe('directories as packets', () => {
  it('reads types and permissions from Go’s modes', () => {
    const cases: [number, string, string, number][] = [
      [0o644, '', 'file', 0o644],
      [0o644, 'first', 'link', 0o644],
      [2 ** 31 + 2 ** 20 + 0o777, '', 'folder', 0o1777],
      [2 ** 27 + 0o777, 'a', 'symlink', 0o777],
      [2 ** 26 + 2 ** 21 + 0o600, '', 'character', 0o600],
      [2 ** 26 + 0o600, '', 'block', 0o600],
      [2 ** 25 + 0o600, '', 'fifo', 0o600],
      [2 ** 24 + 0o600, '', 'other', 0o600],
      [2 ** 23 + 2 ** 22 + 0o755, '', 'file', 0o6755],
    ];
    for (const [mode, linkname, type, permissions] of cases) {
      expect([typeOfStat(stat({ mode, linkname })), permissionsOf(mode)]).to.deep.equal([type, permissions]);
    }
  });

  it("arrive intact, however the files' chunks are interleaved", async () => {
    const [here, there] = pair();
    const files = { a: 'first', b: '', 'd/c': 'x'.repeat(100_000) };
    const sender = (async () => {
      const stats = [
        stat({ path: 'a', size: 5n }),
        stat({ path: 'b' }),
        stat({ path: 'd', mode: 2 ** 31 + 0o755 }),
        stat({ path: 'd/c', size: 100_000n }),
        stat({ path: 'e', linkname: 'a' }),
      ];
      for (const each of stats) await there.send(packet({ stat: each }));
      await there.send(packet({}));
      const asked: number[] = [];
      for await (const { type, id } of there) {
        if (type === PacketType.FINISHED) break;
        asked.push(id);
        if (asked.length < 3) continue;
        // Send all files at once, interleaved and in reverse order.
        const pieces = asked.toReversed().map((each) => ({
          id: each,
          data: Buffer.from(files[stats[each]?.path as keyof typeof files]),
        }));
        for (const { id: each, data } of pieces)
          if (data.length > 0)
            await there.send(packet({ type: PacketType.DATA, id: each, data: data.subarray(0, 3) }));
        for (const { id: each, data } of pieces) {
          if (data.length > 3)
            await there.send(packet({ type: PacketType.DATA, id: each, data: data.subarray(3) }));
          await there.send(packet({ type: PacketType.DATA, id: each }));
        }
      }
      await there.send(packet({ type: PacketType.FINISHED }));
      there.end();
    })();
    const received: [string, string, string][] = [];
    let bytes = 0;
    for await (const member of receiveFolder(here, { onBytes: (count) => (bytes += count) }))
      received.push([member.name, member.type, await textOf(member)]);
    await sender;
    expect(received).to.deep.equal([
      ['a', 'file', files.a],
      ['b', 'file', ''],
      ['d', 'folder', ''],
      ['d/c', 'file', files['d/c']],
      ['e', 'link', ''],
    ]);
    expect(bytes).to.equal(100_005);
  });

  it('are refused if a file that waits for its turn is much larger than announced', async () => {
    const [here, there] = pair();
    for (const path of ['a', 'b']) await there.send(packet({ stat: stat({ path }) }));
    await there.send(packet({}));
    const data = Buffer.alloc(1024 * 1024);
    for (let count = 0; count < 65; count++) await there.send(packet({ type: PacketType.DATA, id: 1, data }));
    there.end();
    const { value: first } = await receiveFolder(here).next();
    expect(await textOf(first).catch(String)).to.include('much more data than it announced for b');
  });
});

async function textOf({ content }: SourceMember): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of content) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}
