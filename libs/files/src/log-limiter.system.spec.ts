import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LogLimiter } from './log-limiter.js';

describe('the log file of a child process', () => {
  const folder = mkdtempSync(join(tmpdir(), 'enxame-log-'));
  after(() => rmSync(folder, { recursive: true }));

  it('is truncated when over its limit, with the newest lines kept in a second file, while the child keeps writing', async () => {
    const file = join(folder, 'child.log');
    const limiter = new LogLimiter(file, 8);
    await limiter.check();
    const output = openSync(file, 'a');
    const child = spawn('sh', ['-c', 'while read line; do echo $line; echo; done'], {
      stdio: ['pipe', output, 'pipe'],
    });
    closeSync(output);
    const says = async (line: string): Promise<void> => {
      const before = readFileSync(file, 'utf8').length;
      child.stdin?.write(`${line}\n`);
      while (readFileSync(file, 'utf8').length < before + line.length + 2)
        await new Promise((resolve) => setImmediate(resolve));
    };
    await says('one');
    await limiter.check();
    expect([readFileSync(file, 'utf8'), existsSync(`${file}.1`)]).to.deep.equal(['one\n\n', false]);
    await says('two');
    await limiter.check();
    expect([readFileSync(file, 'utf8'), readFileSync(`${file}.1`, 'utf8')]).to.deep.equal([
      '',
      'e\n\ntwo\n\n',
    ]);
    await says('three');
    expect(readFileSync(file, 'utf8')).to.equal('three\n\n');
    child.stdin?.end();
    await once(child, 'close');
  });
});
