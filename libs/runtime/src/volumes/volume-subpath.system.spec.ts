import { expect } from 'chai';
import { mkdir, readdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ContainerConfig } from '../contract.js';
import { runtimeOfSuite } from '../testing/runtime-fixture.js';

describe('a subpath of a volume', () => {
  const fixture = runtimeOfSuite();
  let source: string;

  before(async () => {
    source = join(fixture.folder, 'state/volumes/parts/_data');
    for (const name of ['inner', 'empty', 'links']) await mkdir(join(source, name), { recursive: true });
    await writeFile(join(source, 'inner/file'), 'hello');
    await symlink('../inner', join(source, 'links/good'));
    await symlink('/', join(source, 'links/root'));
  });

  function using(subpath: string, argv: string[], target = '/v'): ContainerConfig {
    const volume = { type: 'volume', name: 'parts', source, readOnly: false, copyUp: true } as const;
    return fixture.config({ argv, mounts: [{ ...volume, target, subpath }] });
  }

  it('is mounted alone, also through links inside the volume', async () => {
    const shown = { exitCode: 0, output: 'file\n' };
    expect(await fixture.result(using('inner', ['ls', '/v']))).to.deep.equal(shown);
    expect(await fixture.result(using('links/good', ['ls', '/v']))).to.deep.equal(shown);
  });

  it('is filled with the image’s files', async () => {
    const { exitCode } = await fixture.result(using('empty', ['/bin/sh', '-c', 'true'], '/bin'));
    expect(exitCode).to.equal(0);
    expect(await readdir(join(source, 'empty'))).to.include('sh');
    expect(await readdir(source)).to.have.members(['inner', 'empty', 'links']);
  });

  for (const [subpath, words] of [
    ['links/root', 'path concatenation escapes the base directory'],
    ['nowhere', 'cannot access path'],
  ] as const) {
    it(`is refused when it is ${subpath}`, async () => {
      const failure = await fixture.start(using(subpath, ['ls', '/v'])).then(
        () => '',
        (error: Error) => error.message,
      );
      expect(failure).to.include(words);
    });
  }
});
