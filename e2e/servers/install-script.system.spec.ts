import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const script = fileURLToPath(new URL('../../../deploy/package/install.sh', import.meta.url));
const needed = ['nft', 'ip', 'conntrack', 'mount', 'setpriv', 'choom', 'ionice'];

/** The PATH has nothing that could change this machine. */
function installWith(programs: readonly string[]): { status: number | null; stderr: string } {
  const PATH = mkdtempSync(join(tmpdir(), 'enxame-install-'));
  try {
    for (const name of ['dirname', 'id']) symlinkSync(`/usr/bin/${name}`, join(PATH, name));
    for (const name of programs) symlinkSync('/bin/true', join(PATH, name));
    return spawnSync('/bin/sh', [script], { env: { PATH }, encoding: 'utf8' });
  } finally {
    rmSync(PATH, { recursive: true });
  }
}

describe('install.sh', () => {
  it('names a missing program before it changes anything', () => {
    for (const missing of needed) {
      const { status, stderr } = installWith(needed.filter((name) => name !== missing));
      expect(stderr).to.match(new RegExp(`^${missing} is not installed\\. .*\\n$`));
      expect(status).to.equal(1);
    }
  });

  it('goes on to its first change when none is missing', () => {
    expect(installWith(needed).stderr).to.match(/groupadd: .*not found\n$/);
  });
});
