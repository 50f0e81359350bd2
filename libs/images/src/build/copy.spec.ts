import { expect } from 'chai';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { readArchive } from '../archive/tar-reader.js';
import { tar, type TarEntry } from '../testing/tar-builder.js';
import { testFolder } from '../testing/test-folder.js';
import { hashOfItems, selectItems } from './copy-items.js';
import { checkClassicCopy, copyLayer, folderLayer, type CopyTarget } from './copy.js';
import { readFileMode } from './file-mode.js';
import { SourceTree } from './source/source-tree.js';

const files: TarEntry[] = [
  { name: './', type: '5', mode: 0o755 },
  { name: 'a.txt', content: 'one' },
  { name: 'b.txt', content: 'two', mode: 0o755, uid: 5 },
  { name: 'src/', type: '5', mode: 0o700 },
  { name: 'src/deep/file', content: 'three' },
  { name: 'src/link', type: '2', link: 'deep/file' },
  { name: 'src/hard', type: '1', link: 'a.txt' },
  { name: 'out', type: '2', link: '../../etc' },
  { name: 'to-src', type: '2', link: '/src' },
];

describe('COPY', () => {
  let folder: ReturnType<typeof testFolder>;
  let tree: SourceTree;
  const read = (entries: TarEntry[]): Promise<SourceTree> =>
    SourceTree.read(Readable.from([tar(entries)]), join(folder.path, `scratch-${Math.random()}`));

  beforeEach(async () => {
    folder = testFolder();
    tree = await read(files);
  });
  afterEach(async () => {
    await tree.close();
    folder.remove();
  });

  const target = (path: string, ...existing: string[]): CopyTarget => ({
    path,
    existing: existing.map((each) => ({
      path: each,
      type: 'folder',
      mode: 0o711,
      uid: 3,
      gid: 4,
      mtimeSeconds: 9,
    })),
  });
  async function layer(sources: string[], to: CopyTarget, options: object = {}): Promise<string[]> {
    const items = sources.flatMap((source) => selectItems(tree, 'COPY', source));
    const all = { intoFolder: false, nowSeconds: 7, ...options };
    const lines: string[] = [];
    for await (const member of readArchive(Readable.from(copyLayer(items, to, all)), { mayBeEmpty: true })) {
      const text = (await buffer(Readable.from(member.content))).toString();
      lines.push(
        `${member.name} ${member.mode.toString(8)} ${member.uid}:${member.gid} ${text}${member.link}`,
      );
    }
    return lines;
  }

  const table: [what: string, sources: string[], target: CopyTarget, options: object, lines: string[]][] = [
    ['a file under a new name', ['a.txt'], target('x/y', 'x'), {}, ['x/ 711 3:4 ', 'x/y 644 0:0 one']],
    [
      'a file into a folder that is there',
      ['a.txt'],
      target('x', 'x'),
      {},
      ['x/ 711 3:4 ', 'x/a.txt 644 0:0 one'],
    ],
    [
      'a file into a folder that is not',
      ['b.txt'],
      target('n/m'),
      { intoFolder: true },
      ['n/ 755 0:0 ', 'n/m/ 755 0:0 ', 'n/m/b.txt 755 0:0 two'],
    ],
    [
      'what is in a folder',
      ['src'],
      target('x', 'x'),
      {},
      [
        'x/ 711 3:4 ',
        'x/deep/ 755 0:0 ',
        'x/deep/file 644 0:0 three',
        'x/hard 644 0:0 one',
        'x/link 777 0:0 deep/file',
      ],
    ],
    ['a folder through a link', ['to-src/deep'], target(''), {}, ['file 644 0:0 three']],
    [
      'a pattern',
      ['*.txt'],
      target('x', 'x'),
      { intoFolder: true },
      ['x/ 711 3:4 ', 'x/a.txt 644 0:0 one', 'x/b.txt 755 0:0 two'],
    ],
    [
      'with an owner and a mode',
      ['a.txt'],
      target('n/x'),
      { owner: { uid: 8, gid: 9 }, mode: readFileMode('600') },
      ['n/ 755 8:9 ', 'n/x 600 8:9 one'],
    ],
    ['several files under one name', ['a.txt', 'b.txt'], target('x'), {}, ['x 755 0:0 two']],
    ['nothing', ['z*'], target('x'), {}, []],
  ];
  for (const [what, sources, to, options, lines] of table) {
    it(`makes a layer of ${what}`, async () => {
      const made = await layer(sources, to, options);
      expect(made.map((line) => line.replace('link 644', 'link 777'))).to.deep.equal(lines);
    });
  }

  it('hashes names, modes and contents, but not times and owners', async () => {
    const hash = async (change: Partial<TarEntry>): Promise<string> => {
      const other = await read(
        files.map((entry) => (entry.name === 'b.txt' ? { ...entry, ...change } : entry)),
      );
      const text = hashOfItems(selectItems(other, 'COPY', '.'));
      await other.close();
      return text;
    };
    const same = await hash({});
    expect(await hash({ mtime: 5, uid: 1, gid: 2 })).to.equal(same);
    expect(await hash({ content: 'twO' })).not.to.equal(same);
    expect(await hash({ mode: 0o644 })).not.to.equal(same);
    expect(await hash({ name: 'c.txt' })).not.to.equal(same);
    expect(same).to.match(/^dir:[0-9a-f]{64}$/);
    expect(hashOfItems(selectItems(tree, 'COPY', '*.txt'))).to.match(/^multi:/);
  });

  const mistakes: [what: string, source: string, message: RegExp][] = [
    ['what is not there', 'none', /file not found in build context or excluded by .dockerignore: stat none/],
    ['a way out by name', '../x', /forbidden path outside the build context: \.\.\/x/],
    ['a way out by a link', 'out/passwd', /file not found/],
  ];
  for (const [what, source, message] of mistakes) {
    it(`refuses ${what}`, () => {
      expect(() => selectItems(tree, 'COPY', source)).to.throw(message);
    });
  }

  it('keeps the owners of files from an image, and includes them in the hash', async () => {
    const items = selectItems(tree, 'COPY', 'b.txt', { keepsOwner: true });
    const lines: string[] = [];
    const tarOfStep = copyLayer(items, target(''), { intoFolder: true, nowSeconds: 7 });
    for await (const { name, uid } of readArchive(Readable.from(tarOfStep))) lines.push(`${name} ${uid}`);
    expect(lines).to.deep.equal(['b.txt 5']);
    const other = await read([{ name: 'b.txt', content: 'two', mode: 0o755, uid: 6 }]);
    expect(hashOfItems(selectItems(other, 'COPY', 'b.txt', { keepsOwner: true }))).not.to.equal(
      hashOfItems(items),
    );
    await other.close();
  });

  it('preserves hard links, and writes their content once', async () => {
    const linked = await read([
      { name: 'a', content: 'one' },
      { name: 'b', type: '1', link: 'a' },
      { name: 'c', content: 'one' },
      { name: 'empty' },
      { name: 'empty2' },
    ]);
    const tarOfStep = copyLayer(selectItems(linked, 'COPY', '.'), target('x', 'x'), {
      intoFolder: true,
      nowSeconds: 7,
    });
    const lines: string[] = [];
    for await (const { name, type, link } of readArchive(Readable.from(tarOfStep)))
      lines.push(`${name} ${type} ${link}`);
    expect(lines.slice(1)).to.deep.equal([
      'x/a file ',
      'x/b link x/a',
      'x/c file ',
      'x/empty file ',
      'x/empty2 file ',
    ]);
    await linked.close();
  });

  it('rejects several files for one name under the classic rules, and a directory over a file', async () => {
    const items = selectItems(tree, 'COPY', '*.txt');
    expect(() => checkClassicCopy('COPY', items, '/x')).to.throw('must be a directory and end with a /');
    expect(() => checkClassicCopy('COPY', [], '/x/')).to.throw('no source files were specified');
    const file: CopyTarget = { path: 'x', existing: [{ ...target('x', 'x').existing[0]!, type: 'file' }] };
    const message = await layer(['src'], file).catch((error: Error) => error.message);
    expect(message).to.equal('cannot copy to non-directory: /x');
  });

  it('confines paths that would escape the context', async () => {
    const other = await read([
      { name: '../x', content: 'x' },
      { name: '/y', type: '1', link: '../../x' },
    ]);
    expect(selectItems(other, 'COPY', 'x')[0]?.hash).to.equal(selectItems(other, 'COPY', 'y')[0]?.hash);
    const missing = await read([{ name: 'x', type: '1', link: '../../etc/passwd' }]).catch(
      (error: Error) => error.message,
    );
    expect(missing).to.include('points to a file that is not in the archive');
  });

  it('lets a later entry replace an earlier one of any type', async () => {
    const other = await read([
      { name: 'x/y', content: 'old' },
      { name: 'x', content: 'file now' },
      { name: 'z', content: 'file' },
      { name: 'z/in', content: 'folder now' },
    ]);
    expect([...other.walk('')].map(({ path, type }) => `${path} ${type}`)).to.deep.equal([
      ' folder',
      'x file',
      'z folder',
      'z/in file',
    ]);
    await other.close();
  });

  it('creates a working directory and its missing parents, or no layer if it exists', async () => {
    const made = folderLayer(target('x/y/z', 'x'), { nowSeconds: 7 });
    const names: string[] = [];
    for await (const { name } of readArchive(Readable.from(made ?? []))) names.push(name);
    expect(names).to.deep.equal(['x/', 'x/y/', 'x/y/z/']);
    expect(folderLayer(target('x', 'x'), { nowSeconds: 7 })).to.equal(undefined);
  });

  it('keeps big contexts in a file', async () => {
    const content = Buffer.alloc(20 * 1024 * 1024, 'x');
    const file = join(folder.path, 'big');
    const big = await SourceTree.read(
      Readable.from([
        tar([
          { name: 'a', content },
          { name: 'b', content: 'end' },
        ]),
      ]),
      file,
    );
    expect(existsSync(file)).to.equal(true);
    const read = async (name: string): Promise<Buffer> => buffer(Readable.from(big.content(big.get(name)!)));
    expect((await read('a')).equals(content)).to.equal(true);
    expect((await read('b')).toString()).to.equal('end');
    await big.close();
  });
});
