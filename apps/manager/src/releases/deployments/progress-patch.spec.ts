import { expect } from 'chai';
import { deployments, historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

/** Deploys a chain of services, which takes a write for each. Returns the size of those writes. */
function progressBytes(count: number, features?: string[]): number {
  const stage = new Stage();
  const { world } = stage;
  const { id, description } = world.view.nodes.get('n1')!;
  const manager = { raftId: '1'.repeat(16), address: 'n1:1' };
  const fields = { manager, description: { ...description, ...(features && { features }) } };
  world.commit([{ op: 'patch', table: 'nodes', id, fields }]);
  let bytes = 0;
  const commit = world.commit.bind(world);
  world.commit = (changes) => {
    bytes += JSON.stringify(changes.filter(({ table }) => table === deployments.name)).length;
    return commit(changes);
  };
  stage.roundsMax = 10 * count;
  const services = Array.from(
    { length: count },
    (_, at) => `s${at}:1,replicas=0${at ? `,after=s${at - 1}` : ''}`,
  );
  stage.run(`deploy ${services.join(' ')}`);
  stage.run('run 5');
  const { state, steps } = historyOf(world.view, 'shop').at(-1)!;
  expect([state, ...new Set(steps.map((step) => step.state))]).to.deep.equal(['succeeded', 'done']);
  return bytes;
}

describe('the stored progress of a deployment', () => {
  it('grows with the number of services, and not with its square', () => {
    expect(progressBytes(100) / progressBytes(25)).to.be.below(4.5);
  });

  it('is written whole beside a manager of the previous release', () => {
    expect(progressBytes(25, [])).to.be.above(2 * progressBytes(25));
  });
});
