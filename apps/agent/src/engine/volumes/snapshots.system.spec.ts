import { createVolumeStore, type VolumeStore } from '#libs/runtime';
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mountHungShare } from '../../../../../libs/files/src/testing/hung-share.js';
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
      log: (level, message) => expect(level, message).to.equal('info'),
      runtime: {
        async freezeWriters({ directories }, work) {
          await beforeFreeze(directories);
          return { result: await work(new AbortController().signal), pauseMs: 0 };
        },
      },
    });
  });
  afterEach(async () => {
    await snapshots.stop();
    rmSync(stateDir, { recursive: true });
  });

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

  it('is given up if a share in the volume begins to hang, and works again afterwards', async () => {
    let unmount = (): void => undefined;
    writeFileSync(join(volumes.sourceOf('data'), 'file'), 'row');
    mkdirSync(join(volumes.sourceOf('data'), 'nas'));
    beforeFreeze = () => (unmount = mountHungShare(join(volumes.sourceOf('data'), 'nas')));
    expect(await read(['data']).finally(() => unmount())).to.contain('nas does not answer');
    beforeFreeze = () => undefined;
    expect(await read(['data'])).to.equal('row');
  }).timeout(90_000);

  it('omits excluded paths as they are during the pause, in copies and in views', async () => {
    const sh = (script: string, cwd: string): string =>
      execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' });
    const exclude = new Map([['data', ['cache', 'a/b', 'a/f', 'missing/f']]]);
    const request = {
      volumes: ['data', 'log'],
      exclude,
      maxPauseMs: 10_000,
      signal: new AbortController().signal,
    };
    beforeFreeze = (directories) => directories.map((each) => sh('mv cache was; mv will cache', each));
    for (const take of ['withSnapshot', 'withView'] as const) {
      for (const name of request.volumes)
        sh(
          'rm -rf *; for d in cache will cache2 a a/b a/cache; do mkdir $d; touch $d/f; done',
          volumes.sourceOf(name),
        );
      const found = await snapshots[take](request, async (snapshot) =>
        snapshot.volumes.map(
          ({ directory, files }) => `${files}: ${sh('find * -type f | LC_ALL=C sort | xargs', directory)}`,
        ),
      );
      expect(found).to.deep.equal([
        '3: a/cache/f cache2/f was/f\n',
        '6: a/b/f a/cache/f a/f cache/f cache2/f was/f\n',
      ]);
    }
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
