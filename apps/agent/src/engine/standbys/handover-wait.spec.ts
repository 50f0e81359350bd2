import type { MachineStop } from '#libs/model';
import { expect } from 'chai';
import { HandoverWait } from './handover-wait.js';

describe('the wait for a handover at shutdown', () => {
  const always = (): boolean => true;
  const never = (): boolean => false;
  const except = (from: number, to: number) => (second: number) => second < from || second >= to;
  type When = (second: number) => boolean;
  const cases: [string, MachineStop, hasLeader: When, isOnlyWay: When, seconds: number][] = [
    ['if a failover can follow', 'poweroff', always, never, 60],
    ['without a leader', 'poweroff', never, never, 10],
    ['in a reboot', 'reboot', always, always, 60],
    ['if no failover can follow', 'poweroff', always, always, 300],
    ['across a slow election and a new attempt', 'poweroff', except(100, 125), except(125, 140), 300],
    ['if the quorum is lost on the way', 'poweroff', except(100, 999), always, 160],
    ['if the handover is given up', 'poweroff', always, except(20, 999), 80],
  ];
  for (const [title, stop, hasLeader, isOnlyWay, seconds] of cases)
    it(`lasts ${seconds} seconds ${title}`, () => {
      const wait = new HandoverWait(stop);
      let second = 0;
      for (; !wait.isOver; second++)
        wait.add(1000, { hasLeader: hasLeader(second), isOnlyWay: isOnlyWay(second) });
      expect(second).to.equal(seconds);
    });

  it('ends in time for an older copy to take over, counted from the start of the first copy', () => {
    const wait = new HandoverWait('poweroff');
    let second = 0;
    for (; !wait.isOver; second++)
      wait.add(1000, { hasLeader: true, isOnlyWay: second >= 40, patienceMs: 170_000 });
    expect(second).to.equal(210);
  });
});
