import { expect } from 'chai';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { bufferedAfter } from './targets.js';

describe("a run's output", () => {
  it('applies backpressure while the command runs, and drains the shim at once after it exits', async () => {
    const source = Readable.from(Array.from({ length: 10 }, () => Buffer.alloc(100_000)));
    const exited = once(source, 'pause');
    const copy = bufferedAfter(exited, source);
    await Promise.all([exited, once(source, 'end')]);
    expect(await buffer(copy)).to.have.length(1_000_000);
  });
});
