import { expect } from 'chai';
import { EnxameError, type NodeId } from '#libs/model';
import { leases, promotions, standbyFaultsOf, standbys } from '#libs/orchestrator';
import { failure } from '../volumes/node-volumes.js';
import { outcomesKeptMax, planStandbys } from './plan-standbys.js';
import { unreachable } from './testing/faults.js';
import { StandbyWorld } from './testing/standby-world.js';
describe('the faults of the standby on n2 of a database on n1', () => {
  let cluster: StandbyWorld;
  const view = () => cluster.world.view;
  const rows = () => [...standbys.rows(view()).all()].filter(({ isDiscarded }) => !isDiscarded);
  const n1 = { id: 'n1' as NodeId, hostname: 'n1' };

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.setManagers(['n1', 'n2', 'n3']);
    cluster.deploy({ 'enxame.standby': '10s', 'enxame.failover': 'auto' });
    await cluster.runFor(40_000);
  });

  it('keep an unfit node from becoming the choice for a failover, whatever else fails', async () => {
    const slow = (step: string, node?: string): void => {
      if (step === 'before fetch' && node === 'n3') throw new Error('the first copy is slow');
    };
    cluster.nodesWithoutPorts.add('n2');
    cluster.disturb = slow;
    await cluster.runFor(40_000);
    cluster.disturb = (step, node) => {
      if (step === 'before fetch' && node === 'n2')
        throw new EnxameError('deadline-exceeded', 'the pause is too long');
      slow(step, node);
    };
    await cluster.runFor(30_000);
    const faults = Object.fromEntries(
      rows().map((row) => [row.node?.id, Object.keys(standbyFaultsOf(row)).sort()]),
    );
    expect(faults).to.deep.equal({ n2: ['attempt', 'obstacle'], n3: ['attempt'] });
    expect(leases.rows(view()).size).to.equal(0);
  });

  it('do not blame its node if the leader cannot reach the home', async () => {
    cluster.disturb = (step) => {
      if (step === 'before offer') throw failure(n1, unreachable());
    };
    await cluster.runFor(120_000);
    expect(rows().map((row) => [row.node?.id, Object.keys(standbyFaultsOf(row))])).to.deep.equal([
      ['n2', ['attempt']],
    ]);
  });

  it('are read from the row of a leader of the previous release', () => {
    const kindOf = (error: string, more = {}) =>
      Object.keys(standbyFaultsOf({ failure: { atMs: 1, error, ...more } }));
    expect(
      [
        kindOf('the services could not start on n2: the port is in use'),
        kindOf('volume rows was removed and created again on n1', { code: 'not-found' }),
        kindOf("node n2: something has changed or removed files of the standby's copy"),
        kindOf('node n2: not enough disk space', { isFull: true }),
        kindOf('node n2: cannot reach 10.0.0.1:2378'),
        kindOf('cannot read from the source node n1: Bad message'),
        kindOf('the copy was interrupted'),
      ].flat(),
    ).to.deep.equal(['obstacle', 'loss', 'damage', 'disk', 'link', 'homeDisk', 'attempt']);
  });
});

describe('the records of failovers', () => {
  it('all stay until their old homes are back, while other records are limited', () => {
    const { world } = new StandbyWorld(['n1']);
    const node = { id: 'gone' as NodeId, hostname: 'gone' };
    const common = { from: node, to: node, cause: 'failover', state: 'done' } as const;
    world.commit(
      Array.from({ length: 2 * (outcomesKeptMax + 20) }, (_, at) => {
        const diverged = { createdByMs: 0, volumes: [{ name: `v${at}`, keptAs: `v${at}-diverged-1` }] };
        return promotions.put({
          id: `p${at}`,
          volumes: [`v${at}`],
          ...common,
          ...(at % 2 === 0 && { diverged }),
        });
      }),
    );
    world.commit(planStandbys({ view: world.view, nowMs: world.nowMs, newId: world.newId }).changes);
    const left = [...promotions.rows(world.view).all()];
    expect(
      [true, false].map((has) => left.filter(({ diverged }) => has === Boolean(diverged)).length),
    ).to.deep.equal([outcomesKeptMax + 20, outcomesKeptMax]);
  });
});
