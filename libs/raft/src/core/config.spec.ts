import { expect } from 'chai';
import { LoneCore } from './testing/lone-core.js';
import type { CoreConfig } from './types.js';

describe('raft: configuration of the core', () => {
  for (const [config, rule] of [
    [{ id: '' }, 'id must not be empty'],
    [{ heartbeatTicks: 0 }, 'heartbeatTicks must be a positive integer'],
    [{ electionTicks: 3, heartbeatTicks: 3 }, 'electionTicks must be an integer greater than heartbeatTicks'],
    [{ electionTicks: 3.5 }, 'electionTicks must be an integer greater than heartbeatTicks'],
    [{ appendEntriesMax: 0 }, 'appendEntriesMax must be a positive integer'],
    [{ appendBytesMax: -1 }, 'appendBytesMax must be a positive integer'],
    [{ inflightAppendsMax: 0 }, 'inflightAppendsMax must be a positive integer'],
    [{ inflightBytesMax: Number.NaN }, 'inflightBytesMax must be a positive integer'],
    [{ uncommittedBytesMax: 0 }, 'uncommittedBytesMax must be a positive integer'],
    [{ applyingBytesMax: Number.POSITIVE_INFINITY }, 'applyingBytesMax must be a positive integer'],
    [{ readLease: { clockDriftMax: 0.5 } }, 'readLease.clockDriftMax must be in [0, 0.5)'],
  ] as [Partial<CoreConfig>, string][]) {
    it(`is refused: ${rule}`, () => {
      expect(() => new LoneCore({ config })).to.throw(RangeError, `raft: ${rule}`);
    });
  }
});
