import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { text } from 'node:stream/consumers';

/** Runs a command that prints when its input ends, and then exits with `code`. */
async function run(output: 'pipe' | number, code: number): Promise<[unknown, string]> {
  const script = `
    (await import('${new URL('closed-output.js', import.meta.url).href}')).outliveClosedOutput();
    for await (const _ of process.stdin);
    for (const line of 'abc') await new Promise((done) => process.stdout.write(line, done));
    process.exitCode = ${code};`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: ['pipe', output, 'pipe'],
  });
  if (child.stdout) await once(child.stdout.destroy(), 'close');
  child.stdin!.end();
  const [[exitCode], errors] = await Promise.all([once(child, 'exit'), text(child.stderr!)]);
  return [exitCode, errors];
}

describe('a command that cannot write its output', function () {
  this.timeout(60_000);

  it('ends quietly with its own exit code if the reader has left', async () => {
    expect(await run('pipe', 0)).to.deep.equal([0, '']);
    expect(await run('pipe', 3)).to.deep.equal([3, '']);
  });

  it('fails if the disk is full', async () => {
    const full = openSync('/dev/full', 'w');
    const [code, errors] = await run(full, 0).finally(() => closeSync(full));
    expect(code).to.equal(1);
    expect(errors).to.match(/^enxame: cannot write the output: ENOSPC.*\n$/);
  });
});
