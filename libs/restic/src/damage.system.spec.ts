import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { explainFailedRead, findDamage, isNewDamage, prepareReupload } from './damage.js';
import { Repository } from './repository.js';

describe('a repository with a lost backup', function () {
  this.timeout(300_000);
  let address: string;
  before(() => void (address = mkdtempSync(join(tmpdir(), 'enxame-damage-'))));
  after(() => rmSync(address, { recursive: true }));

  it('distinguishes a newly missing file from the known loss', async () => {
    const repository = new Repository({ target: { address, variables: {} }, name: 'r', password: 'key' });
    const store = (bytes: number) =>
      repository.backup({ stdin: Readable.from([randomBytes(bytes)]), filename: 'dump' });
    const packs = join(address, 'r/data');
    const removeLargest = (): void =>
      rmSync(
        readdirSync(packs, { recursive: true, encoding: 'utf8' })
          .map((name) => join(packs, name))
          .sort((a, b) => statSync(b).size - statSync(a).size)[0]!,
      );
    await repository.run(['init']);
    const lost = [(await store(400_000)).id.slice(0, 8)];
    await store(200_000);
    removeLargest();
    await prepareReupload(repository, { description: '', brokenPacks: [], hasMissingPacks: true });
    expect(await isNewDamage(repository, (await findDamage(repository))!, lost)).to.equal(false);
    removeLargest();
    expect(await isNewDamage(repository, (await findDamage(repository))!, lost)).to.equal(true);
  });

  it('names a corrupt snapshot file, and does not count it as repaired', async () => {
    const repository = new Repository({ target: { address, variables: {} }, name: 'r', password: 'key' });
    const [id = ''] = readdirSync(join(address, 'r/snapshots'));
    writeFileSync(join(address, 'r/snapshots', id), 'XXXX', { flag: 'r+' });
    expect(await prepareReupload(repository, (await findDamage(repository))!)).to.contain(
      `the file of backup ${id.slice(0, 8)}`,
    );
  });
});

describe('a repository without its oldest files', function () {
  this.timeout(300_000);
  let address: string;
  before(() => void (address = mkdtempSync(join(tmpdir(), 'enxame-damage-'))));
  after(() => rmSync(address, { recursive: true }));

  it('names them, and a way to start again', async () => {
    const repository = new Repository({ target: { address, variables: {} }, name: 'r', password: 'key' });
    await repository.ensure();
    await repository.backup({ stdin: Readable.from(['rows']), filename: 'dump' });
    rmSync(join(address, 'r/keys'), { recursive: true });
    expect(await repository.ensure().catch(String)).to.match(/"keys" there has lost.*set a new target/);
    rmSync(join(address, 'r/config'));
    expect(await repository.ensure().catch(String)).to.match(/without the file "config".*set a new target/);
  });
});

describe('a repository with a corrupt file, on a node that has cached the good one', function () {
  this.timeout(300_000);
  let address: string;
  let repository: Repository;
  let id: string;

  function spoilLargestIn(directory: string): void {
    const [largest] = readdirSync(join(address, 'r', directory), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
      .sort((a, b) => statSync(b).size - statSync(a).size);
    writeFileSync(largest!, 'XXXX', { flag: 'r+' });
  }

  beforeEach(async () => {
    address = mkdtempSync(join(tmpdir(), 'enxame-damage-'));
    const access = { target: { address, variables: {} }, name: 'r', password: 'key' };
    repository = new Repository(access, { cacheDirectory: join(address, 'cache') });
    await repository.run(['init']);
    ({ id } = await repository.backup({ stdin: Readable.from([randomBytes(200_000)]), filename: 'small' }));
  });
  afterEach(() => rmSync(address, { recursive: true }));

  it('blames the damage if a restore cannot even create a file', async () => {
    spoilLargestIn('data');
    const error = await repository
      .restore(id, join(address, 'restored'))
      .catch((cause: unknown) => explainFailedRead(repository, cause));
    expect(error).to.have.property('kind', 'damaged');
  });

  it('names a corrupt snapshot, so that backups can go on', async () => {
    spoilLargestIn('snapshots');
    expect(await findDamage(repository, Infinity)).to.have.property('hasCorruptSnapshot', true);
  });

  it('repairs a corrupt index', async () => {
    spoilLargestIn('index');
    expect(await prepareReupload(repository, (await findDamage(repository, Infinity))!)).to.equal(undefined);
    expect(await findDamage(repository, Infinity)).to.equal(undefined);
  });
});
