import { expect } from 'chai';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createVolumeStore } from './volume-store.js';

describe('volumes of a node', () => {
  const stateDir = mkdtempSync('/tmp/enxame-volumes-');
  after(() => rmSync(stateDir, { recursive: true }));

  it("do not include their disk's lost+found", async () => {
    mkdirSync(join(stateDir, 'volumes/lost+found'), { recursive: true });
    const volumes = createVolumeStore({ stateDir, nowMs: () => 1, usedBy: () => [] });
    await volumes.start();
    expect(volumes.list()).to.deep.equal([]);
  });

  it('that are created during their removal exist afterwards', async () => {
    const volumes = createVolumeStore({ stateDir, nowMs: () => 1, usedBy: () => [] });
    await volumes.start();
    for (let round = 0; round < 20; round++) {
      const { source } = await volumes.create({ name: 'data' });
      await writeFile(join(source, 'old'), '');
      const [, again] = await Promise.all([volumes.remove('data'), volumes.create({ name: 'data' })]);
      expect(volumes.get('data')).to.equal(again);
      expect([existsSync(again.source), existsSync(join(again.source, 'old'))]).to.deep.equal([true, false]);
    }
  });
});
