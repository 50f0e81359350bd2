import { expect } from 'chai';
import type { RenewalAnswer } from '#libs/leases';
import { isWanted, leaseEnded, type Change, type NodeId, type ServiceSpec } from '#libs/model';
import { backupRecords, leases, lostVolumes, promotions, standbys, volumeLocks } from '#libs/orchestrator';
import { acceptReports } from '../../cluster/sessions/status-writer.js';
import { describeVolumeWork } from '../../problems/events/describe-volume-work.js';
import { relocate } from '../transfers/commit.js';
import { planForgetting, planNewHome } from '../volumes/home-changes.js';
import { isRevoked } from './failover-rules.js';
import { LeaseGrantor, offeredLeases } from './lease-grantor.js';
import { planStandbys } from './plan-standbys.js';
import { latestPromotionOf, planCancel } from './promotion-rules.js';
import { standbyFindings } from './standby-findings.js';
import { failoverRule } from './standby-rule.js';
import { errorWith } from './testing/faults.js';
import { names, StandbyWorld } from './testing/standby-world.js';

describe('the automatic failover of a database on n1', () => {
  let cluster: StandbyWorld;
  const labels = { 'enxame.standby': '10s', 'enxame.failover': 'auto' };
  const view = () => cluster.world.view;
  const held = () =>
    Array.from(leases.rows(view()).all(), (lease) => `${lease.holderId} ${lease.isConfirmed}`);
  const details = () =>
    standbyFindings(view(), cluster.world.nowMs)
      .flatMap((found) => found.details ?? [])
      .join(' ');
  const announce = (stopping: 'reboot' | 'poweroff') =>
    cluster.world.patchNode('n1' as NodeId, { status: { ...view().nodes.get('n1')!.status, stopping } });

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3', 'n4']);
    cluster.setManagers(['n1', 'n3', 'n4']);
    cluster.deploy(labels);
    cluster.world.runFor(5_000);
    cluster.commit([]);
    await cluster.runFor(30_000);
    expect([held(), cluster.standby, cluster.findings]).to.deep.equal([['n1 true'], 'n2', []]);
  });

  it('waits for the lease, sends one alert, and protects the new home', async () => {
    const [killedAtMs, alerts] = [cluster.world.nowMs, [] as string[]];
    cluster.world.checkers.push((earlier, now) => {
      for (const after of promotions.rows(now).all()) {
        const change = { table: promotions.name, before: promotions.rows(earlier).get(after.id), after };
        for (const { alert, message } of describeVolumeWork(change as never, now))
          if (alert) alerts.push(message);
      }
    });
    cluster.kill('n1');
    expect(cluster.findings.join()).to.contain('is taking over, because node n1 is down');
    await cluster.runFor(90_000);
    expect([cluster.places, held()]).to.deep.equal([['n2', 'n2'], ['n2 true']]);
    expect(latestPromotionOf(view(), 'rows')!.loss!.untilMs - killedAtMs).to.be.within(35_000, 42_000);
    expect(alerts).to.have.length(1);
    expect(alerts[0]).to.match(/from n1 by itself, because that node is down\. At most \d\d seconds/);
  });

  for (const [what, change] of Object.entries({
    'it is set to manual': () => cluster.deploy({ ...labels, 'enxame.failover': 'manual' }),
    "the standby's disk is full": () => {
      const [row] = standbys.rows(view()).all();
      cluster.world.commit([standbys.patch(row!, { failure: { atMs: 0, error: 'no room', isFull: true } })]);
    },
    'no container can start there': () =>
      cluster.world.patchNode('n2' as NodeId, {
        status: { ...view().nodes.get('n2')!.status, startFault: true },
      }),
    'a volume is restored': () => {
      const lastRestore = { atMs: cluster.world.nowMs + 1, node: { id: 'n1', hostname: 'n1' } };
      cluster.world.commit([backupRecords.put({ id: 'rows', lastRestore } as never)]);
    },
    "the standby's node is paused": () =>
      cluster.world.patchNode('n2' as NodeId, {
        spec: { ...view().nodes.get('n2')!.spec, Availability: 'pause' },
      }),
  }))
    it(`tells the home to renew at once when ${what}`, () => {
      const [id] = offeredLeases.ids(view());
      const items = [offeredLeases.build(view(), id!)];
      cluster.world.checkers.push((_, now) => void items.push(offeredLeases.build(now, id!)));
      change();
      expect(items[0]).not.to.have.property('isSpare');
      expect(items[1]).to.include({ isSpare: true });
    });

  it('keeps the lease during a restore on the home until the tasks have stopped', () => {
    const [id] = offeredLeases.ids(view());
    const seen: [isRunning: boolean, isNeeded: boolean][] = [];
    cluster.world.checkers.push((_, now) => {
      const isRunning = now.tasksOfNode('n1' as NodeId).some(({ status }) => status.state === 'running');
      seen.push([isRunning, !('isSpare' in offeredLeases.build(now, id!)!)]);
    });
    const lock = { id: 'rows', operation: 'restore', holderId: 'one', renewals: 0 } as const;
    cluster.world.commit([volumeLocks.put({ ...lock, stopsTasksOn: ['n1' as NodeId] })]);
    cluster.world.settle();
    cluster.world.runFor(15_000);
    expect([seen[0], seen.at(-1)![1]]).to.deep.equal([[true, true], false]);
  });

  it('keeps the lease while a restore brings the volume to another node', () => {
    const [id] = offeredLeases.ids(view());
    const lock = { id: 'rows', operation: 'restore', holderId: 'one', renewals: 0 } as const;
    cluster.world.commit([volumeLocks.put({ ...lock, stopsTasksOn: ['n1', 'n3'] as NodeId[] })]);
    expect(offeredLeases.build(view(), id!)).to.deep.equal({ kind: offeredLeases.kind, id, nodeId: 'n1' });
  });

  it('is given up if the node returns in time', async () => {
    cluster.kill('n1');
    cluster.disturb = (step) => {
      if (step !== 'after a wait') return;
      expect(() => planCancel(view(), 'rows')).to.throw('enxame.failover=manual');
      cluster.revive('n1');
    };
    await cluster.runFor(90_000);
    expect([cluster.places, held(), cluster.findings]).to.deep.equal([['n1', 'n1'], ['n1 true'], []]);
    expect(latestPromotionOf(view(), 'rows')!.error).to.equal('node n1 was down for a moment, and is back');
  });

  for (const by of ['itself', 'a user'])
    it(`renews the lease of a node that returns during a failover by ${by}, while the standby's node reconnects`, () => {
      const { world } = cluster;
      const plan = () =>
        cluster.commit(planStandbys({ view: view(), nowMs: world.nowMs, newId: world.newId }).changes);
      const revoked = () => Array.from(leases.rows(view()).all(), (lease) => isRevoked(view(), lease));
      cluster.kill('n1');
      if (by === 'itself') plan();
      else cluster.promote({ acceptsLoss: true, isOldNodeOff: true });
      expect(revoked()).to.deep.equal([true]);
      world.patchNode('n2' as NodeId, {
        status: { ...view().nodes.get('n2')!.status, state: 'disconnected' },
      });
      cluster.revive('n1');
      plan();
      expect(revoked()).to.deep.equal([false]);
    });

  it("sends a round as soon as it is given up, so that the standby's node renews the lease again", async () => {
    cluster.deploy({ ...labels, 'enxame.standby': '4m' });
    const copiedAtMs = () => [...standbys.rows(view()).all()][0]!.copy!.atMs;
    cluster.kill('n1');
    const killedAtMs = cluster.world.nowMs;
    cluster.disturb = (step) => step === 'after a wait' && cluster.revive('n1');
    await cluster.runFor(30_000);
    const first = copiedAtMs();
    expect(first).to.be.above(killedAtMs);
    await cluster.runFor(60_000);
    expect(copiedAtMs(), 'the interval counts again').to.equal(first);
  });

  it("ends a lease whose standby's node is removed while a volume is missing", async () => {
    cluster.commit([lostVolumes.put({ id: 'uploads', restoreId: 'restore' })]);
    await cluster.runFor(10_000);
    expect(held()).to.deep.equal(['n1 true']);
    cluster.commit([{ op: 'delete', table: 'nodes', id: 'n2' as NodeId }]);
    await cluster.runFor(10_000);
    expect(held()).to.deep.equal([]);
  });

  it('starts a task again that the end of the lease has killed, whatever its restart policy', () => {
    const { world } = cluster;
    const { id, spec } = view().serviceByName('db')!;
    world.updateService(id, {
      ...spec,
      TaskTemplate: { ...spec.TaskTemplate, RestartPolicy: { Condition: 'none' } },
    });
    world.runFor(30_000);
    const endWith = (error: string): number => {
      const task = view().tasksOfService(id).find(isWanted)!;
      const status = { ...task.status, state: 'failed', error: `task: non-zero exit (137)${error}` } as const;
      world.commit([{ op: 'patch', table: 'tasks', id: task.id, fields: { status } }]);
      world.settle();
      world.runFor(30_000);
      return view().tasksOfService(id).filter(isWanted).length;
    };
    expect([endWith(`: ${leaseEnded} rows`), endWith('')]).to.deep.equal([1, 0]);
  });

  it('lets no other copy become the home while it waits for the lease', () => {
    const { world } = cluster;
    cluster.kill('n1');
    cluster.commit(planStandbys({ view: view(), nowMs: world.nowMs, newId: world.newId }).changes);
    const other = { id: 'n3' as NodeId, hostname: 'n3' };
    expect(() => planNewHome(view(), 'rows', other)).to.throw('is being promoted');
  });

  describe('when a user takes the volumes from n1', () => {
    const [from, to] = ['n1', 'n3'].map((id) => ({ id: id as NodeId, hostname: id }));
    const each = (plan: (name: string) => Change[]) =>
      names.forEach((name) => cluster.world.commit(plan(name)));
    const remove = (table: 'nodes' | 'services', ...ids: string[]) =>
      cluster.world.commit(ids.map((id) => ({ op: 'delete', table, id }) as Change));
    const restore = () => each((id) => relocate(view(), { id, from: from!, to: to! }));
    const plan = () =>
      cluster.world.commit(
        planStandbys({ view: view(), nowMs: cluster.world.nowMs, newId: cluster.world.newId }).changes,
      );
    const runsElsewhere = () => cluster.places.some((place) => /^n[234]$/.test(place));
    const ways: Record<string, () => void> = {
      'by choosing another copy': () => each((name) => planNewHome(view(), name, to!)),
      'by a restore': restore,
      'after removing the node': () => (remove('nodes', 'n1'), restore()),
      'after removing the node and asking for a manual failover': () => {
        remove('nodes', 'n1');
        cluster.deploy({ ...labels, 'enxame.failover': 'manual' });
        plan();
        each((name) => planNewHome(view(), name, to!));
      },
      'after demoting the node': () => (cluster.setManagers(['n3', 'n4']), plan(), restore()),
      'by forgetting the volumes': () => each((name) => planForgetting(view(), name)),
      'by removing the services, forgetting the volumes and deploying again': () => {
        remove('services', 'db', 'web');
        plan();
        cluster.world.runFor(1_000);
        each((name) => planForgetting(view(), name));
        cluster.deploy(labels);
      },
    };
    for (const [title, change] of Object.entries(ways))
      it(`${title}, the tasks wait for the lease, and the standby's data is kept`, async () => {
        cluster.kill('n1');
        change();
        await cluster.runFor(30_000);
        expect(cluster.places.join()).to.contain('may still be writing to volume rows');
        expect([...cluster.machines.get('n2')!.volumes.keys()].join()).to.contain('rows-standby-');
        await cluster.runFor(20_000);
        expect(runsElsewhere()).to.equal(true);
      });

    for (const [title, change] of Object.entries(ways).slice(0, 2))
      it(`${title}, the tasks wait only until a node that is up has stopped its own`, async () => {
        change();
        cluster.world.settle();
        await cluster.runFor(10_000);
        expect(cluster.places).to.deep.equal(['n3', 'n3']);
      });

    const waysOut: Record<string, () => void> = {
      'it is removed': () => remove('nodes', 'n2'),
      'it is back': () => cluster.revive('n2'),
    };
    for (const [title, wayOut] of Object.entries(waysOut))
      it(`and the standby's node is down too, the tasks wait until ${title}`, async () => {
        cluster.kill('n2');
        plan();
        cluster.kill('n1');
        restore();
        await cluster.runFor(60_000);
        expect(cluster.places.join()).to.contain('docker node rm --force n2');
        wayOut();
        await cluster.runFor(60_000);
        expect(cluster.places).to.deep.equal(['n3', 'n3']);
      });
  });

  describe('when n1 has just fallen silent', () => {
    const forget = () => names.forEach((name) => cluster.world.commit(planForgetting(view(), name)));
    const off = { 'enxame.standby': 'off' };
    const edits: Record<string, Record<string, string>> = {
      'no labels': {},
      'the standby off': off,
      'the standby off and a manual failover': { ...off, 'enxame.failover': 'manual' },
      'a directory on each node': { ...off, 'enxame.volumes': 'per-node' },
    };
    beforeEach(() => cluster.relabel(labels));

    it('happens although the services are removed and created again', async () => {
      cluster.silence('n1');
      cluster.removeServices();
      await cluster.runFor(10_000);
      cluster.deploy(labels);
      cluster.kill('n1');
      await cluster.runFor(90_000);
      expect(cluster.places).to.deep.equal(['n2', 'n2']);
    });

    for (const [title, Labels] of Object.entries(edits)) {
      const edit = async (): Promise<void> => {
        cluster.silence('n1');
        cluster.relabel(Labels);
        await cluster.runFor(10_000);
        cluster.kill('n1');
        await cluster.runFor(120_000);
        expect(cluster.busyNodes).to.deep.equal([]);
        expect(cluster.places.join()).to.contain('enxame volume promote rows');
      };

      it(`with ${title}, the tasks wait, and the standby can be promoted`, async () => {
        await edit();
        cluster.promote({ acceptsLoss: true, isOldNodeOff: true });
        await cluster.runFor(60_000);
        expect(cluster.places).to.deep.equal(['n2', 'n2']);
      });

      it(`with ${title}, the tasks start empty only after "forget" and the lease`, async () => {
        await edit();
        forget();
        await cluster.runFor(30_000);
        expect(cluster.busyNodes).to.deep.equal([]);
        await cluster.runFor(20_000);
        expect(cluster.places.join()).to.match(/^n[234],n[234]$/);
      });

      it(`with ${title}, the pin, the standby and the lease end when the node is back`, async () => {
        await edit();
        cluster.revive('n1');
        await cluster.runFor(30_000);
        expect([cluster.places, cluster.home, cluster.standby, held()]).to.deep.equal([
          ['n1', 'n1'],
          '',
          undefined,
          [],
        ]);
      });
    }

    it('keeps the lease of a volume that the services no longer mount', async () => {
      const [before] = leases.rows(view()).all();
      cluster.silence('n1');
      cluster.world.removeService(view().serviceByName('web')!.id);
      await cluster.runFor(10_000);
      expect([...leases.rows(view()).all()]).to.deep.equal([before]);
    });

    it('keeps the pin of a volume until that volume is forgotten', async () => {
      cluster.kill('n1');
      cluster.relabel(off);
      cluster.world.commit(planForgetting(view(), 'uploads'));
      await cluster.runFor(120_000);
      expect(cluster.busyNodes).to.deep.equal([]);
    });
  });

  it('blames the program for a kill, unless a lease or a promotion has caused it', async () => {
    const { id: taskId } = view().tasksOfService(view().serviceByName('db')!.id).find(isWanted)!;
    const kindOf = (error = ''): string | undefined => {
      const failure = { kind: 'exit', exitCode: 137 } as const;
      const status = { state: 'failed', atMs: 0, message: '', error, failure } as const;
      const { changes } = acceptReports(view(), [{ nodeId: 'n1' as NodeId, taskId, status }]);
      return /"kind":"(.*?)"/.exec(JSON.stringify(changes))?.[1];
    };
    expect([kindOf(), kindOf(leaseEnded)]).to.deep.equal(['exit', 'container-lost']);
    cluster.kill('n1');
    cluster.world.runFor(5_000);
    expect([isWanted(view().tasks.get(taskId)!), kindOf()]).to.deep.equal([false, 'exit']);
    await cluster.runFor(60_000);
    expect(kindOf()).to.equal('container-lost');
  });

  it("names the home if a round fails there, and keeps the standby's node", async () => {
    cluster.disturb = (step) => {
      if (step === 'before fetch')
        throw errorWith(
          { kind: 'source', reason: 'No space left on device', disk: 'full' },
          'node n2: cannot read',
        );
    };
    await cluster.runFor(30_000);
    expect(cluster.findings.join()).to.match(
      /ready: cannot read from the source node n1: No space.* Free some space/,
    );
    expect(cluster.standby).to.equal('n2');
  });

  it('says why an attempt has failed', async () => {
    const failure = { atMs: cluster.world.nowMs, error: 'a round was cut' };
    cluster.commit(Array.from(standbys.rows(view()).all(), (row) => standbys.patch(row, { failure })));
    cluster.kill('n1');
    expect(details()).to.not.contain('attempt');
    cluster.disturb = (step) => {
      if (step === 'before promote') throw new Error('a container uses the volume');
    };
    await cluster.runFor(60_000);
    expect(details()).to.contain('The last attempt failed: a container uses the volume.');
    cluster.disturb = () => undefined;
    await cluster.runFor(30_000);
    expect(cluster.home).to.equal('n2');
  });

  it('is given up if the label is changed meanwhile', async () => {
    cluster.kill('n1');
    cluster.disturb = (step) =>
      step === 'after a wait' && cluster.deploy({ ...labels, 'enxame.failover': 'manual' });
    await cluster.runFor(90_000);
    expect([cluster.home, held()]).to.deep.equal(['n1', ['n1 true']]);
    cluster.revive('n1');
    await cluster.runFor(10_000);
    expect(held()).to.deep.equal([]);
  });

  it('refuses a copy that is too old, which a user can still promote', async () => {
    cluster.kill('n1');
    cluster.world.runFor(300_000);
    await cluster.runFor(90_000);
    expect(cluster.home).to.equal('n1');
    expect(details()).to.contain('old, and enxame.failover.max-loss allows 5m');
    cluster.promote({ acceptsLoss: true, isOldNodeOff: true });
    await cluster.runFor(30_000);
    expect(cluster.home).to.equal('n2');
  });

  it('has no lease while the copy is too old, because its end would stop the database for nothing', async () => {
    cluster.disturb = (step) => {
      if (step === 'before fetch') throw new Error('the port is blocked');
    };
    await cluster.runFor(240_000);
    expect(held()).to.deep.equal(['n1 true']);
    await cluster.runFor(90_000);
    expect(held()).to.deep.equal([]);
    expect(details()).to.match(/would not take over .*max-loss allows 5m/);
    cluster.kill('n1');
    expect(details()).to.match(/does not take over .*max-loss allows 5m/);
    cluster.revive('n1');
    cluster.disturb = () => undefined;
    await cluster.runFor(120_000);
    expect(held()).to.deep.equal(['n1 true']);
  });

  for (const failover of ['auto', 'manual'])
    it(`makes a user's promotion wait for the lease too, if the label is now ${failover}`, async () => {
      const killedAtMs = cluster.world.nowMs;
      cluster.kill('n1');
      cluster.deploy({ ...labels, 'enxame.failover': failover });
      if (failover === 'manual') await cluster.runFor(1);
      cluster.promote({ acceptsLoss: true, isOldNodeOff: true });
      await cluster.runFor(60_000);
      expect(latestPromotionOf(view(), 'rows')!.loss!.untilMs - killedAtMs).to.be.at.least(35_000);
    });

  for (const reason of ['reboot', 'poweroff'] as const)
    it(`hands the volumes over without a loss before a ${reason}`, async () => {
      announce(reason);
      await cluster.runFor(30_000);
      expect([cluster.places, latestPromotionOf(view(), 'rows')!.loss]).to.deep.equal([
        ['n2', 'n2'],
        undefined,
      ]);
    });

  it('waits for a node that has announced its reboot, if the handover came too late', async () => {
    announce('reboot');
    cluster.kill('n1');
    await cluster.runFor(120_000);
    expect(cluster.home).to.equal('n1');
    expect(details()).to.contain('n1 is rebooting');
  });

  const obstacles: Record<string, [change: () => void, finding: string]> = {
    'the label is removed': [() => cluster.deploy({ 'enxame.standby': '10s' }), ''],
    "the standby's node is down, like all others": [
      () => ['n2', 'n3', 'n4'].forEach((node) => cluster.kill(node)),
      'node n2 is down',
    ],
    "the standby's node is paused, like all others": [
      () => ['n2', 'n3', 'n4'].forEach((node) => cluster.setAvailability(node, 'pause')),
      'is on n2, where the services cannot run: it takes no tasks',
    ],
    'two managers are left': [() => cluster.setManagers(['n1', 'n3']), 'fewer than three managers'],
  };
  for (const [title, [change, finding]] of Object.entries(obstacles))
    it(`ends the lease, and does not happen, if ${title}`, async () => {
      change();
      await cluster.runFor(10_000);
      expect(held()).to.deep.equal([]);
      expect(cluster.findings.join()).to.contain(finding);
      cluster.kill('n1');
      await cluster.runFor(90_000);
      expect(cluster.home).to.equal('n1');
    });

  it('takes along a volume whose service is removed after the loss, and deployed again', async () => {
    cluster.kill('n1');
    cluster.world.commit([{ op: 'delete', table: 'services', id: view().serviceByName('web')!.id }]);
    await cluster.runFor(90_000);
    cluster.deploy(labels);
    await cluster.runFor(30_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
  });

  it('takes over from a managing home that leaves the cluster, which leaves two managers', async () => {
    const leftAtMs = cluster.world.nowMs;
    cluster.kill('n1');
    cluster.setManagers(['n3', 'n4']);
    await cluster.runFor(90_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
    expect(latestPromotionOf(view(), 'rows')!.loss!.untilMs - leftAtMs).to.be.at.least(35_000);
  });

  it('asks for another manager if two are left', () => {
    cluster.setManagers(['n1', 'n3']);
    expect(JSON.stringify(standbyFindings(view(), cluster.world.nowMs))).to.contain(
      'docker node promote NODE',
    );
  });

  it('does not happen if the label is added while the node is down', async () => {
    cluster.deploy({ 'enxame.standby': '10s' });
    await cluster.runFor(10_000);
    cluster.kill('n1');
    cluster.deploy(labels);
    await cluster.runFor(90_000);
    expect(cluster.home).to.equal('n1');
    expect(details()).to.contain('n1 has no lease');
  });

  it('gets renewals only from a leader that a quorum has confirmed in its own term', async () => {
    let status = { role: 'leader', term: 1 };
    let readIndex = async (): Promise<number> => 1;
    const grantor = new LeaseGrantor({
      store: { view, watch: () => () => undefined, propose: () => Promise.reject(new Error('not stored')) },
      raft: { status: () => status, readIndex: () => readIndex() },
      clock: { nowMs: () => cluster.world.nowMs },
      steadyClock: { nowMs: () => 0 },
    });
    const renew = (isLong = false): Promise<number | string> =>
      grantor
        .answer('n1' as NodeId, Buffer.from(JSON.stringify({ held: [], volumes: [], isLong })))
        .then((body) => (JSON.parse(String(body)) as RenewalAnswer).granted.length, String);
    grantor.start(1);
    expect([await renew(), await renew(true)]).to.deep.equal([1, 'Error: not stored']);
    readIndex = () => Promise.reject(new Error('no quorum'));
    expect(await renew()).to.contain('no quorum');
    for (const role of ['follower', 'leader']) {
      readIndex = async () => (status = { role, term: 2 }).term;
      expect(await renew()).to.contain('not the leader');
    }
  });

  it('releases the volumes in the answer that ends a lease, unless that cannot be stored', async () => {
    cluster.setAvailability('n2', 'pause');
    const renew = async (propose: () => Promise<{ index: number }>): Promise<unknown> => {
      const grantor = new LeaseGrantor({
        store: { view, watch: () => () => undefined, propose },
        raft: { status: () => ({ role: 'leader', term: 1 }), readIndex: async () => 1 },
        clock: { nowMs: () => cluster.world.nowMs },
        steadyClock: { nowMs: () => 0 },
      });
      grantor.start(1);
      const body = Buffer.from(JSON.stringify({ held: [], volumes: names, isLong: false }));
      const { granted, released } = JSON.parse(
        String(await grantor.answer('n1' as NodeId, body)),
      ) as RenewalAnswer;
      return [granted.length, released];
    };
    expect(await renew(async () => ({ index: 1 }))).to.deep.equal([0, names]);
    expect(await renew(() => Promise.reject(new Error('not stored')))).to.deep.equal([1, []]);
  });

  it('is refused where it could never happen', () => {
    const objections = (Labels: ServiceSpec['Labels'], state = view()): string =>
      Array.from(
        failoverRule({ view: state, spec: { Name: 'new', Labels, TaskTemplate: {} } } as never),
        String,
      ).join();
    expect(objections(labels)).to.equal('');
    expect(objections({ ...labels, 'enxame.standby': 'off' })).to.contain('it needs a standby');
    expect(objections({ ...labels, 'enxame.standby': '5m' })).to.contain('max-loss to at least 6m');
    const locked = {
      cluster: { unlockKey: 'SWMKEY-1-key' },
      managers: () => view().managers(),
    } as never;
    expect(objections(labels, locked)).to.match(/^autolock is on/);
    cluster.setManagers(['n1']);
    expect(objections(labels)).to.contain('it needs three managers');
  });
});
