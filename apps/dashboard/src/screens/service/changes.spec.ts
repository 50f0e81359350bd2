import { expect } from 'chai';
import { variableIn, withVariable } from './changes.js';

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
});
