import { expect } from 'chai';
import fc from 'fast-check';
import { mkdtempSync, readdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EventFiles, historyLimits, hourOf } from './event-files.js';
import { EventHistory } from './event-history.js';
import type { EventRecord } from './event-record.js';

const hourMs = 3_600_000;
const record = (atMs: number, name = 'web'): EventRecord => ({
  id: `${atMs}`,
  atMs,
  kind: 'task',
  name,
  level: 'info',
  message: 'é\n',
});

describe('the files of the history', () => {
  let root: string;
  let nowMs: number;
  const clock = { nowMs: () => nowMs };
  const open = (name = 'a', limits = {}): EventFiles =>
    new EventFiles(join(root, name), clock, { ...historyLimits, ...limits });
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'enxame-events-'));
    nowMs = 0;
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  it('hold each record once after a replay, wherever a crash cut the file', async () => {
    const records = [3, 2, 1].map((atMs) => record(atMs));
    await open().add(records);
    const file = join(root, 'a', `${hourOf(0)}.jsonl`);
    const property = fc.asyncProperty(fc.nat(statSync(file).size), async (length) => {
      truncateSync(file, length);
      await open().add(records);
      expect(await open().read(hourOf(0))).to.deep.equal(records);
    });
    await fc.assert(property, { seed: 1, numRuns: 10 });
  });

  it('have the same digest once they have the same records', async () => {
    const [a, b] = [open('a'), open('b')];
    await Promise.all([a.add([record(1)]), b.add([record(2)])]);
    expect(await a.digests()).not.to.deep.equal(await b.digests());
    await a.add(await b.read(hourOf(0)));
    await b.add(await a.read(hourOf(0)));
    expect(await a.digests()).to.deep.equal(await b.digests());
  });

  it('drop the oldest hours for size and for age', async () => {
    const files = open('a', { bytes: 350, bytesPerHour: 100 });
    await files.add([1, 2, 3].map((hour) => record(hour * hourMs)));
    expect(await files.hours()).to.deep.equal([hourOf(3 * hourMs), hourOf(2 * hourMs)]);
    nowMs = historyLimits.ageMs + 4 * hourMs;
    await files.add([record(nowMs), record(0)]);
    expect(readdirSync(files.directory)).to.deep.equal([`${hourOf(nowMs)}.jsonl`]);
  });

  it('limit a noisy service, say so, and keep the others', async () => {
    const files = open('a', { repeatsPerHour: 1 });
    await files.add([record(1), record(2), record(3), record(4, 'db')]);
    const [db, note, ...rest] = await files.read(hourOf(0));
    expect([db, ...rest]).to.deep.equal([record(4, 'db'), record(1)]);
    expect(note!.message).to.contain('too many task events of web');
  });

  it('get the records of a failed write later', async () => {
    const history = new EventHistory(join(root, 'a'), clock, () => undefined);
    writeFileSync(join(root, 'a'), '');
    history.add(record(1));
    await history.flush();
    rmSync(join(root, 'a'));
    await history.flush();
    expect(await open().read(hourOf(0))).to.deep.equal([record(1)]);
  });
});
