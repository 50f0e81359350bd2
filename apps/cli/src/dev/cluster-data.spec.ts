import { expect } from 'chai';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { holdsOtherData, removeClusterData } from './cluster-data.js';

describe('the directory of a new local cluster', () => {
  it('may be missing or hold the log of a failed start, but no other files', () => {
    const root = mkdtempSync(join(tmpdir(), 'enxame-dev-'));
    try {
      for (const name of ['failed', 'backups', 'copies/node-1'])
        mkdirSync(join(root, name), { recursive: true });
      for (const file of ['failed/supervisor.log', 'backups/dump.sql', 'notes'])
        writeFileSync(join(root, file), '');
      const names = ['missing', 'failed', 'backups', 'copies', 'notes'];
      expect(names.filter((name) => holdsOtherData(join(root, name)))).to.deep.equal([
        'backups',
        'copies',
        'notes',
      ]);
    } finally {
      rmSync(root, { recursive: true });
    }
  });
});

describe('purging a local cluster', () => {
  function purgeWith(others: string[]): { reported: string[]; left: string[] } {
    const root = mkdtempSync(join(tmpdir(), 'enxame-dev-'));
    try {
      for (const path of ['node-1/raft', ...others]) mkdirSync(join(root, 'blue', path), { recursive: true });
      for (const file of ['cluster.json', 'supervisor.log', 'supervisor.log.1', 'underlay.nft'])
        writeFileSync(join(root, 'blue', file), '');
      const reported = removeClusterData(join(root, 'blue'), ['node-1', 'node-2']);
      return { reported, left: readdirSync(root, { recursive: true, encoding: 'utf8' }).sort() };
    } finally {
      rmSync(root, { recursive: true });
    }
  }

  it('removes its directory', () => expect(purgeWith([])).to.deep.equal({ reported: [], left: [] }));

  it("keeps what the user or the machine's node has put there, also under similar names", () => {
    const others = ['4f3a9c', 'cluster.json.bak', 'node-1.old', 'node-3', 'volumes'];
    const left = ['blue', ...others.map((name) => `blue/${name}`)];
    expect(purgeWith(others)).to.deep.equal({ reported: others, left });
  });
});
