import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { describeError } from '#libs/model';
import { createLauncherClient } from '../launcher/client.js';
import { launcherPath, runtimeOfSuite } from '../testing/runtime-fixture.js';
import { probeStart } from './probe-start.js';

describe('the start probe', function () {
  this.timeout(20_000);
  const fixture = runtimeOfSuite();

  it('succeeds on a working node, and leaves no files', async () => {
    await fixture.runtime.probeStart();
    await fixture.runtime.probeStart();
    expect(existsSync(join(fixture.folder, 'state', 'start-probe'))).to.equal(false);
  });

  it('ends a probe that a killed agent has left', async () => {
    const folders = { stateDir: join(fixture.folder, 'state'), runDir: join(fixture.folder, 'run') };
    const launcher = createLauncherClient({
      binaryPath: launcherPath,
      socketPath: join(folders.runDir, 'other.sock'),
      logPath: join(fixture.folder, 'other.log'),
    });
    await new Promise((killed) => {
      void probeStart(
        { launch: (request) => launcher.launch(request).then(() => new Promise(killed)) },
        folders,
      );
    });
    await launcher.shutdown();
    expect(existsSync(join(folders.runDir, 'start-probe.sock'))).to.equal(true);
    await fixture.runtime.probeStart();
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
