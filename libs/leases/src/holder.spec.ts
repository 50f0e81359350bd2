import { expect } from 'chai';
import { LeaseHolder } from './holder.js';
import { leaseMs, type LeaseTerms } from './terms.js';

describe('a holder without room for a new deadline', () => {
  it('still renews and releases its other leases', () => {
    const leaseOf = (name: string) => ({ id: name, volumes: [name] }) as LeaseTerms;
    const deadlines = new Map(Object.entries({ kept: 1, released: 1 }));
    const set = deadlines.set.bind(deadlines);
    deadlines.set = (volume, untilMs) => {
      if (!deadlines.has(volume)) throw new Error('no space left on device');
      return set(volume, untilMs);
    };
    const holder = new LeaseHolder(deadlines, ['kept', 'released'].map(leaseOf), () => true);
    const renewal = () => holder.renewal(() => true, false);
    holder.leaderAnswered({ granted: ['new', 'kept'].map(leaseOf), released: ['released'] }, renewal(), 0);
    expect(Object.fromEntries(deadlines)).to.deep.equal({ kept: leaseMs });
    expect(renewal()).to.deep.include({ held: ['kept'], volumes: ['kept'] });
  });
});
