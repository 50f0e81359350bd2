import { expect } from 'chai';
import { isRestored, variableIn, withVariable } from './changes.js';

describe('changes to a service in the dashboard', () => {
  it('touch only the named variable', () => {
    const env = ['A=1', 'AB=x=y', 'A=2', 'BARE'];
    expect([variableIn(env, 'A'), variableIn(env, 'AB'), variableIn(env, 'B')]).to.deep.equal([
      '2',
      'x=y',
      undefined,
    ]);
    expect(withVariable(env, 'A', '')).to.deep.equal(['A=', 'AB=x=y', 'BARE']);
    expect(withVariable(env, 'A', undefined)).to.deep.equal(['AB=x=y', 'BARE']);
    expect(withVariable(env, 'C', 'a\nb')).to.deep.equal([...env, 'C=a\nb']);
  });

  it('count as restored once the service works with their version again', () => {
    const current = { number: 5, restores: 1, outcome: 'succeeded' } as const;
    const left = (number: number, restores?: number) => ({
      number,
      restores,
      outcome: 'rolled-back' as const,
    });
    expect([left(1), left(2), left(3, 1)].map((each) => isRestored(each, current))).to.deep.equal([
      true,
      false,
      true,
    ]);
    expect(isRestored(left(1), { ...current, outcome: 'failed' })).to.equal(false);
  });
});
