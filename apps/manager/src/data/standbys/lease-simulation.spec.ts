import { expect } from 'chai';
import type { Change, ServiceId } from '#libs/model';
import { leases, promotions, referenceTo, standbys } from '#libs/orchestrator';
import { SeededRandom } from '#libs/sim';
import { relocate } from '../transfers/commit.js';
import { planForgetting, planNewHome } from '../volumes/home-changes.js';
import { storePromotion } from './promotion-rules.js';
import type { Machine } from './testing/lease-machines.js';
import { LeaseWorld, maxLossMs, type Flaw, type Start } from './testing/lease-world.js';
import { names, StandbyWorld } from './testing/standby-world.js';

const firstSeed = Number(process.env['SEED'] ?? 1);
const seeds = Number(process.env['SEEDS'] ?? 120);
const labels = {
  'enxame.standby': '20s',
  'enxame.failover': 'auto',
  'enxame.failover.max-loss': `${maxLossMs / 1_000}s`,
};

let start: Start;
let homeChanges = 0;

function setFailover(world: LeaseWorld, failover: string): void {
  const { id, spec } = world.view.serviceByName('web')!;
  const fields = { spec: { ...spec, Labels: { ...spec.Labels, 'enxame.failover': failover } } };
  world.commit([{ op: 'patch', table: 'services', id, fields }]);
}

const isProtected = ({ view, home }: LeaseWorld): boolean =>
  home.database !== undefined &&
  [...leases.rows(view).all()].some(({ holderId, isConfirmed }) => isConfirmed && holderId === home.id);

function runUntilProtected(world: LeaseWorld): void {
  for (let waitedMs = 0; !isProtected(world); waitedMs += 2_000) {
    if (waitedMs > 600_000) throw new Error('the database does not run with a lease');
    world.runFor(2_000);
  }
}

function restartAgent(world: LeaseWorld, machine: Machine, isAnnounced: boolean, awayMs: number): void {
  if (isAnnounced && machine.isAwake) world.renew(machine, true);
  // The agent waits for the answer, and renews nothing meanwhile.
  if (machine.agent) machine.agent.askedAtMs = Infinity;
  world.runFor(4_000);
  machine.agent = undefined;
  world.network.after(awayMs, () => machine.startAgent());
}

/** A user gives the volumes another home, perhaps after steps that end the automatic failover. */
function changeHome(world: LeaseWorld, random: SeededRandom): void {
  const [{ home }, service] = [world, world.view.serviceByName('web')!];
  const lease = [...leases.rows(world.view).all()].find((each) => each.isConfirmed);
  if (lease?.holderId !== home.id) return;
  world.leaseEnds = 0;
  world.fallback = home;
  const { manager } = world.view.nodes.get(home.id)!;
  const setManager = (value: typeof manager): Change =>
    ({ op: 'patch', table: 'nodes', id: home.id, fields: { manager: value } }) as Change;
  const setLabels = (Labels: Record<string, string>): Change => ({
    op: 'patch',
    table: 'services',
    id: service.id,
    fields: { spec: { ...service.spec, Labels }, previousSpec: service.spec },
  });
  const { version: _version, createdAtMs: _created, updatedAtMs: _updated, ...object } = service;
  const detours: [there: Change, back: Change][] = [
    [setManager(undefined), setManager(manager)],
    [setLabels({ 'enxame.volumes': 'pinned' }), setLabels(labels)],
    [setLabels({ ...labels, 'enxame.failover': 'manual' }), setLabels(labels)],
    [
      { op: 'delete', table: 'services', id: service.id },
      { op: 'put', table: 'services', object },
    ],
  ];
  // A home that answers would lose its pin, and with it the promise.
  if (!home.isAwake)
    for (const Labels of [{ 'enxame.standby': 'off' }, { 'enxame.volumes': 'per-node' }] as Record<
      string,
      string
    >[])
      detours.push([setLabels(Labels), setLabels(labels)]);
  const detour = detours[random.below(2 + detours.length)];
  if (detour) world.commit([detour[0]]);
  world.runFor(random.below(3) * random.below(10) * 1_000);
  const others = [...world.view.nodes.all()].filter(
    ({ id, status }) => id !== home.id && status.state === 'ready',
  );
  const node = others[random.below(others.length || 1)];
  // A holder that has been told of its lease's end is no longer protected. A promotion's lock would refuse a restore.
  const isLeased = world.home === home && (home.deadlines.size > 0 || !home.isOn) && world.leaseEnds === 0;
  const isPromoting = [...promotions.rows(world.view).all()].some(({ state }) => state === 'running');
  if (node && isLeased) {
    const [from, to] = [referenceTo(world.view.nodes.get(home.id)!), referenceTo(node)];
    // A restore, an import, an undo and a move all end with `relocate`.
    const isUse = isPromoting || random.below(2) === 0;
    const choose = random.below(3) === 0 ? planForgetting : planNewHome;
    if (isUse && choose === planForgetting) world.fallback = world.machines.find(({ id }) => id === to.id);
    const isDone = world.command((view) =>
      names.flatMap((id, index) =>
        isUse
          ? choose(view, id, to).filter(({ table }) => index === 0 || table !== standbys.name)
          : relocate(view, { id, from, to }),
      ),
    );
    if (!isDone) world.fallback = home;
    homeChanges += Number(isDone);
  }
  if (detour) world.commit([detour[1]]);
}

