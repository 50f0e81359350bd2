import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { awaitingNode, keepingInstalled } from './run-step.js';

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

describe('keeping the installed package for a rollback', () => {
  const name = 'enxame_0.0.1_amd64.deb';

  function keep(status: string, download: string): { kept: string[]; warning: string } {
    const [folder, tools] = [
      mkdtempSync(join(tmpdir(), 'enxame-kept-')),
      mkdtempSync(join(tmpdir(), 'enxame-apt-')),
    ];
    try {
      writeFileSync(join(tools, 'dpkg-query'), `#!/bin/sh\necho ${status} 0.0.1 amd64\n`, { mode: 0o755 });
      writeFileSync(join(tools, 'apt-get'), `#!/bin/sh\n${download}\n`, { mode: 0o755 });
      const env = { folder, PATH: `${tools}:/usr/bin:/bin` };
      const { status: code, stdout } = spawnSync('sh', ['-ec', keepingInstalled], { env, encoding: 'utf8' });
      expect(code).to.equal(0);
      return { kept: readdirSync(folder), warning: stdout };
    } finally {
      for (const directory of [folder, tools]) rmSync(directory, { recursive: true });
    }
  }

  it('downloads it', () => {
    const download = `[ "$*" = 'download enxame=0.0.1' ] && touch ${name}`;
    expect(keep('installed', download)).to.deep.equal({ kept: [name], warning: '' });
  });

  it('warns, and keeps no partial file, if the download fails', () => {
    const { kept, warning } = keep('installed', `touch ${name}; exit 100`);
    expect(kept).to.deep.equal([]);
    expect(warning).to.contain(`a rollback needs --package ${name}`);
  });

  it('does nothing if Enxame is not installed', () => {
    expect(keep('config-files', 'exit 100')).to.deep.equal({ kept: [], warning: '' });
  });
});
