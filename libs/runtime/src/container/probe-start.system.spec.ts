import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { describeError } from '#libs/model';
import { runtimeOfSuite } from '../testing/runtime-fixture.js';
import { probeStart } from './probe-start.js';

describe('the start probe', function () {
  this.timeout(20_000);
  const fixture = runtimeOfSuite();

  it('succeeds on a working node, and leaves no files', async () => {
    await fixture.runtime.probeStart();
    await fixture.runtime.probeStart();
    expect(existsSync(join(fixture.folder, 'state', 'start-probe'))).to.equal(false);
  });

  it('reports the kernel error', async () => {
    const message = 'mount overlay: no space left on device';
    const launcher = {
      launch: async () => ({ ok: false, step: 'mount overlay', errno: 28, message, exitCode: 128 }) as const,
    };
    const folders = { stateDir: join(fixture.folder, 'state'), runDir: fixture.folder };
    expect(await probeStart(launcher, folders).catch(describeError)).to.include(message);
    expect(existsSync(join(fixture.folder, 'state', 'start-probe'))).to.equal(false);
  });
});
