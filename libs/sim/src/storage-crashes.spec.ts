/** Runs the real storage on the simulated disk, with a power cut at each operation in turn. */
import { expect } from 'chai';
import { type Entry, localStorage, type RaftStorage, type SnapshotMeta, votersOnly } from '#libs/raft';
import { recover } from '#libs/raft/testing';
import { SimDisk } from './disk.js';
import { SeededRandom } from './random.js';

const dir = '/raft';
const hardState = { term: 4, votedFor: 'm2', commit: 2 };
const log = [1, 1, 2, 2].map(
  (term, at): Entry => ({ index: at + 1, term, kind: 'noop', data: new Uint8Array(0) }),
);
/** A snapshot from the leader of term 3, which had a different entry at index 3. */
const snapshot: SnapshotMeta = { index: 3, term: 3, membership: votersOnly(['m1', 'm2', 'm3']) };
const chunk = Buffer.from('state');

const wholeLog = 'term 4 for m2, log 1/1 2/1 3/2 4/2';
const snapshotAlone = 'term 4 for m2, snapshot 3/3, log ';

interface Opened {
  storage: RaftStorage;
  /** State with which the core would begin. */
  found: string;
}

async function open(disk: SimDisk, persisted: () => void = () => undefined): Promise<Opened> {
  const openStorage = localStorage(disk, (work) => setImmediate(work));
  const failed = (): void => undefined;
  const options = { dir, segmentBytesMax: 4096, heldBytesMax: 1_000_000, keptSnapshots: 0 };
  const { storage, content } = await openStorage(options, { persisted, failed });
  const recovered = recover(dir, storage.newestSnapshot()?.meta, content);
  const meta = recovered.snapshot;
  const entries = recovered.entries.map(({ index, term }) => `${index}/${term}`).join(' ');
  const found =
    `term ${recovered.hardState.term} for ${recovered.hardState.votedFor}, ` +
    `${meta === undefined ? '' : `snapshot ${meta.index}/${meta.term}, `}log ${entries}`;
  return { storage, found };
}

async function diskWithLog(seed: number): Promise<{ disk: SimDisk; storage: RaftStorage }> {
  const disk = new SimDisk(new SeededRandom(seed));
  let durable = (): void => undefined;
  const isDurable = new Promise<void>((resolve) => {
    durable = resolve;
  });
  const { storage } = await open(disk, () => durable());
  storage.append({ hardState, entries: log }, 1);
  await isDurable;
  return { disk, storage };
}

/** Returns the snapshot's id, as its sender would report it. */
async function idOfSnapshot(): Promise<string> {
  const { storage } = await diskWithLog(1);
  await storage.writeSnapshot(snapshot, [chunk]);
  return (await storage.openSnapshot())?.id ?? '';
}

describe('sim: raft storage on a disk that loses unsynced data', () => {
  it('has either the log or the snapshot that replaces it after a power cut, never a mix', async () => {
    const id = await idOfSnapshot();
    const seen = new Set<string>();
    for (let operation = 0; operation < 25; operation++) {
      for (let seed = 1; seed <= 8; seed++) {
        const { disk, storage } = await diskWithLog(seed);
        disk.crashAfterOperations = operation;
        // The core is never told of the snapshot, so no marker for it reaches the log.
        await storage
          .receiveSnapshot(snapshot, id)
          .then(async (writer) => {
            await writer.write(0, chunk);
            await writer.finish();
          })
          .catch(() => undefined);
        disk.crash();
        const { found } = await open(disk);
        seen.add(found);
        // A log that has been read once is durable, so another power cut does not change it.
        disk.crash();
        expect((await open(disk)).found, `operation ${operation}, seed ${seed}`).to.equal(found);
      }
    }
    expect([...seen].sort()).to.deep.equal([wholeLog, snapshotAlone].sort());
  });

  it('loses nothing in a power cut that it had recovered after its process was killed', async () => {
    const seen = new Set<string>();
    for (let operation = 0; operation < 6; operation++) {
      for (let seed = 1; seed <= 8; seed++) {
        const { disk, storage } = await diskWithLog(seed);
        disk.crashAfterOperations = operation;
        storage.append({ hardState: { term: 5, votedFor: 'm3', commit: 2 }, entries: [] }, 2);
        await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
        disk.revive();
        const { found } = await open(disk);
        seen.add(found);
        disk.crash();
        expect((await open(disk)).found, `operation ${operation}, seed ${seed}`).to.equal(found);
      }
    }
    expect([...seen].sort()).to.deep.equal([wholeLog, wholeLog.replace('4 for m2', '5 for m3')]);
  });
});
