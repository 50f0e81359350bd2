import { expect } from 'chai';
import type { NodeId } from '#libs/model';
import { patchFaults, referenceTo, standbys } from '#libs/orchestrator';
import { CopyChecker } from './copy-checker.js';
import { judgeFailover } from './failover-rules.js';
import { dueHandovers } from './handover-items.js';
import { StandbyWorld } from './testing/standby-world.js';
import { groupsIn } from './volume-groups.js';

describe('a full standby of a home that is being switched off', () => {
  it('counts as a way out only while its node starts containers', async () => {
    const cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    const { world } = cluster;
    cluster.setManagers(['n1', 'n2', 'n3']);
    cluster.deploy({ 'enxame.standby': '10s', 'enxame.failover': 'auto' });
    world.runFor(5_000);
    cluster.commit([]);
    await cluster.runFor(30_000);
    const [full] = standbys.rows(world.view).all();
    const nodeOf = (id: string) => world.view.nodes.get(id)!;
    world.patchNode('n1' as NodeId, { status: { ...nodeOf('n1').status, stopping: 'poweroff' } });
    world.commit([
      patchFaults(full!, { disk: { atMs: world.nowMs, error: 'no space', problem: 'full' } }),
      standbys.put({ id: 'first', volumes: full!.volumes, epoch: 1, node: referenceTo(nodeOf('n3')) }),
    ]);
    async function after(answer: string | null | Error) {
      await new CopyChecker({
        clock: { nowMs: () => world.nowMs },
        store: {
          view: () => world.view,
          propose: (changes) => Promise.resolve(world.commit(changes) as never),
        },
        nodes: {
          ask: () => (answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer as never)),
        },
        steadyClock: { nowMs: () => world.nowMs },
      }).check();
      const { view, nowMs } = world;
      const { reason } = judgeFailover(view, groupsIn(view)[0]!, {
        home: referenceTo(nodeOf('n1')),
        nowMs,
      });
      return { reason, endsCopyEarly: 'patienceMs' in dueHandovers.build(view, 'first')! };
    }
    const able = { reason: undefined, endsCopyEarly: true };
    const unable = {
      reason: 'the disk of node n2 is full, and that node cannot start containers',
      endsCopyEarly: false,
    };
    expect(await after(null)).to.deep.equal(able);
    expect(await after('it cannot start containers: ENOSPC')).to.deep.equal(unable);
    expect(await after(new Error('no answer'))).to.deep.equal(unable);
    expect(await after(null)).to.deep.equal(able);
  });
});
