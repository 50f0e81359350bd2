import { expect } from 'chai';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { digestOf } from '#libs/images';
import { readPluginConfig } from './plugin-config.js';
import { PluginDisk, type PluginRecord } from './plugin-disk.js';
import { initialSettings } from './settings.js';

const config = readPluginConfig(Buffer.from('{}'));

function recordOf(digit: string, root: string): PluginRecord {
  return {
    format: 1,
    id: digit.repeat(64),
    name: `${digit}:latest`,
    reference: digit,
    isEnabled: false,
    config,
    settings: initialSettings(config),
    manifest: digestOf(Buffer.from(digit)),
    blobs: [],
    root,
  };
}

describe("plugins' directories", () => {
  let folder: string;
  let disk: PluginDisk;
  const lost: string[] = [];
  const load = (): PluginRecord[] => disk.load((_error, what) => lost.push(what));
  const unpack = async (into: string): Promise<void> => {
    mkdirSync(join(into, 'fs'));
    writeFileSync(join(into, 'fs/program'), '');
  };

  beforeEach(() => {
    folder = mkdtempSync('/tmp/enxame-plugin-disk-');
    disk = new PluginDisk(folder);
    load();
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it('are complete or absent, whenever the agent was killed', async () => {
    const record = recordOf('a', 'root-1');
    await disk.add(record, unpack);
    const plugins = join(folder, 'plugins');
    // Leftovers of an interrupted creation, removal and upgrade.
    for (const left of [
      `.new-${'b'.repeat(64)}/root-1`,
      `.removing-${'c'.repeat(64)}`,
      `${record.id}/root-2`,
    ])
      mkdirSync(join(plugins, left), { recursive: true });
    const records = load();
    await disk.sweep(records);
    expect(records).to.deep.equal([record]);
    expect(readdirSync(plugins)).to.deep.equal([record.id]);
    expect(readdirSync(join(plugins, record.id))).to.have.members([
      'plugin.json',
      'propagated-mount',
      'root-1',
    ]);
  });

  it('keep the old version until the new one is complete', async () => {
    const record = recordOf('a', 'root-1');
    await disk.add(record, unpack);
    const next = { ...record, root: 'root-2' };
    const failed = await disk
      .upgrade(next, () => Promise.reject(new Error('no space')))
      .catch((error: Error) => error.message);
    expect([failed, load()]).to.deep.equal(['no space', [record]]);
    await disk.upgrade(next, unpack);
    expect(load()).to.deep.equal([next]);
    expect([existsSync(disk.rootOf(next)), existsSync(disk.rootOf(record))]).to.deep.equal([true, false]);
    await disk.remove(next);
    expect(load()).to.deep.equal([]);
  });

  it('are kept for repair if their record is damaged', async () => {
    const record = recordOf('a', 'root-1');
    await disk.add(record, unpack);
    writeFileSync(join(folder, 'plugins', record.id, 'plugin.json'), '{');
    expect(load()).to.deep.equal([]);
    expect(lost.pop()).to.include(record.id);
    await disk.sweep([]);
    expect(existsSync(disk.rootOf(record))).to.equal(true);
  });
});
