import { viewOf, withChanges } from '#libs/store';
import { expect } from 'chai';
import { deployments, type NewDeployment } from '../releases/deployments/deployment-table.js';
import { presentSummary } from '../releases/deployments/deployments.presenter.js';
import { addDeploymentFacts } from './deployment-facts.js';

describe('the migration of facts that deployments stored as sentences', () => {
  const old = {
    id: 'shop.2',
    stack: 'shop',
    state: 'succeeded',
    notes: [
      'The stack was not up before this deployment, so no undo returns to what was changed by other means in shop_a, shop_b.',
    ],
    steps: [
      { name: 'shop_a' },
      { name: 'shop_b', warnings: ['an undo brings its schedule back paused. It was paused by token ci'] },
    ],
  } as NewDeployment;

  it('gives them fields, once, and keeps the time at which the deployment ended', () => {
    const plain = { ...old, id: 'shop.1', notes: [], steps: [] };
    const before = withChanges(viewOf({}), [deployments.put(plain), deployments.put(old)], {
      index: 2,
      atMs: 1_000,
    });
    expect(addDeploymentFacts(before)).to.have.length(1);
    const after = withChanges(before, addDeploymentFacts(before), { index: 3, atMs: 9_000 });
    const row = deployments.rows(after).get(old.id)!;
    expect(row.unrecorded).to.deep.equal(['shop_a', 'shop_b']);
    expect(row.steps.map(({ pausedBy }) => pausedBy)).to.deep.equal([undefined, 'token ci']);
    expect(presentSummary(row).endedAt).to.equal(new Date(1_000).toISOString());
    expect(addDeploymentFacts(after)).to.deep.equal([]);
  });
});
