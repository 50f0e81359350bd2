import { expect } from 'chai';
import { usageTotals } from './usage-totals.js';

describe('totals of disk usage', () => {
  const lists = {
    LayersSize: 130,
    Images: [
      { Containers: 2, Size: 100, SharedSize: 40 },
      { Containers: 0, Size: 70, SharedSize: 40 },
    ],
    Containers: [{ State: 'paused', SizeRw: 5 }, { State: 'exited', SizeRw: 7 }, { State: 'created' }],
    Volumes: [{ UsageData: { RefCount: 0, Size: -1 } }, { UsageData: { RefCount: 1, Size: 9 } }],
    BuildCache: null,
  };

  it('count shared layers once, and unused data as reclaimable', () => {
    expect(usageTotals(lists, false)).to.deep.equal({
      ImageUsage: { ActiveCount: 1, TotalCount: 2, Reclaimable: 30, TotalSize: 130 },
      ContainerUsage: { ActiveCount: 1, TotalCount: 3, Reclaimable: 7, TotalSize: 12 },
      VolumeUsage: { ActiveCount: 1, TotalCount: 2, Reclaimable: 0, TotalSize: 9 },
    });
    expect(usageTotals(lists, true)['VolumeUsage']).to.have.property('Items', lists.Volumes);
  });
});