function requestHandover(view: LeaseWorld['view'], { home }: LeaseWorld): Change[] {
  const row = [...standbys.rows(view).all()].find(({ copy, isDiscarded }) => copy && !isDiscarded);
  if (
    !row ||
    row.node!.id === home.id ||
    [...promotions.rows(view).all()].some(({ state }) => state === 'running')
  )
    return [];
  const from = referenceTo(view.nodes.get(home.id)!);
  return [storePromotion(view, { id: row.id, volumes: row.volumes, from, to: row.node!, cause: 'request' })];
}

/** Returns the number of failovers. */
function simulateFaults(seed: number, flaw?: Flaw, changesHomes = false): number {
  const random = new SeededRandom(seed);
  const world = new LeaseWorld(start, random, flaw);
  const { network, machines } = world;
  const pick = <T>(choices: readonly T[]): T => choices[random.below(choices.length)]!;
  const any = (): Machine =>
    pick([world.home, world.home, world.witness, world.leader?.machine]) ?? pick(machines);
  const someMs = (): number => (pick([0, 0, 30, 60]) + random.below(pick([10, 60]))) * 1_000;
  const cut = (pairs: [Machine, Machine][], ms = someMs()): void => {
    const keys = pairs.flatMap(([from, to]) => (from === to ? [] : `${from.id}>${to.id}`));
    for (const key of keys) network.cuts.add(key);
    network.after(ms, () => keys.forEach((key) => network.cuts.delete(key)));
  };
  const reboot = (machine: Machine): void => {
    machine.powerOff();
    world.stopping.delete(machine);
    network.after(someMs(), () => machine.boot());
  };
  const faults: ((machine: Machine) => unknown)[] = [
    (machine) => cut([[machine, any()]]),
    (machine) => cut(machines.map((other) => [machine, other])),
    (machine) => cut(machines.map((other) => [other, machine])),
    (machine) => cut(machines.flatMap((other) => (other === world.witness ? [] : [[machine, other]]))),
    (machine) => world.witness && cut([[machine, world.witness]], 120_000),
    (machine) => ((machine.isFrozen = true), network.after(someMs(), () => (machine.isFrozen = false))),
    (machine) => restartAgent(world, machine, random.below(2) === 0, someMs()),
    reboot,
    () => world.command((view) => requestHandover(view, world)),
    (machine) => {
      world.stopping.set(machine, pick(['reboot', 'reboot', 'poweroff'] as const));
      network.after(random.below(8) * 1_000, () => reboot(machine));
    },
    (machine) => ((machine.isDiskFull = true), network.after(someMs(), () => (machine.isDiskFull = false))),
    () => ((world.leader = undefined), (world.electionAtMs = network.nowMs + pick([0, someMs()]))),
    () => (
      setFailover(world, 'manual'), network.after(random.below(8) * 1_000, () => setFailover(world, 'auto'))
    ),
  ];
  world.downAfterMs = pick([2_000, 15_000]);
  network.slowOneIn = pick([Infinity, 50, 5]);
  world.runFor(random.below(40) * 1_000);
  for (let step = 0; step < 8; step++) {
    // After the last fault, the home may be told that its lease has ended.
    pick(changesHomes ? faults.slice(0, -1) : faults)(any());
    if (changesHomes && random.below(2) === 0) {
      world.runFor(random.below(20) * 1_000);
      changeHome(world, random);
    }
    world.runFor(pick([0, 2, 10, 30, 45, 45]) * 1_000);
  }
  network.slowOneIn = Infinity;
  runUntilProtected(world);
  return world.failovers;
}

/** One at a time, none of these may stop the database. */
function simulateRoutine(seed: number): void {
  const random = new SeededRandom(seed);
  const world = new LeaseWorld(start, random);
  const { network } = world;
  runUntilProtected(world);
  world.runFor(4_000);
  const [home, witness, { database }] = [world.home, world.witness!, world.home];
  const loseLeader = (ms: number) => ((world.leader = undefined), (world.electionAtMs = network.nowMs + ms));
  const events = [
    () => loseLeader(random.below(120) * 1_000),
    () => restartAgent(world, home, false, random.below(10) * 1_000),
    () => {
      restartAgent(world, home, true, random.below(55) * 1_000);
      // The sessions wait this long for an announced restart. A leader that restarts hands its role on.
      world.downAfterMs = 60_000;
      if (world.leader?.machine === home) loseLeader(0);
    },
    () => restartAgent(world, witness, true, random.below(120) * 1_000),
    () => witness.powerOff(),
    () => (setFailover(world, 'manual'), world.runFor(10_000), witness.powerOff(), loseLeader(120_000)),
  ];
  events[random.below(events.length)]!();
  world.runFor(120_000);
  expect([world.home === home, home.database === database, home.kills]).to.deep.equal([true, true, 0]);
}

