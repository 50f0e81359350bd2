import { expect } from 'chai';
import { downtimeOf, undoneDifferences, variableIn, withVariable } from './changes.js';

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

  it('warn of downtime only if no task is left', () => {
    const isDown = (running: number, UpdateConfig = {}, strategy?: string): boolean =>
      downtimeOf({ Mode: {}, UpdateConfig }, running, strategy) !== undefined;
    expect([isDown(1), isDown(3, { Parallelism: 0 }), isDown(2, { Parallelism: 2 })]).not.to.include(false);
    expect([
      isDown(0),
      isDown(2),
      isDown(1, { Order: 'start-first' }),
      isDown(1, {}, 'canary'),
    ]).not.to.include(true);
  });

  it('show the net effect of a rollback over several revisions', () => {
    const later = [
      {
        differences: [
          { field: 'Image', before: '1', after: '2' },
          { field: 'User', after: 'me' },
        ],
      },
      { differences: [{ field: 'ForceUpdate', before: '0', after: '1' }] },
      {
        differences: [
          { field: 'Image', before: '2', after: '3' },
          { field: 'User', before: 'me' },
        ],
      },
    ];
    expect(undoneDifferences(later)).to.deep.equal([{ field: 'Image', before: '3', after: '1' }]);
  });
});
