import { firstFilesDirectory, volumePathsLabel } from '#libs/model';
import { expect } from 'chai';
import * as fs from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { prepareProjectVolumes } from './project-volumes.js';

describe("a volume that replaces a project's directory", () => {
  let [directory, source] = ['', ''];
  beforeEach(() => {
    directory = fs.mkdtempSync(join(tmpdir(), 'enxame-volume-'));
    source = join(directory, '_data');
    fs.mkdirSync(source);
  });
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  function prepare(paths: string, ...names: string[]): string[] {
    const { uid, gid } = userInfo();
    prepareProjectVolumes(
      [
        {
          Type: 'volume',
          Source: 'v',
          Target: '/v',
          VolumeOptions: { Labels: { [volumePathsLabel]: paths } },
        },
      ],
      [{ type: 'volume', name: 'v', source, target: '/v', readOnly: false, copyUp: true }],
      names.map((name) => ({
        path: `${firstFilesDirectory}/v/${name}`,
        data: Buffer.from('first'),
        mode: 0o444,
        uid,
        gid,
      })),
    );
    return fs.readdirSync(source, { recursive: true, encoding: 'utf8' }).sort();
  }

  it('gets its files once, and later only the subpaths that are missing', () => {
    expect(prepare('a/b%2Cc', 'db', 'wal')).to.deep.equal(['a', 'a/b,c', 'db', 'wal']);
    fs.writeFileSync(join(source, 'db'), 'changed');
    fs.rmSync(join(source, 'wal'));
    expect(prepare('a/d,db', 'db', 'wal', 'a/d/e')).to.deep.equal(['a', 'a/b,c', 'a/d', 'a/d/e', 'db']);
    expect(fs.readFileSync(join(source, 'db'), 'utf8')).to.equal('changed');
  });

  it('gets the rest of its files after an interruption', () => {
    prepare('a', 'a');
    fs.mkdirSync(`${source}.filling`);
    expect(prepare('a', 'a', 'b')).to.deep.equal(['a', 'b']);
  });

  it('has nothing created outside it', () => {
    fs.mkdirSync(join(directory, 'other'));
    fs.symlinkSync('../other', join(source, 'link'));
    prepare('link/a');
    expect(fs.readdirSync(join(directory, 'other'))).to.deep.equal([]);
    expect(() => prepare('../a')).to.throw('not a relative path');
  });
});
