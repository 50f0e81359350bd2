import { eventually } from '#libs/concurrency/testing';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect } from 'chai';
import { createVolumeStore, type VolumeStore } from '#libs/runtime';
import { treeDigest } from '../volumes/tree-digest.js';
import { StandbySource } from './standby-source.js';
import { StandbyStore } from './standby-store.js';

describe("a standby's source that is asked whether anything has changed", function () {
  this.timeout(60_000);
  const { signal } = new AbortController();
  const root = mkdtempSync(join(tmpdir(), 'enxame-unchanged-'));
  const [home, there] = ['a', 'b'].map((name) =>
    createVolumeStore({ stateDir: join(root, name), nowMs: Date.now, usedBy: () => [] }),
  ) as [VolumeStore, VolumeStore];
  const runtime = { list: () => [], kill: async () => undefined };
  const source = new StandbySource({
    volumes: home,
    runtime: {
      ...runtime,
      freezeWriters: async (_request, work) => ({ result: await work(signal), pauseMs: 0 }),
    },
  });
  const newStore = (): StandbyStore => new StandbyStore({ stateDir: root, volumes: there, runtime });
  const store = newStore();
  const sh = (script: string) => execFileSync('sh', ['-ec', script], { cwd: home.sourceOf('data') });
  const look = () => source.unchangedSince('one', { data: home.get('data')!.createdAtMs }, 60_000);

  async function round(): Promise<string> {
    const roundId = randomUUID();
    const limits = { maxPauseMs: 60_000, keepMs: 60_000, isLast: false };
    const offer = await source.offer({
      standbyId: 'one',
      roundId,
      targetId: 'b',
      volumes: ['data'],
      copiedVolumes: {},
      ...limits,
    });
    const open = async (description: Readable | undefined) => {
      const wire = new PassThrough();
      const sending = source.redeem(offer.ticket, 'b')(description, wire, signal);
      const [sent, result] = await Promise.all([buffer(wire), sending.finally(() => wire.end())]);
      return { input: Readable.from([sent]), verdict: () => result };
    };
    await store.receive('one', { ...offer, roundId, open }, signal);
    await store.commit('one', roundId);
    const copy = join(there.scratchOf('standbys'), 'one/_data/data');
    expect(await treeDigest(copy, signal)).to.equal(await treeDigest(home.sourceOf('data'), signal));
    return roundId;
  }

  /** The copier trusts a file's time of change only after a few seconds. */
  const settle = (): Promise<string> =>
    eventually('an unchanged look', 60_000, async () => {
      const roundId = await round();
      return (await look()) === roundId && roundId;
    });

  before(async () => {
    for (const volumes of [home, there]) await volumes.start();
    await home.create({ name: 'data' });
    sh('mkdir -p a/b; echo one > a/b/file; touch gone');
  });

  after(() => {
    source.stop();
    rmSync(root, { recursive: true });
  });

  it('says no after any change, and the next round sends that change', async () => {
    for (const change of [
      'touch -r a/b/file ../time; echo two > a/b/file; touch -r ../time a/b/file',
      'rm gone; head -c 3000000 /dev/urandom > a/large',
    ]) {
      const roundId = await settle();
      expect(await look()).to.equal(roundId);
      sh(change);
      expect([await look(), await look()]).to.deep.equal([null, null]);
    }
    await round();
  });

  it("sets the copy's age on the standby's node, also after its restart", async () => {
    const roundId = await round();
    expect([
      await store.confirm('one', 'other', 0),
      await store.confirm('one', roundId, 50_000),
    ]).to.deep.equal([false, true]);
    for (const each of [store, newStore()])
      expect((await each.ageOf('one')).ageMs).to.be.within(50_000, 60_000);
  });
});
