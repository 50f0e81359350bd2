import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';

const program = `
  const { createLog } = await import(${JSON.stringify(new URL('log.js', import.meta.url).href)});
  const log = createLog('agent', { logLevel: 'info', nodeName: 'node-1' });
  for (let line = 0; line < 3; line++) log('info', 'x'.repeat(200_000));
  process.stderr.write('still here');
`;

describe('the log', () => {
  it('loses lines on a full disk, but does not crash the process', () => {
    const full = openSync('/dev/full', 'w');
    try {
      const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
        stdio: ['ignore', full, 'pipe'],
        encoding: 'utf8',
      });
      expect({ status, stderr }).to.deep.equal({ status: 0, stderr: 'still here' });
    } finally {
      closeSync(full);
    }
  });
});
