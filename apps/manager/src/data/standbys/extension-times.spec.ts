import type { Change, ClusterView, NodeId } from '#libs/model';
import { leases } from '#libs/orchestrator';
import { applyChanges } from '#libs/store';
import { expect } from 'chai';
import { ExtensionTimes } from './extension-times.js';
import { StandbyWorld } from './testing/standby-world.js';

describe("the time of a lease's last extension", () => {
  type Write = 'extension' | 'missed extension' | 'forecast';
  const table: [writes: Write[], atMs: number | undefined][] = [
    [['extension', 'forecast'], 0],
    [['extension', 'forecast', 'extension'], 2],
    [['extension', 'missed extension'], undefined],
    [['extension', 'missed extension', 'forecast'], 2],
  ];
  for (const [writes, atMs] of table)
    it(`is ${atMs ?? 'unknown'} after: ${writes.join(', ')}`, () => {
      const times = new ExtensionTimes();
      let view: ClusterView = new StandbyWorld(['n1']).world.view;
      const commit = (change: Change) => {
        const at = { index: view.index + 1, atMs: 0 };
        const { state, applied } = applyChanges(view, [change], at);
        view = state;
        return { ...at, changes: applied };
      };
      commit(leases.put({ id: 'lease', volumes: ['rows'], holderId: 'n1' as NodeId, standbyId: 'copy' }));
      for (const [nowMs, write] of writes.entries()) {
        const fields = write === 'forecast' ? { outlastedAtMs: nowMs } : { isExtended: true as const };
        const event = commit(leases.patch(leases.rows(view).get('lease')!, fields));
        if (write !== 'missed extension') times.observe(event, nowMs);
      }
      expect(times.of(view, 'lease')).to.equal(atMs);
    });
});
