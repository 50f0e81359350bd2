import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RunningCommands } from './running-commands.js';

describe('the commands of an earlier agent', function () {
  this.timeout(30_000);

  it('are ended, but not a later process with the same ID', async () => {
    const runDir = mkdtempSync(join(tmpdir(), 'enxame-commands-'));
    const fileOf = ({ pid }: { pid?: number }): string => join(runDir, 'commands', String(pid));
    const start = (script: string) => spawn('sh', ['-c', script], { detached: true });
    const [command, stranger] = [start('sleep 60 & sleep 60'), start('read line; exit 7')];
    void new RunningCommands(runDir).supervise(command.pid!, new Promise(() => undefined));
    const identity = readFileSync(fileOf(command), 'utf8');
    writeFileSync(fileOf(stranger), `${identity}0`);

    const closed = once(command, 'close');
    const { ended } = await new RunningCommands(runDir, 100).endLeftovers();
    await Promise.all([ended, closed]);
    stranger.stdin.end();
    expect(await once(stranger, 'exit')).to.deep.equal([7, null]);
    expect(readdirSync(join(runDir, 'commands'))).to.deep.equal([]);
    rmSync(runDir, { recursive: true });
  });
});
