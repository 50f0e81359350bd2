import { expect } from 'chai';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { foreignEntriesIn, removeClusterData } from './cluster-data.js';

describe("a local cluster's directory", () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'enxame-dev-'));
    mkdirSync(join(directory, 'node-1/raft'), { recursive: true });
    for (const name of ['cluster.json', 'supervisor.log', 'supervisor.log.1'])
      writeFileSync(join(directory, name), '');
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  it('is removed by a purge', () => {
    expect(foreignEntriesIn(directory)).to.deep.equal([]);
    removeClusterData(directory);
    expect(existsSync(directory)).to.equal(false);
  });

  it("keeps the files of a real node that shares it, such as the node's plugins", () => {
    mkdirSync(join(directory, '4f3a9c/rootfs'), { recursive: true });
    expect(foreignEntriesIn(directory)).to.deep.equal(['4f3a9c']);
    removeClusterData(directory);
    expect(readdirSync(directory, { recursive: true })).to.deep.equal(['4f3a9c', '4f3a9c/rootfs']);
  });
});
