import { expect } from 'chai';
import { faultNames, faults } from '#libs/raft/testing';
import { plotNames, plots } from './plots/index.js';
import { addReport, describeReport, emptyReport } from './report.js';
import { drawLife } from './options.js';
import { huntFault, runWorld } from './run.js';
import { World } from './world.js';

/** The test runner (e2e/runner/parts.ts) sets 10 s by default. A direct run takes 3 s. */
const freshSeconds = Number(process.env['ENXAME_SIM_SECONDS'] ?? 3);
/** A deliberate bug usually shows up within the first ten worlds that can expose it. */
const wrongWorldsMax = 100;
/** A generous timeout for a busy machine. On an idle one, a world takes a fraction of a second. */
const worldsMs = 600_000;

describe('sim: raft in a seeded world', function () {
  this.timeout(worldsMs);

  it('keeps its guarantees in a fixed set of worlds', async () => {
    const total = emptyReport();
    for (let seed = 1; seed <= 30; seed++) addReport(total, await runWorld({ seed }));
    // A world in which nothing happens proves nothing.
    const { elections, commits, answers, crashes, membershipChanges, snapshotsSent, damageFound } = total;
    const least = { elections: 150, commits: 1500, answers: 2000, crashes: 300, membershipChanges: 100 };
    expect({ elections, commits, answers, crashes, membershipChanges }).to.satisfy((counts: typeof least) =>
      (Object.keys(least) as (keyof typeof least)[]).every((name) => counts[name] >= least[name]),
    );
    expect(snapshotsSent).to.be.greaterThan(10);
    expect(damageFound).to.be.greaterThan(2);
    // Many unknown outcomes on one key can exceed the checker's step limit. A few such worlds are acceptable.
    expect(total.undecided).to.be.lessThan(3);
  });

  it('keeps its guarantees in groups that start with one or two members', async () => {
    const total = emptyReport();
    for (const members of [1, 2]) {
      for (let seed = 1; seed <= 8; seed++) {
        addReport(total, await new World({ ...drawLife(seed), members }).execute());
      }
    }
    expect(total.crashes).to.be.greaterThan(50);
    expect(total.answers).to.be.greaterThan(500);
    expect(total.membershipChanges).to.be.greaterThan(10);
  });

  it(`keeps its guarantees with random seeds for ${freshSeconds} s`, async () => {
    const firstSeed = Number(process.env['ENXAME_SIM_SEED'] ?? Math.floor(Math.random() * 2 ** 31));
    const endMs = performance.now() + freshSeconds * 1000;
    const total = emptyReport();
    let worlds = 0;
    for (; performance.now() < endMs; worlds++)
      addReport(total, await runWorld({ seed: firstSeed + worlds }));
    console.log(`      from seed ${firstSeed} on: ${describeReport(total, worlds)}`);
  });

  it('repeats a run exactly from the same seed', async () => {
    const traces = [0, 1].map(() => [] as string[]);
    for (const trace of traces) await runWorld({ seed: 3, trace: (line) => trace.push(line) });
    expect(traces[0]?.length).to.be.greaterThan(1000);
    expect(traces[0]).to.deep.equal(traces[1]);
  });
});

describe('sim: scripted fault scenarios', function () {
  this.timeout(worldsMs);

  for (const plot of plotNames) {
    it(plots[plot].story, async () => {
      const total = emptyReport();
      for (let seed = 1; seed <= 6; seed++) addReport(total, await runWorld({ seed, plot }));
      // Some worlds lose the message that matters, but a plot that never completes would show nothing.
      expect(total.plots).to.be.greaterThan(1);
    });
  }
});

describe('sim: a deliberate bug in the core is detected', function () {
  this.timeout(worldsMs);

  for (const fault of faultNames) {
    it(`${fault}: ${faults[fault].breaks}`, async () => {
      const found = await huntFault(fault, 1, wrongWorldsMax);
      if (found === undefined) throw new Error(`nothing was noticed in ${wrongWorldsMax} worlds`);
      // Without the fault the same world must pass.
      const { seed, plot } = found;
      await runWorld({ seed, ...(plot === undefined ? {} : { plot }) });
    });
  }
});
