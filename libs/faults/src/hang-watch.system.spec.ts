import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { HangWatch } from './hang-watch.js';

/** Returns at which tick the script's process is found hung, or undefined if it is not within 80. */
async function ticksUntilHung(script: string, ask: () => Promise<unknown>): Promise<number | undefined> {
  const child = spawn('sh', ['-c', `echo; ${script}`]);
  await once(child.stdout, 'data');
  let resolve: (ticks: number | undefined) => void;
  const promise = new Promise<number | undefined>((done) => (resolve = done));
  let ticks = 0;
  const pid = (): number | undefined => (++ticks > 80 ? void resolve(undefined) : child.pid);
  const watch = new HangWatch({ pid, ask, hung: () => resolve(ticks), tickMs: 5 });
  watch.start();
  return promise.finally(() => {
    watch.stop();
    child.kill('SIGKILL');
  });
}

describe('the watch for a hanging helper', () => {
  const silent = (): Promise<never> => new Promise(() => undefined);

  it('soon finds a process that is stopped or asleep, also if questions fail', async () => {
    expect(await ticksUntilHung('kill -STOP $$', silent)).to.be.within(6, 40);
    expect(await ticksUntilHung('read line', () => Promise.reject(new Error('refused')))).to.be.within(6, 40);
  });

  it('gives a busy process sixty ticks', async () => {
    expect(await ticksUntilHung('while :; do :; done', silent)).to.equal(61);
  });

  it('leaves a process that answers', async () => {
    expect(await ticksUntilHung('read line', () => Promise.resolve())).to.equal(undefined);
  });
});
