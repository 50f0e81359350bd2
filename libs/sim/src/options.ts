/** Options of a world, all drawn from the seed, so that the seed alone repeats a run. */
import type { NetworkOptions } from './network.js';
import { type PlotName, plotNames, plots } from './plots/index.js';
import { SeededRandom } from './random.js';

/** The relative frequency of each fault. 0 means never. */
export interface FaultWeights {
  crash: number;
  /** The machine crashes in the middle of an upcoming disk operation. */
  crashInWrite: number;
  /** Several members lose power at once. */
  powerCut: number;
  /** A crash right after a message is sent. What the message promised must still hold. */
  crashAfterSend: number;
  partition: number;
  /** The next elected leader, or each of the next four, is cut off at or soon after its election. */
  cutNewLeader: number;
  /** Cuts only one direction of a connection. */
  cutOneWay: number;
  /** The process is paused for a while, as by SIGSTOP, a long garbage collection or a busy host. */
  pause: number;
  clockJump: number;
  diskStall: number;
  diskFull: number;
  syncError: number;
  /** A synced bit flips. */
  decay: number;
  membership: number;
  transfer: number;
}

export interface RaftChoices {
  electionTicks: number;
  heartbeatTicks: number;
  appendEntriesMax: number;
  appendBytesMax: number;
  inflightAppendsMax: number;
  inflightBytesMax: number;
  uncommittedBytesMax: number;
  applyingBytesMax: number;
  heldBytesMax: number;
  readLease?: { clockDriftMax: number };
}

export interface WorldOptions {
  seed: number;
  members: number;
  /** How long faults are injected. After that, everything is healed. */
  simulatedMs: number;
  clients: number;
  keys: number;
  thinkMsMax: number;
  /** Share of reads in the clients' operations; the rest are writes. */
  readShare: number;
  tickMs: number;
  clockDriftMax: number;
  network: NetworkOptions;
  diskLatencyMs: readonly [least: number, most: number];
  applyDelayMs: number;
  snapshotEntries: number;
  keptEntries: number;
  segmentBytesMax: number;
  raft: RaftChoices;
  /** Mean time between two faults. */
  faultEveryMs: number;
  /** A multiplier for the duration of faults. */
  faultLength: number;
  faults: FaultWeights;
  /** The chance that an end of a broken connection is notified. Otherwise it has to detect the break itself. */
  linkNewsChance: number;
  /** A scripted scenario that runs before the random faults begin. */
  plot?: PlotName;
}

const usualFaults: FaultWeights = {
  crash: 4,
  crashInWrite: 4,
  powerCut: 1,
  crashAfterSend: 4,
  partition: 4,
  cutNewLeader: 2,
  cutOneWay: 3,
  pause: 2,
  clockJump: 1,
  diskStall: 2,
  diskFull: 1,
  syncError: 1,
  decay: 1,
  membership: 6,
  transfer: 2,
};

/**
 * Pairs of network latency and election timeout. The timeouts are as short as the latency allows, because more
 * elections expose more bugs.
 */
const paces = [
  { latencyMs: [0.2, 2], electionTicks: [2, 8] },
  { latencyMs: [1, 20], electionTicks: [3, 10] },
  { latencyMs: [5, 120], electionTicks: [8, 12] },
] as const;

/** Fault rates, from storms in which hardly any leader survives to long quiet periods. */
const rhythms = [
  { faultEveryMs: 100, faultLength: 0.1 },
  { faultEveryMs: 200, faultLength: 0.2 },
  { faultEveryMs: 400, faultLength: 0.4 },
  { faultEveryMs: 600, faultLength: 1 },
  { faultEveryMs: 2500, faultLength: 1 },
] as const;

/** The share of worlds that start with a plot, and the share that start with a small group. */
const plotShare = 0.12;
const smallShare = 0.1;

/**
 * Options that were added later use their own random generators, so that seeds with known findings still give the same
 * world.
 */
export function drawOptions(seed: number): WorldOptions {
  const random = new SeededRandom(seed ^ 0x9107);
  const life = drawLife(seed);
  const heldBytesMax = new SeededRandom(seed ^ 0x4e1d).pick([1, 500, 5000, 1_000_000]);
  const raft = { ...life.raft, heldBytesMax };
  const options = { ...life, raft, linkNewsChance: random.pick([0, 0.5, 1]) };
  const dice = random.fraction();
  if (dice < smallShare) return { ...options, members: random.pick([1, 2]) };
  if (dice > smallShare + plotShare) return options;
  return withPlot(options, random.pick(plotNames));
}

export function withPlot(options: WorldOptions, plot: PlotName): WorldOptions {
  return { ...plots[plot].adapt(options), plot };
}

/** Draws the base options, without a plot. */
export function drawLife(seed: number): WorldOptions {
  const random = new SeededRandom(seed);
  const between = (least: number, most: number): number => least + random.below(most - least + 1);
  const clockDriftMax = random.pick([0, 0.02, 0.05]);
  const withLease = random.chance(0.4);
  const faults = { ...usualFaults };
  // Disable some kinds of faults, so that the interactions of the others show up more often.
  for (const name of Object.keys(faults) as (keyof FaultWeights)[]) if (random.chance(0.3)) faults[name] = 0;
  // Leases rely on clocks that do not jump.
  if (withLease) faults.clockJump = 0;
  const pace = random.pick(paces);
  return {
    seed,
    members: random.pick([3, 3, 4, 5, 5, 6, 7]),
    simulatedMs: between(10, 40) * 1000,
    clients: withLease ? between(4, 7) : between(2, 5),
    keys: between(1, 3),
    readShare: random.pick([0.4, 0.7]),
    thinkMsMax: random.pick([100, 300, 1000]),
    tickMs: 100,
    clockDriftMax,
    network: {
      latencyMs: pace.latencyMs,
      dropChance: random.pick([0, 0, 0.01, 0.05, 0.15]),
      duplicateChance: random.pick([0, 0.01, 0.1]),
      detourChance: random.pick([0, 0.02, 0.2]),
      detourMs: between(50, 1500),
    },
    diskLatencyMs: random.pick([
      [0.1, 1],
      [1, 15],
      [2, 60],
    ] as const),
    applyDelayMs: random.pick([0, 0, 5, 60, 1500]),
    snapshotEntries: random.pick([8, 30, 100, 1000]),
    keptEntries: random.pick([0, 5, 50]),
    segmentBytesMax: random.pick([600, 4096, 65_536]),
    raft: {
      electionTicks: between(pace.electionTicks[0], pace.electionTicks[1]),
      heartbeatTicks: 1,
      appendEntriesMax: random.pick([1, 4, 64]),
      appendBytesMax: random.pick([150, 1000, 100_000]),
      inflightAppendsMax: random.pick([1, 3, 32]),
      inflightBytesMax: random.pick([400, 10_000, 1_000_000]),
      uncommittedBytesMax: random.pick([500, 5000, 1_000_000]),
      applyingBytesMax: random.pick([300, 5000, 1_000_000]),
      heldBytesMax: 1_000_000,
      ...(withLease ? { readLease: { clockDriftMax: 0.1 } } : {}),
    },
    ...random.pick(rhythms),
    faults,
    linkNewsChance: 0,
  };
}
