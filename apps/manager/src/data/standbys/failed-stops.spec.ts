import { expect } from 'chai';
import { FailedStops } from './failed-stops.js';

describe('a handover that keeps failing after the stop', () => {
  it('is tried ever more rarely', async () => {
    let seconds = 0;
    const [stops, tries] = [new FailedStops(() => seconds * 1_000), [] as number[]];
    const handOver = async (): Promise<void> => {
      stops.requireTurn('standby');
      tries.push(seconds);
      await stops.attempt('standby', () => Promise.reject(new Error('refused')));
    };
    for (; seconds < 3_600; seconds += 10) expect(await handOver().catch(String)).to.equal('Error: refused');
    expect(tries).to.deep.equal([0, 10, 70, 370, 1_870]);
  });
});