/**
 * The home is cut off while it gets its first lease, or while its standby moves. Messages take no time here, because a
 * cut during the flight of the confirmation or the release does kill the database for nothing.
 */
function simulateCut(seed: number): number {
  const random = new SeededRandom(seed);
  const world = new LeaseWorld(start, random);
  const { network, machines } = world;
  network.promptShare = 1;
  let undo = (): void => undefined;
  if (seed % 3 === 0) while (world.home.database === undefined) world.runFor(1_000);
  else {
    runUntilProtected(world);
    const { id, spec } = world.view.nodes.get(world.witness!.id)!;
    const setAvailability = (Availability: 'active' | 'pause'): void =>
      world.commit([{ op: 'patch', table: 'nodes', id, fields: { spec: { ...spec, Availability } } }]);
    const failure = { atMs: network.nowMs, error: 'full', isFull: true } as const;
    if (seed % 3 === 1) setAvailability('pause');
    else world.commit(Array.from(standbys.rows(world.view).all(), (row) => standbys.patch(row, { failure })));
    undo = () => setAvailability('active');
  }
  world.runFor(random.below(20) * 1_000);
  const { home } = world;
  for (const other of machines)
    if (other !== home) network.cuts.add(`${home.id}>${other.id}`).add(`${other.id}>${home.id}`);
  undo();
  world.runFor(100_000);
  expect(world.failovers, 'failovers, one for each kill').to.equal(home.kills);
  return home.kills;
}

function eachSeed(simulate: (seed: number) => number | void, count = seeds): number {
  let sum = 0;
  for (let seed = firstSeed; seed < firstSeed + count; seed++)
    try {
      sum += simulate(seed) ?? 0;
    } catch (cause) {
      throw new Error(`SEED=${seed}: ${(cause as Error).message}`, { cause });
    }
  return sum;
}

describe('leases in a simulated cluster', function () {
  this.timeout(120_000 + seeds * 1_000);

  before(() => {
    const cluster = new StandbyWorld(['n1', 'n2', 'n3', 'n4']);
    const { world } = cluster;
    cluster.setManagers(['n1', 'n2', 'n3']);
    cluster.deploy();
    world.runFor(5_000);
    // One service with both volumes is quicker to plan.
    const { id, spec } = world.view.serviceByName('web')!;
    world.commit([
      { op: 'delete', table: 'services', id: 'db' as ServiceId },
      { op: 'patch', table: 'services', id, fields: { spec: { ...spec, Labels: labels } } },
    ]);
    const { nodeId: _nodeId, ...task } = world.view.tasksOfService(id)[0]!;
    // The simulated machines start the database themselves.
    world.commit(
      Array.from(world.view.tasks.all(), ({ id }): Change => ({ op: 'delete', table: 'tasks', id })),
    );
    start = { view: world.view, nowMs: world.nowMs, task };
  });

  it('never allow two writers or an incomplete copy, lose no more than is reported, and recover', () => {
    const failovers = eachSeed(simulateFaults);
    expect(failovers, 'failovers').to.be.at.least(Math.floor(seeds / 5));
    if (process.env['SEEDS']) console.log(`      ${seeds} seeds, ${failovers} failovers`);
  });

  it('never allow two writers when a user gives the volumes another home', () => {
    eachSeed((seed) => simulateFaults(seed, undefined, true));
    expect(homeChanges, 'changes of the home').to.be.at.least(Math.floor(seeds / 2));
    if (process.env['SEEDS']) console.log(`      ${seeds} seeds, ${homeChanges} changes of the home`);
  });

  it('stop no database for a new leader, a lost quorum, a restart or a lost standby', () => {
    eachSeed(simulateRoutine, Math.min(seeds, 1_000));
  });

  it('kill a database only for a failover, also around the first lease and a move of the standby', () => {
    const kills = eachSeed(simulateCut);
    expect(kills, 'kills').to.be.within(Math.floor(seeds / 10), seeds);
    if (process.env['SEEDS']) console.log(`      ${seeds} seeds, ${kills} kills`);
  });

  it('do not start the long wait again under a new leader', () => {
    eachSeed((seed) => {
      const world = new LeaseWorld(start, new SeededRandom(seed));
      const { id, spec } = world.view.serviceByName('web')!;
      const Labels = { ...labels, 'enxame.failover.max-loss': '5m' };
      world.maxLossMs = 300_000;
      world.commit([{ op: 'patch', table: 'services', id, fields: { spec: { ...spec, Labels } } }]);
      runUntilProtected(world);
      restartAgent(world, world.home, true, 600_000);
      world.runFor(50_000);
      world.leader = undefined;
      world.runFor(30_000);
      expect(world.failovers, 'failovers within the lease').to.equal(0);
      world.runFor(45_000);
      expect(world.failovers, 'failovers').to.equal(1);
    }, 20);
  });

  for (const flaw of ['leader', 'witness', 'scheduler'] as const)
    it(`allow two writers if the ${flaw} does not wait for the lease's end`, () => {
      expect(() => {
        for (let seed = 1; seed <= 1_000; seed++) simulateFaults(seed, flaw, flaw === 'scheduler');
      }).to.throw('two writers');
    });
});
