import { membersOf } from '#libs/raft';
import { expect } from 'chai';
import { drawLife, type FaultWeights } from './options.js';
import { World } from './world.js';

const faultNames = Object.keys(drawLife(1).faults) as (keyof FaultWeights)[];
const nothingElse = Object.fromEntries(faultNames.map((name) => [name, 0])) as unknown as FaultWeights;

describe('sim: disks that decay', function () {
  this.timeout(600_000);

  for (const members of [3, 5]) {
    it(`one after the other in a group of ${members}: each member is replaced before the next disk decays`, async () => {
      const world = new World({
        ...drawLife(2),
        members,
        simulatedMs: 30_000,
        faultEveryMs: 500,
        faults: { ...nothingElse, decay: 1 },
      });
      let badAtOnce = 0;
      world.trace = () => {
        const bad = membersOf(world.membership.membership).filter((id) => {
          const member = world.members.get(id);
          return member?.isDecayed === true || member?.isDamaged === true;
        });
        badAtOnce = Math.max(badAtOnce, bad.length);
      };
      // The world's own checkers verify that no acknowledged write is lost.
      const { damageFound, membershipChanges } = await world.execute();
      expect(damageFound).to.be.greaterThan(1);
      expect(membershipChanges).to.be.at.least(damageFound);
      expect(badAtOnce).to.equal(1);
    });
  }
});
