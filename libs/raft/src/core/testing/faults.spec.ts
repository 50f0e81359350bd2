import { expect } from 'chai';
import { soundRules } from '../rules.js';
import { faultNames, faults, faultyRules } from './faults.js';

/** `libs/sim` tests with whole groups that each fault is detected. */
describe('raft: faults', () => {
  it('each describe what they break, and override an existing rule', () => {
    expect(faultNames.length).to.be.at.least(12);
    for (const name of faultNames) {
      expect(faults[name].breaks, name).to.match(/\w+/);
      expect(Object.keys(faultyRules(name)), name).to.have.members(Object.keys(soundRules));
      expect(faultyRules(name), name).not.to.deep.equal(soundRules);
    }
  });
});
