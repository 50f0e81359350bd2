import { expect } from 'chai';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PowerCuts } from './testing.js';
import { replaceDurably, replaceDurablySync, replaceWhole, WriteBehind } from './index.js';

describe('files that survive a power cut', () => {
  let folder: string;
  let file: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-files-'));
    file = join(folder, 'record');
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  /**
   * Returns every state of the file that a power cut can leave while these contents are written and acknowledged in
   * turn.
   */
  async function leftAfter(
    write: (text: string) => Promise<void> | void,
    contents: string[],
  ): Promise<Set<string>> {
    const cuts = new PowerCuts(folder);
    await cuts.record(async () => {
      for (const text of contents) {
        await write(text);
        cuts.acknowledge(text);
      }
    });
    const left = new Set<string>();
    await cuts.each((cut) => {
      const path = join(cut.folder, 'record');
      const promised = cut.acknowledged.at(-1) ?? 'nothing';
      left.add(`${promised}: ${existsSync(path) ? readFileSync(path, 'utf8') : 'none'}`);
    });
    return left;
  }

  const kept = ['nothing: none', 'nothing: old', 'old: old', 'old: newer', 'newer: newer'];

  it('have the acknowledged content or a later one after any power cut', async () => {
    expect([...(await leftAfter((text) => replaceDurablySync(file, text), ['old', 'newer']))]).to.deep.equal(
      kept,
    );
    rmSync(file);
    expect([...(await leftAfter((text) => replaceDurably(file, text), ['old', 'newer']))]).to.deep.equal(
      kept,
    );
  });

  it('notices a writer that forgets to sync', async () => {
    const left = await leftAfter((text) => replaceWhole(file, text), ['old', 'newer']);
    expect([...left]).to.include.members(['newer: none', 'newer: ', 'newer: \0\0\0', 'newer: newer']);
  });

  it('serializes writes, applies the requested mode and leaves no temporary file', async () => {
    await Promise.all(['one', 'two', 'three'].map((text) => replaceDurably(file, text, { mode: 0o640 })));
    expect([readFileSync(file, 'utf8'), readdirSync(folder), statSync(file).mode & 0o777]).to.deep.equal([
      'three',
      ['record'],
      0o640,
    ]);
    mkdirSync(join(folder, 'taken'));
    const refused = await replaceDurably(join(folder, 'taken'), 'text').catch(
      (error: NodeJS.ErrnoException) => error.code,
    );
    expect([refused, readdirSync(folder)]).to.deep.equal(['EISDIR', ['record', 'taken']]);
  });

  describe('WriteBehind', () => {
    const failed: string[] = [];
    const open = (): WriteBehind =>
      new WriteBehind({ delayMs: 60_000, failed: (error) => failed.push(String(error)) });

    it('never loses a synced record or a synced change', async () => {
      const records = open();
      const cuts = new PowerCuts(folder);
      await cuts.record(async () => {
        records.write(file, '1');
        await records.settled();
        cuts.acknowledge('1');
        records.write(file, '2');
        records.write(file, '3');
        await records.settled();
        cuts.acknowledge('3');
        records.write(file, '4');
      });
      const left = new Set<string>();
      await cuts.each((cut) => {
        if (cut.acknowledged.length === 0) return;
        left.add(`${cut.acknowledged.at(-1)}: ${String(open().read(join(cut.folder, 'record')))}`);
      });
      expect([...left].sort()).to.deep.equal(['1: 1', '1: 2', '1: 3', '3: 3', '3: 4']);
      expect(failed).to.deep.equal([]);
    });

    it('distinguishes an empty record from a missing one, and reads the newest after a kill', () => {
      expect(open().read(file)).to.equal(undefined);
      writeFileSync(file, '');
      expect(() => open().read(file)).to.throw(`${file} is empty`);
      writeFileSync(file, '{"half": ');
      expect(() => open().read(file)).to.throw(`${file} is not valid JSON`);
      const killed = open();
      killed.write(file, '1');
      killed.write(file, '2');
      expect(open().read(file)).to.equal(2);
    });
  });
});
