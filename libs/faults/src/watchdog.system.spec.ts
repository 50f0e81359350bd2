import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { text } from 'node:stream/consumers';

/** Ends only when the watchdog has exited too, because it shares the program's stderr. */
async function outcomeOf(program: string, seconds = 2): Promise<string> {
  const start = '(await import(process.argv[1])).startWatchdog(process.argv[2], console.error)';
  const paths = [import.meta.resolve('./watchdog.js'), resolve('libs/runtime/native/build/enxame-launcher')];
  const child = spawn(process.execPath, ['--input-type=module', '-e', `${start}; ${program}`, ...paths], {
    env: { ENXAME_WATCHDOG_SECONDS: String(seconds) },
  });
  const [output] = await Promise.all([text(child.stderr), once(child, 'exit')]);
  return `${child.signalCode ?? child.exitCode} ${output.replace(/process \d+/, 'process PID')}`.trim();
}

describe('the watchdog', () => {
  it('kills a process that is blocked or stopped, but not an idle one, nor when it is switched off', async () => {
    const block = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 6000)';
    const killed = 'SIGKILL killed process PID, which had not responded for 2 seconds';
    const outcomes = await Promise.all([
      outcomeOf(block),
      outcomeOf("process.kill(process.pid, 'SIGSTOP')"),
      outcomeOf('setTimeout(() => {}, 6000)', 4),
      outcomeOf(block, 0),
    ]);
    expect(outcomes).to.deep.equal([killed, killed, '0', '0']);
  }).timeout(60_000);
});
