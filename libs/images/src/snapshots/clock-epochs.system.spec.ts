/** `e2e/virtual-machine/cluster-v2.e2e.ts` tests clock jumps, in its own virtual machine. */
import { expect } from 'chai';
import { ClockEpochs } from './clock-epochs.js';

describe('the epochs of the clock', () => {
  it('last for a week, and end when the watcher process exits', async () => {
    let days = 0;
    const epochs = new ClockEpochs(() => days * 86_400_000);
    const ids: string[] = [];
    for (days of [0, 6, 7, 13]) ids.push(await epochs.current());
    await epochs.stop();
    for (days of [13, 13, 13]) ids.push(await epochs.current());
    await epochs.stop();
    expect(ids.map((id) => ids.indexOf(id))).to.deep.equal([0, 0, 2, 2, 4, 5, 5]);
  });
});
