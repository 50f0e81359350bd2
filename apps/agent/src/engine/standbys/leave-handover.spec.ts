import { expect } from 'chai';
import { handOverBeforeLeaving } from './leave-handover.js';

interface Situation {
  leaderAfterMs?: number;
  volumes?: string[];
  isRunning?: boolean;
  isHandedOver?: boolean;
  force?: boolean;
}

async function leave(situation: Situation): Promise<string> {
  const { leaderAfterMs = 0, volumes = ['data'], isRunning = true, isHandedOver = true } = situation;
  const steps: string[] = [];
  let nowMs = 0;
  await handOverBeforeLeaving(
    {
      leases: { isRunning, leavingVolumes: volumes, untilHandedOver: async () => isHandedOver },
      hasLeader: () => nowMs >= leaderAfterMs,
      setLeaving: (isLeaving) => steps.push(isLeaving ? 'drains' : 'ends the drain'),
      stopPlainUsersOf: async () => ['tool'],
      sleep: async (ms) => {
        nowMs += ms;
      },
    },
    situation.force ?? false,
  ).then(
    () => steps.push(`leaves after ${nowMs / 1_000} s`),
    (error: Error) => steps.push(error.message),
  );
  return steps.join(', ');
}

describe('a node that leaves its cluster', () => {
  const never = Infinity;
  const cases: [string, Situation, RegExp][] = [
    ['goes at once without a lease', { volumes: [], isRunning: false }, /^leaves after 0 s$/],
    ['hands its volumes over first', {}, /^drains, leaves after 0 s$/],
    ['waits for an election', { leaderAfterMs: 3_000 }, /^drains, leaves after 3 s$/],
    ['stays without a leader', { leaderAfterMs: never }, /^this node stays .* data\. No leader answers/],
    ['goes without a leader if forced', { leaderAfterMs: never, force: true }, /^leaves after 10 s$/],
    ['goes once its leases have ended', { leaderAfterMs: never, isRunning: false }, /^leaves after 0 s$/],
    [
      'stays if the handover fails, and names what it has stopped',
      { isHandedOver: false },
      /^drains, ends the drain, this node stays .* start these containers again: tool\. /,
    ],
    ['goes after a failed handover if forced', { isHandedOver: false, force: true }, /^drains, leaves/],
  ];
  for (const [name, situation, story] of cases)
    it(name, async () => {
      expect(await leave(situation)).to.match(story);
    });
});
