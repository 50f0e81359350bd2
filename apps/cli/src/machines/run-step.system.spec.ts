import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { awaitingNode } from './run-step.js';

describe('waiting for the node after an installation', function () {
  this.timeout(30_000);
  const wait = (enxame: string, seconds: number) =>
    spawnSync('sh', ['-ec', `enxame() { ${enxame}; }\n${awaitingNode(seconds)}`], { encoding: 'utf8' });

  it('keeps waiting through a restart', () => {
    const answersAtMs = Date.now() + 1500;
    expect(wait(`[ "$(date +%s%3N)" -gt ${answersAtMs} ]`, 20)).to.include({ status: 0, stderr: '' });
  });

  it('fails with the last error if the node never responds', () => {
    const silent = 'echo the node does not respond >&2; false';
    expect(wait(silent, 1)).to.include({ status: 1, stderr: 'the node does not respond\n' });
  });
});
