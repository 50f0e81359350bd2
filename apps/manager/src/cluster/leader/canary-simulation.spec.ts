import { expect } from 'chai';
import { runCanary, type TrialTraffic } from './testing/canary-trial.js';

describe('a canary under random traffic', function () {
  this.timeout(120_000);
  const outcomes = (runs: number, traffic: TrialTraffic) => [
    ...new Set(Array.from({ length: runs }, (_, seed) => runCanary(seed + 1, traffic))),
  ];

  it('is never rolled back in 100 runs with 0.5% background errors', () => {
    const errors = { old: 0.005, new: 0.005 };
    expect(outcomes(100, { requestsPerSecond: 100, errors })).to.deep.equal([undefined]);
  });

  it('is not rolled back at one request a minute, even if every third fails', () => {
    const errors = { old: 0.3, new: 0.3 };
    expect(outcomes(20, { requestsPerSecond: 1 / 60, errors })).to.have.members([undefined, 'waiting']);
  });

  it('is caught in the first step if 5% more of its requests fail', () => {
    const errors = { old: 0.005, new: 0.055 };
    expect(outcomes(20, { requestsPerSecond: 100, errors })).to.deep.equal([1]);
  });
});
