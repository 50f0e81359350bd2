import { createVolumeStore } from '#libs/runtime';
import { expect } from 'chai';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { VolumeStaging } from '../volumes/volume-staging.js';
import { replicaRoutes } from './replica-routes.js';

describe("an anonymous volume that arrives with a replica's handover", () => {
  let stateDir = '';
  before(() => (stateDir = mkdtempSync(join(tmpdir(), 'enxame-replicas-'))));
  after(() => rmSync(stateDir, { recursive: true, force: true }));

  it('replaces the volume that the replica left on this node earlier, also after a restart', async () => {
    const volumes = createVolumeStore({ stateDir, nowMs: Date.now, usedBy: () => [] });
    const staging = new VolumeStaging(volumes);
    const [list, , adopt] = replicaRoutes({ volumes, staging, runtime: { list: () => [] } });
    const call = async (route: typeof list, name: string, body?: object): Promise<unknown> => {
      let text = '';
      const output = { write: (line: string) => (text += line), end: () => undefined };
      const request = { params: { name }, json: async () => body, raw: Readable.from([]) };
      await route!.handler(request as never, { stream: () => output } as never);
      return JSON.parse(text);
    };
    const replica = { serviceId: 'db', slot: 1, target: '/cache' };
    await volumes.start();
    await volumes.create({ name: 'earlier', anonymous: true });
    await volumes.note('earlier', { replica });

    const digest = await staging.fillDurably('new', async (directory) => {
      writeFileSync(join(directory, 'file'), 'kept');
      return 'digest';
    });
    const body = { ...replica, labels: {}, digest, moveId: 'one' };
    expect(await call(adopt, 'new', body)).to.deep.equal({ result: null });
    await volumes.start();
    expect(await call(list, 'db')).to.deep.equal({ result: [{ name: 'new', labels: {}, ...replica }] });
    expect(volumes.get('new')!.anonymous).to.equal(true);
    expect(readFileSync(join(volumes.sourceOf('new'), 'file'), 'utf8')).to.equal('kept');
  });
});
