import { createVolumeStore, type VolumeStore } from '#libs/runtime';
import { expect } from 'chai';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Snapshots } from './snapshots.js';

describe('snapshots', () => {
  let stateDir: string;
  let volumes: VolumeStore;
  let snapshots: Snapshots;
  let beforeFreeze: (directories: readonly string[]) => unknown;
  const read = (names: string[], signal = new AbortController().signal): Promise<string> =>
    snapshots
      .withSnapshot({ volumes: names, maxPauseMs: 10_000, signal }, async (snapshot) =>
        snapshot.volumes.map(({ directory }) => readFileSync(join(directory, 'file'), 'utf8')).join(),
      )
      .catch(String);

  beforeEach(async () => {
    stateDir = mkdtempSync(join(tmpdir(), 'enxame-snapshots-'));
    let clock = 0;
    volumes = createVolumeStore({ stateDir, nowMs: () => ++clock, usedBy: () => [] });
    await volumes.start();
    for (const name of ['data', 'log']) await volumes.create({ name });
    snapshots = new Snapshots({
      volumes,
      nowMs: Date.now,
      log: (_level, message) => expect.fail(message),
      runtime: {
        async freezeWriters({ directories }, work) {
          await beforeFreeze(directories);
          return { result: await work(new AbortController().signal), pauseMs: 0 };
        },
      },
    });
  });
  afterEach(() => rmSync(stateDir, { recursive: true }));

  it('takes all volumes in one pause, queues requests for the same volume, and leaves nothing', async () => {
    let pauses = 0;
    beforeFreeze = (directories) => {
      pauses++;
      for (const directory of directories) writeFileSync(join(directory, 'file'), String(pauses));
    };
    expect(await Promise.all([read(['data', 'log']), read(['log', 'data'])])).to.deep.equal(['1,1', '2,2']);
    expect(readdirSync(volumes.scratchOf('snapshots'))).to.deep.equal([]);
  });

  it('fails and cleans up if it is cancelled, or the volume is replaced meanwhile', async () => {
    const cancel = new AbortController();
    beforeFreeze = () => cancel.abort(new Error('cancelled'));
    expect(await read(['data'], cancel.signal)).to.contain('cancelled');
    beforeFreeze = () => volumes.remove('data').then(() => volumes.create({ name: 'data' }));
    expect(await read(['data'])).to.contain('data was replaced meanwhile');
    expect(readdirSync(volumes.scratchOf('snapshots'))).to.deep.equal([]);
  });

  it('refuses volumes whose data is not here', async () => {
    await volumes.create({ name: 'shared', options: { type: 'nfs', device: ':/export' } });
    await volumes.note('log', { movedTo: 'node-2' });
    rmSync(volumes.sourceOf('data'), { recursive: true });
    const reasons = {
      shared: 'cannot pause all of its writers',
      log: 'only the old copy',
      data: 'is missing',
      none: 'no such volume',
    };
    for (const [name, reason] of Object.entries(reasons)) expect(await read([name])).to.contain(reason);
  });
});
