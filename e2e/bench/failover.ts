/** `npm run bench -- failover`: kills, freezes or cuts off the node of a busy PostgreSQL, whose standby takes over by itself. */
import { setTimeout as sleep } from 'node:timers/promises';
import { FailoverCluster, faults, type Outcome } from '../harness/failover-cluster.js';
import { machineLoad, spread, summarize } from './figures.js';

const intervalSeconds = 10;
const aimSeconds = 45;
const lostAimSeconds = 10;

/** Fails on a gap in the rows, an unreported loss or two writers. ENXAME_FAILOVERS sets the number of rounds, and ENXAME_FAULT allows only one kind. */
export async function benchFailover(isQuick: boolean): Promise<void> {
  const rounds = Number(process.env.ENXAME_FAILOVERS ?? (isQuick ? faults.length : 30));
  const database = new FailoverCluster('bench-failover', 18_549);
  const outcomes: Outcome[] = [];
  const cuts: Outcome[] = [];
  try {
    await database.start(`${intervalSeconds}s`);
    for (let round = 0; round < rounds; round++) {
      const fault =
        faults.find((each) => each === process.env.ENXAME_FAULT) ?? faults[round % faults.length]!;
      // Every fifth round loses the leader, so that each kind of fault does in turn.
      if (round % 5 === 1) await database.makeHomeLead();
      // The faults come at different ages of the copy.
      await sleep(((round * 7) % intervalSeconds) * 1_000);
      const role = (await database.cluster.leader([1])) === database.home ? 'the leader' : 'a follower';
      const outcome = await database.failOver(fault);
      const { resumedAfterMs, lostRows, lostMs, reportedSeconds } = outcome;
      outcomes.push(outcome);
      if (fault === 'cut') cuts.push(outcome);
      console.log(
        `${round + 1}. ${fault} ${role}: writes resume after ${(resumedAfterMs / 1_000).toFixed(1)} s; ${lostRows} rows of ${(lostMs / 1_000).toFixed(1)} s are lost, and at most ${reportedSeconds} s are reported`,
      );
      database.repair();
      await database.untilProtected();
    }
  } finally {
    await database.end();
  }
  const summary = summarize(outcomes.map(({ resumedAfterMs }) => resumedAfterMs / 1_000));
  console.log(
    `${rounds} failovers (load ${machineLoad()}): each left an unbroken prefix, lost no more than it reported, and had one writer`,
  );
  console.log(
    `  writes resume after, in s: ${spread(summary)}; aim: under ${aimSeconds}${summary.median < aimSeconds ? '' : ' (not met)'}`,
  );
  if (cuts.length === 0) return;
  const [lost, late] = (['lostMs', 'acknowledgedMs'] as const).map((key) =>
    summarize(cuts.map((cut) => cut[key] / 1_000)),
  );
  console.log(
    `  after a cut, writes are lost for, in s: ${spread(lost!)}; aim: under ${lostAimSeconds}${lost!.median < lostAimSeconds ? '' : ' (not met)'}`,
  );
  console.log(`  of those, acknowledged after the cut: ${spread(late!)}`);
}
