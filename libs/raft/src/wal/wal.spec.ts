import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import fc from 'fast-check';
import { EnxameError, type ErrorCode } from '#libs/model';
import type { Entry } from '../core/types.js';
import { crc32c } from './crc32c.js';
import { type Disk, readWhole } from './disk.js';
import type { StorageKey } from './file-cipher.js';
import type { FileOwner } from './file-header.js';
import { nodeDisk } from './node-disk.js';
import { packBatch } from './records.js';
import { openWal, type Wal } from './wal.js';
import { EntryList, LogShape, type WalContent } from './wal-content.js';

/** No data is lost in these tests, so syncs are skipped. */
const hastyDisk: Disk = {
  ...nodeDisk,
  syncDirectory: () => undefined,
  open: (path, mode) => Object.assign(nodeDisk.open(path, mode), { sync: () => undefined }),
};

const key = (id: string): StorageKey => ({ id, key: Buffer.alloc(32, id) });

function entry(index: number, term = 1, text = `entry ${index}`): Entry {
  return { index, term, kind: 'data', data: Buffer.from(text) };
}

function range(first = 0, last = 0): number[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

function texts(content: WalContent): string[] {
  return content.entries.map((each) => Buffer.from(each.data).toString());
}

function refusalOf(action: () => unknown, code: ErrorCode = 'data-damaged'): EnxameError {
  try {
    action();
  } catch (error) {
    if (error instanceof EnxameError && error.code === code) return error;
    throw error;
  }
  throw new Error('it was not refused');
}

it('raft: CRC-32C gives the values of RFC 3720, B.4, whole and in parts', () => {
  const ascending = Uint8Array.from({ length: 32 }, (_, i) => i);
  expect(crc32c(new Uint8Array(32))).to.equal(0x8a9136aa);
  expect(crc32c(new Uint8Array(32).fill(0xff))).to.equal(0x62a8ab43);
  expect(crc32c(ascending)).to.equal(0x46dd794e);
  expect(crc32c(ascending.toReversed())).to.equal(0x113fdb5c);
  expect(crc32c(Buffer.from('123456789'))).to.equal(0xe3069283);
  expect(crc32c(ascending.subarray(13), crc32c(ascending.subarray(0, 13)))).to.equal(0x46dd794e);
});

for (const owner of [{ keys: [] }, { keys: [key('first')], clusterId: 'blue' }] as const) {
  describe(`raft: write-ahead log, ${owner.keys.length > 0 ? '' : 'not '}encrypted`, () => {
    let dir: string;
    beforeEach(() => {
      dir = mkdtempSync(join(tmpdir(), 'enxame-wal-'));
    });
    afterEach(() => rmSync(dir, { recursive: true }));

    type Settings = Partial<FileOwner> & { segmentBytesMax?: number; disk?: Disk };

    function open({ disk = nodeDisk, ...settings }: Settings = {}): { wal: Wal; content: WalContent } {
      const entries = new EntryList();
      const options = { segmentBytesMax: 1024 * 1024, ...owner, ...settings };
      const { wal, found } = openWal(disk, dir, options, (batch) => entries.add(batch));
      return { wal, content: { ...found, entries: entries.take() } };
    }

    function append(batches: Entry[][], settings: Settings = {}): void {
      const { wal } = open(settings);
      for (const entries of batches) {
        const last = entries.at(-1);
        wal.append(packBatch({ hardState: { term: last?.term ?? 1, votedFor: 'm1', commit: 0 }, entries }));
      }
      wal.close();
    }

    function read(settings: Settings = {}): WalContent {
      const { wal, content } = open(settings);
      wal.close();
      return content;
    }

    const damage = (): EnxameError => refusalOf(() => read());
    const manySegments = (): void =>
      append(
        Array.from({ length: 20 }, (_, i) => [entry(i + 1, 3, 'x'.repeat(100))]),
        { segmentBytesMax: 900 },
      );
    const file = (sequence = 1): string => join(dir, `${String(sequence).padStart(12, '0')}.wal`);

    /**
     * Writes six frames to one file, and returns its bytes and where each frame ends. Preallocated space follows the
     * last one.
     */
    function sample(): { bytes: Buffer; ends: number[] } {
      // Preallocate little, so that each of the many files is quick to write.
      const little = { segmentBytesMax: 4000 };
      append([], little);
      const ends = [readFileSync(file()).length];
      for (let i = 1; i <= 6; i++) {
        append([[entry(i, 1, `payload ${i} `.repeat(i))]], little);
        const used = readFileSync(file()).findLastIndex((byte) => byte !== 0) + 1;
        ends.push(used);
      }
      return { bytes: readFileSync(file()).subarray(0, (ends.at(-1) ?? 0) + 2000), ends };
    }

    it('reads any range correctly while the log grows, is overwritten, released and reopened', () => {
      // Each pair is a start index and a count. Some entries replace others, even within one write.
      const write = fc.array(fc.tuple(fc.nat(60), fc.integer({ min: 1, max: 12 })), {
        minLength: 1,
        maxLength: 3,
      });
      fc.assert(
        fc.property(fc.array(write, { minLength: 1, maxLength: 12 }), fc.nat(11), (writes, reopenAt) => {
          rmSync(dir, { recursive: true });
          const settings = { segmentBytesMax: 9_000, disk: hastyDisk };
          let { wal } = open(settings);
          let log: Entry[] = [];
          for (const [at, parts] of writes.entries()) {
            const entries: Entry[] = [];
            for (const [wanted, count] of parts) {
              const from = Math.min(wanted, log.length) + 1;
              const fresh = range(from, from + count - 1).map((i) => entry(i, at + 1, `${i} `.repeat(500)));
              log = [...log.slice(0, from - 1), ...fresh];
              entries.push(...fresh);
            }
            wal.append(packBatch({ hardState: { term: at + 1, commit: 0 }, entries }));
            if (at === reopenAt) {
              wal.close();
              ({ wal } = open(settings));
            }
          }
          for (const from of range(1, log.length)) {
            const through = Math.min(log.length, from + 20);
            const read = wal.read({ from, through, bytesMax: 1_000_000 });
            expect(read).to.deep.equal(log.slice(from - 1, through));
          }
          expect(wal.read({ from: 1, through: log.length, bytesMax: 1 })).to.have.length(1);
          expect(() => wal.read({ from: log.length, through: log.length + 1, bytesMax: 1e6 })).to.throw(
            `internal error: the Raft log has no entry ${log.length + 1}`,
          );
          wal.close();
        }),
        { numRuns: 30 },
      );
    });

    it('returns what was appended, with the newest hard state', () => {
      append([[entry(1)], [entry(2), entry(3, 2)], []]);
      const content = read();
      expect(texts(content)).to.deep.equal(['entry 1', 'entry 2', 'entry 3']);
      expect(content.hardState).to.deep.equal({ term: 1, votedFor: 'm1', commit: 0 });
      expect(content.torn).to.equal(undefined);
    });

    it('replaces entries from the first new one on', () => {
      append([[entry(1), entry(2), entry(3)], [entry(2, 2, 'new 2')]]);
      expect(texts(read())).to.deep.equal(['entry 1', 'new 2']);
    });

    it('continues in new segments and reads across them', () => {
      const batches = Array.from({ length: 50 }, (_, i) => [entry(i + 1, 1, 'x'.repeat(100))]);
      append(batches, { segmentBytesMax: 900 });
      expect(readdirSync(dir).length).to.be.greaterThan(5);
      expect(read().entries.map((each) => each.index)).to.deep.equal(batches.map((_, i) => i + 1));
    });

    it('releases whole segments before a snapshot and keeps the hard state', () => {
      manySegments();
      const { wal } = open();
      wal.release(12);
      wal.close();
      const { entries, hardState } = read();
      expect(entries[0]?.index).to.be.within(2, 13);
      expect(entries.at(-1)?.index).to.equal(20);
      expect(hardState.term).to.equal(3);
    });

    it('preallocates space with zeros, and appends within it', () => {
      append([[entry(1)]], { segmentBytesMax: 64 * 1024 });
      expect(readFileSync(file()).length).to.equal(64 * 1024);
      append([[entry(2)], [entry(3, 1, 'z'.repeat(64 * 1024))]], { segmentBytesMax: 64 * 1024 });
      expect(readFileSync(file()).length).to.equal(128 * 1024);
      expect(read().entries).to.have.length(3);
    });

    it('needs disk space only for its frames, not for preallocation', () => {
      const disk: Disk = {
        ...nodeDisk,
        open(path, mode) {
          const real = nodeDisk.open(path, mode);
          return {
            size: () => real.size(),
            read: (into, position) => real.read(into, position),
            truncate: (bytes) => real.truncate(bytes),
            sync: () => real.sync(),
            close: () => real.close(),
            write(bytes, position) {
              if (position + bytes.length <= 4000) return real.write(bytes, position);
              real.write(bytes.subarray(0, 100), position);
              throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
            },
          };
        },
      };
      append([[entry(1)], [entry(2)]], { disk });
      expect(() => append([[entry(3, 1, 'z'.repeat(5000))]], { disk })).to.throw('no space left');
      append([[entry(3)]]);
      expect(texts(read())).to.deep.equal(['entry 1', 'entry 2', 'entry 3']);
    });

    it('rejects a missing segment, or one that was replaced by another', () => {
      manySegments();
      const bytes = readFileSync(file(2));
      rmSync(file(2));
      expect(damage().message).to.contain('segment 2 is missing');
      copyFileSync(file(3), file(2));
      expect(damage().message).to.contain('as log segment 2');
      const used = bytes.findLastIndex((byte) => byte !== 0) + 1;
      writeFileSync(file(2), bytes.subarray(0, used - 3));
      expect(damage().message).to.contain('ends in the middle');
      writeFileSync(file(2), bytes);
      expect(read().entries).to.have.length(20);
    });

    it('keeps every whole frame when the last write ends at any byte', function () {
      this.timeout(30_000);
      const { bytes, ends } = sample();
      const used = ends.at(-1);
      // Cut at every byte of the first and the last frame, and at the ends of the others.
      const lengths = [...range(ends[0], ends[1]), ...ends.slice(2, 5), ...range(ends[5], used)];
      for (const length of lengths) {
        const wholeFrames = ends.filter((end) => end <= length).length - 1;
        const isTorn = !ends.includes(length);
        const cut = bytes.subarray(0, length);
        for (const left of [cut, Buffer.concat([cut], length + 700)]) {
          writeFileSync(file(), left);
          const content = read();
          expect(content.entries.length, `cut at ${length}`).to.equal(wholeFrames);
          expect(content.torn !== undefined, `cut at ${length}`).to.equal(isTorn);
        }
        // The tail is gone from the disk: what is appended now is read back.
        if (length % 8 > 0) continue;
        append([[entry(wholeFrames + 1, 2, 'after')]], { segmentBytesMax: 4000 });
        expect(texts(read()).at(-1)).to.equal('after');
      }
    });

    it('rejects a file with any flipped bit, reports the position, and does not modify it', () => {
      const { bytes, ends } = sample();
      const used = ends.at(-1) ?? 0;
      fc.assert(
        fc.property(fc.nat(used * 8 - 1), (bit) => {
          const flipped = Buffer.from(bytes);
          flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
          writeFileSync(file(), flipped);
          const { message } = damage();
          expect(message).to.match(/000000000001\.wal at offset \d+: /);
          expect(Number(/offset (\d+)/.exec(message)?.[1])).to.be.at.most(bit >> 3);
          expect(readFileSync(file()).equals(flipped)).to.equal(true);
        }),
        { numRuns: 300 },
      );
    });

    it('loses nothing if a bit flips in the preallocated space', () => {
      const { bytes, ends } = sample();
      const used = ends.at(-1) ?? 0;
      for (const at of [used, used + 9, used + 15, used + 16, used + 1500]) {
        const flipped = Buffer.from(bytes);
        flipped[at] = 4;
        writeFileSync(file(), flipped);
        expect(read().entries).to.have.length(6);
      }
    });

    it('cuts off a last frame with missing sectors, and rejects such a frame in the middle', () => {
      append([[entry(1)]]);
      const begin = readFileSync(file()).findLastIndex((byte) => byte !== 0) + 1;
      append([[entry(2, 1, 'y'.repeat(2500))]]);
      const last = readFileSync(file());
      const end = last.findLastIndex((byte) => byte !== 0) + 1;
      append([[entry(3)]]);
      const middle = readFileSync(file());
      const sectors = Array.from({ length: 5 }, (_, i) => i);
      fc.assert(
        fc.property(fc.subarray(sectors, { minLength: 1 }), (lost) => {
          const without = (whole: Buffer): Buffer => {
            const left = Buffer.from(whole);
            for (const sector of lost) {
              const start = Math.floor(begin / 512) * 512 + sector * 512;
              left.fill(0, Math.max(start, begin), Math.min(start + 512, end));
            }
            return left;
          };
          writeFileSync(file(), without(last));
          const content = read();
          expect(texts(content)).to.deep.equal(['entry 1']);
          expect(content.torn).to.include({ file: file(), offset: begin });
          writeFileSync(file(), without(middle));
          expect(damage().message).to.contain(`at offset ${begin}`);
        }),
        { numRuns: 60 },
      );
    });

    it('rejects a foreign file, and a file of another format, with clear errors', () => {
      writeFileSync(file(), 'this is a letter, not a log');
      expect(damage().message).to.contain('at offset 0: the header is incomplete');
      writeFileSync(file(), Buffer.from('456e7857440000003df2c15d', 'hex'));
      const { message } = refusalOf(() => read(), 'failed-precondition');
      expect(message).to.contain(
        'has format 1, written by another version of Enxame; this version reads format 2',
      );
    });
  });
}

describe('raft: write-ahead log and its keys', () => {
  let dir: string;
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'enxame-wal-'));
  });
  afterEach(() => rmSync(dir, { recursive: true }));

  function run(owner: FileOwner, batch: Entry[] = [], segmentBytesMax = 1_000_000): string[] {
    const entries = new EntryList();
    const { wal, found } = openWal(nodeDisk, dir, { segmentBytesMax, ...owner }, (each) => entries.add(each));
    if (batch.length > 0) wal.append(packBatch({ hardState: { term: 1, commit: 0 }, entries: batch }));
    wal.close();
    return texts({ ...found, entries: entries.take() });
  }

  it('writes nothing of an entry in the clear', () => {
    run({ keys: [key('a')] }, [entry(1, 1, 'a secret word')]);
    const bytes = readWhole(nodeDisk, join(dir, '000000000001.wal'));
    expect(bytes.includes('a secret word')).to.equal(false);
    rmSync(dir, { recursive: true });
    run({ keys: [] }, [entry(1, 1, 'a secret word')]);
    expect(readWhole(nodeDisk, join(dir, '000000000001.wal')).includes('a secret word')).to.equal(true);
  });

  it('starts a new segment when it switches to a new key or to encryption', () => {
    run({ keys: [] }, [entry(1)]);
    run({ keys: [key('a')] }, [entry(2)]);
    run({ keys: [key('b'), key('a')] }, [entry(3)]);
    expect(run({ keys: [key('c'), key('b'), key('a')] })).to.deep.equal(['entry 1', 'entry 2', 'entry 3']);
    expect(readdirSync(dir)).to.have.length(3);
    const { message } = refusalOf(() => run({ keys: [key('b')] }), 'failed-precondition');
    expect(message).to.contain('000000000002.wal is encrypted with key a, which is not among');
  });

  it('rejects a wrong key, and an unencrypted segment after an encrypted one', () => {
    run({ keys: [key('a')] }, [entry(1)]);
    const wrong = { id: 'a', key: Buffer.alloc(32, 'other') };
    expect(refusalOf(() => run({ keys: [wrong] })).message).to.contain(
      'the key is wrong, or the block was originally written somewhere else',
    );
    const elsewhere = dir;
    dir = mkdtempSync(join(tmpdir(), 'enxame-wal-'));
    run({ keys: [] }, [entry(1, 1, 'x'.repeat(500))], 400);
    run({ keys: [] }, [entry(2)], 400);
    copyFileSync(join(dir, '000000000002.wal'), join(elsewhere, '000000000002.wal'));
    rmSync(dir, { recursive: true });
    dir = elsewhere;
    // Without this check, the unencrypted segment would be accepted whenever its checksum chain happened to match.
    expect(refusalOf(() => run({ keys: [key('a')] })).message).to.contain('000000000002.wal at offset 0');
  });

  it('refuses the log of another cluster', () => {
    run({ keys: [key('a')], clusterId: 'blue' }, [entry(1)]);
    const { message } = refusalOf(() => run({ keys: [key('a')], clusterId: 'red' }), 'conflict');
    expect(message).to.contain('belongs to cluster blue, but this node is in cluster red');
    expect(run({ keys: [key('a')], clusterId: 'blue' })).to.deep.equal(['entry 1']);
  });

  it('skips frames that a snapshot covers, unless they replace later entries', () => {
    const batch = (...entries: Entry[]) => ({ entries });
    const shape = new LogShape(4);
    expect(shape.take(batch(entry(1), entry(2)))).to.equal(false);
    expect(shape.take(batch(entry(3), entry(4), entry(5), entry(6)))).to.equal(true);
    expect(shape.take(batch(entry(4, 2)))).to.equal(true);
    expect(shape.take(batch(entry(5, 2)))).to.equal(true);
    expect(shape.outline).to.include({ first: 1, last: 5 });
    expect(shape.termAtSnapshot).to.equal(2);
    expect(() => shape.take(batch(entry(7, 2)))).to.throw(RangeError, 'entries are missing before entry 7');
  });

  it('keeps every frame after one that replaces entries, so that later entries follow without a gap', () => {
    const shape = new LogShape(4);
    const list = new EntryList();
    for (const entries of [
      [entry(4), entry(5)],
      [entry(2, 2)],
      [entry(3, 2)],
      [entry(4, 2)],
      [entry(5, 2)],
    ]) {
      expect(shape.take({ entries })).to.equal(true);
      list.add({ entries });
    }
    expect(list.take().map(({ index, term }) => [index, term])).to.deep.equal([
      [2, 2],
      [3, 2],
      [4, 2],
      [5, 2],
    ]);
  });
});
