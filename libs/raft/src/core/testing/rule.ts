/**
 * Declares a test for one sentence of the specification. It must pass with the correct rules, and must fail with each
 * of the given faults, because a test that cannot fail proves nothing.
 */
import { expect } from 'chai';
import { type Rules, soundRules } from '../rules.js';
import { type FaultName, faultyRules } from './faults.js';

export function rule(sentence: string, test: (rules: Rules) => void, ...noticed: FaultName[]): void {
  it(sentence, () => test(soundRules));
  for (const fault of noticed) {
    it(`${sentence} (and not with ${fault})`, () => {
      expect(() => test(faultyRules(fault))).to.throw();
    });
  }
}
