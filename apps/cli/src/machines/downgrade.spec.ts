import { expect } from 'chai';
import { downgradeProblems } from './upgrade-plan.js';

describe('a downgrade', () => {
  const features = [
    { name: 'api-tokens', since: '0.3.0', used: true },
    { name: 'later', since: '0.11.0', used: false },
  ];

  it('is refused below the first version of a feature that has stored data', () => {
    expect(downgradeProblems([...features, ...features], '0.2.0')).to.deep.equal([
      'cannot downgrade to 0.2.0: this cluster stores data for the api-tokens feature, which needs Enxame 0.3.0 or newer',
    ]);
  });

  it('is allowed down to that version, and past features that were never used', () => {
    for (const version of ['0.3.0', '0.3.0+1a2b3c4', '0.10.0'])
      expect(downgradeProblems(features, version), version).to.deep.equal([]);
  });
});
