import { expect } from 'chai';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeClusterData } from './cluster-data.js';

describe('purging a local cluster', () => {
  function leftOf(name: string): string[] {
    const root = mkdtempSync(join(tmpdir(), 'enxame-dev-'));
    try {
      for (const path of ['node-1/raft', '4f3a9c']) mkdirSync(join(root, name, path), { recursive: true });
      for (const file of ['cluster.json', 'supervisor.log', 'underlay.nft'])
        writeFileSync(join(root, name, file), '');
      removeClusterData(join(root, name));
      return readdirSync(root, { recursive: true, encoding: 'utf8' });
    } finally {
      rmSync(root, { recursive: true });
    }
  }

  it('removes its directory', () => expect(leftOf('blue')).to.deep.equal([]));

  it("keeps the plugins of the machine's node when it has their directory's name", () =>
    expect(leftOf('plugins')).to.deep.equal(['plugins', 'plugins/4f3a9c']));
});
