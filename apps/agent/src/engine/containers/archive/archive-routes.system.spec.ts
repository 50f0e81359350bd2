import { eventually } from '#libs/concurrency/testing';
import { setSealed } from '#libs/runtime';
import { expect } from 'chai';
import { execSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { RuntimeFixture } from '../../../../../../libs/runtime/src/testing/runtime-fixture.js';
import { archiveRoutes } from './archive-routes.js';

describe('"docker cp" with a volume that leaves the node', () => {
  let fixture: RuntimeFixture;
  before(async () => void (fixture = await RuntimeFixture.make()));
  after(() => fixture.end());

  it('fails, also if it began earlier', async () => {
    const [{ runtime }, stateDir] = [fixture, join(fixture.folder, 'state')];
    const volume = { name: 'files', source: join(stateDir, 'volumes/files/_data') };
    mkdirSync(volume.source, { recursive: true });
    const config = fixture.config({
      argv: ['true'],
      mounts: [{ type: 'volume', ...volume, target: '/d', readOnly: false, copyUp: false }],
    });
    await runtime.create(config);
    const archive = execSync('echo 1 >row && tar -c row', { cwd: fixture.folder });
    const routes = archiveRoutes({ runtime, stateDir, notify: () => undefined } as never);
    const ask = async (method: string, raw: Readable = Readable.from(archive)): Promise<string> => {
      const request = { params: { id: config.id }, query: new URLSearchParams('path=/d'), raw };
      const { handler } = routes.find((route) => route.method === method)!;
      return Promise.resolve(handler(request as never, { empty: () => undefined } as never)).then(
        () => 'done',
        String,
      );
    };
    expect(await ask('PUT')).to.equal('done');
    execSync('rm row', { cwd: volume.source });

    const slow = new PassThrough();
    const copying = ask('PUT', slow);
    slow.write(archive);
    await eventually('the file', 10_000, () => existsSync(join(volume.source, 'row')));
    await setSealed(volume, true);
    slow.end();
    expect(await copying).to.contain('is moving');
    expect(await ask('HEAD')).to.contain('is moving');

    await setSealed(volume, false);
    runtime.fences.set(volume.name, 0);
    expect(await ask('PUT')).to.contain('no lease');
    expect(await ask('HEAD')).to.equal('done');
  });
});
