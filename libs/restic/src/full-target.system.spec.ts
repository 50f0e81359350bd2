import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { Repository } from './repository.js';
import { incompleteTag, writerTag } from './volume-snapshots.js';

describe('a full backup target', function () {
  this.timeout(300_000);
  let address: string;
  before(() => {
    address = mkdtempSync(join(tmpdir(), 'enxame-full-target-'));
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=30m', 'tmpfs', address]);
  });
  after(() => {
    execFileSync('umount', ['--lazy', address]);
    rmdirSync(address);
  });

  it('gets back the space of failed uploads, and keeps the good backup', async () => {
    const repository = new Repository({ target: { address, variables: {} }, name: 'data', password: 'key' });
    const store = (data: Buffer) => repository.backup({ stdin: Readable.from([data]), filename: 'dump' });
    await repository.run(['init']);
    const { id } = await store(Buffer.from('good'));
    const tags = [incompleteTag, writerTag('own')];
    await repository.backup({ stdin: Readable.from([randomBytes(12e6)]), filename: 'partial', tags });
    expect(await store(randomBytes(60e6)).catch((error: unknown) => error)).to.have.property('kind', 'full');
    await repository.makeRoom('own');
    await store(randomBytes(20e6));
    await repository.restore(id, join(address, 'restored'));
    expect(readFileSync(join(address, 'restored/dump'), 'utf8')).to.equal('good');
  });
});
