import { expect } from 'chai';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { holdsOtherData, removeClusterData } from './cluster-data.js';

describe('the directory of a new local cluster', () => {
  it('may be missing or hold the log of a failed start, but no other files', () => {
    const root = mkdtempSync(join(tmpdir(), 'enxame-dev-'));
    try {
      for (const name of ['failed', 'backups']) mkdirSync(join(root, name));
      for (const file of ['failed/supervisor.log', 'backups/dump.sql', 'notes'])
        writeFileSync(join(root, file), '');
      const names = ['missing', 'failed', 'backups', 'notes'];
      expect(names.filter((name) => holdsOtherData(join(root, name)))).to.deep.equal(['backups', 'notes']);
    } finally {
      rmSync(root, { recursive: true });
    }
  });
});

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
