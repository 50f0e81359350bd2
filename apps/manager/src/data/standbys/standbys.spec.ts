import { expect } from 'chai';
import {
  EnxameError,
  type ClusterView,
  type NodeId,
  type ServiceId,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import {
  backupRecords,
  heldServices,
  lostSecondsOf,
  promotions,
  standbys,
  volumeDataOf,
} from '#libs/orchestrator';
import { backupTargets, targetId } from '#libs/restic';
import { describeVolumeWork } from '../../problems/events/describe-volume-work.js';
import { isServing } from '../../cluster/sessions/assignment-items.js';
import { isBeingReplaced } from '../../traffic/gateway/replacement.js';
import { relocate } from '../transfers/commit.js';
import { checkRestore } from '../volume-backups/restore-rules.js';
import { planForgetting, planNewHome } from '../volumes/home-changes.js';
import { mustKeepStandby } from './lost-originals.js';
import { mayGoOn, planStandbys } from './plan-standbys.js';
import { latestPromotionOf, planCancel, planPromotion, repeatWarnings } from './promotion-rules.js';
import { standbyFindings } from './standby-findings.js';
import { standbyRule } from './standby-rule.js';
import { planRescuedStandbys } from './testing/commits.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('the standby of a database on n1', () => {
  let cluster: StandbyWorld;
  const view = () => cluster.world.view;
  const epochs = () => Array.from(standbys.rows(view()).all(), ({ epoch }) => epoch);
  const holders = () => [...cluster.machines].flatMap(([name, { copies }]) => (copies.size > 0 ? name : []));
  const consent = { acceptsLoss: true, isOldNodeOff: true };

  function failAt(step: string): void {
    cluster.disturb = (now) => {
      if (now === step) throw new EnxameError('unavailable', 'the connection was lost');
    };
  }

  async function start(prepare: () => void = () => undefined): Promise<void> {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.deploy();
    cluster.world.runFor(5_000);
    cluster.commit([]);
    prepare();
    await cluster.runFor(30_000);
  }

  beforeEach(() => start());

  it('has all volumes that share the home, on the node with the most room', () => {
    expect([cluster.home, cluster.standby, cluster.findings]).to.deep.equal(['n1', 'n2', []]);
    expect(planPromotion(view(), 'uploads').request).to.deep.include({
      volumes: ['rows', 'uploads'],
      cause: 'request',
    });
  });

  it('takes over from a drained node, which keeps the tasks until then and becomes the standby', async () => {
    cluster.setAvailability('n3', 'pause');
    cluster.setAvailability('n1', 'drain');
    cluster.world.runFor(10_000);
    expect(cluster.places).to.deep.equal(['n1', 'n1']);
    await cluster.runFor(30_000);
    expect([cluster.places, cluster.standby, epochs(), holders()]).to.deep.equal([
      ['n2', 'n2'],
      'n1',
      [2],
      ['n1'],
    ]);
    expect(cluster.findings.join()).to.match(
      /^wrong: .* is on n1, where the services cannot run: it takes no/,
    );
  });

  const handovers = {
    'a drain': () => cluster.setAvailability('n1', 'drain'),
    "a user's promotion": () => cluster.promote(),
  };
  for (const [title, begin] of Object.entries(handovers))
    it(`has the gateways hold requests throughout ${title}`, async () => {
      const states: string[] = [];
      cluster.world.checkers.push((_earlier, now) => {
        const tasks = now.tasksOfService('web' as ServiceId);
        const state = tasks.some(isServing)
          ? 'serves'
          : isBeingReplaced(now, 'web' as ServiceId)
            ? 'holds'
            : 'fails';
        if (state !== states.at(-1)) states.push(state);
      });
      begin();
      await cluster.runFor(30_000);
      expect(states).to.deep.equal(['serves', 'holds', 'serves']);
    });

  it('keeps the tasks on a drained node while its copy fails, and takes over once the copy succeeds', async () => {
    failAt('before fetch');
    cluster.setAvailability('n1', 'drain');
    await cluster.runFor(30_000);
    expect(cluster.places).to.deep.equal(['n1', 'n1']);
    expect(cluster.findings.join()).to.match(/^wrong: .* is not ready: the connection was lost/);
    failAt('nothing');
    await cluster.runFor(30_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
  });

  it('is not used again if the leader was lost after the node had promoted it', async () => {
    cluster.disturb = (step) => step === 'after promote' && (cluster.loseLeader(), failAt('nothing'));
    cluster.promote();
    await cluster.runFor(60_000);
    expect([cluster.places, cluster.findings]).to.deep.equal([['n1', 'n1'], []]);
    expect([...promotions.rows(view()).all()].map(({ state }) => state)).to.deep.equal(['failed']);
  });

  it('is offered when the node is lost, needs both confirmations, and leaves the old data alone', async () => {
    cluster.kill('n1');
    await cluster.runFor(600_000);
    expect(cluster.places[0]).to.contain('promote the standby on n2: enxame volume promote rows');
    expect(cluster.findings).to.deep.equal([
      'wrong: The standby of volumes rows, uploads can take over, because node n1 is down.',
    ]);
    expect(() => cluster.promote({ isOldNodeOff: true })).to.throw('loses the latest writes');
    expect(() => cluster.promote({ acceptsLoss: true })).to.throw('may still be writing');
    cluster.promote(consent);
    const [before] = promotions.rows(view()).all();
    await cluster.runFor(30_000);
    expect([cluster.places, cluster.standby, epochs()]).to.deep.equal([['n2', 'n2'], 'n3', [2]]);
    const [after] = promotions.rows(view()).all();
    const [event] = describeVolumeWork(
      { table: promotions.name, id: after!.id, before, after } as never,
      view(),
    );
    expect(event!.message).to.match(/taken over from n1\. At most 6\d\d seconds of writes were lost/);
    expect(event!.alert?.key).to.equal('promoted/volume/rows');

    cluster.revive('n1');
    await cluster.runFor(10_000);
    const kept = [...cluster.machines.get('n1')!.volumes.keys()];
    expect(kept.join()).to.match(/^rows-diverged-\d{14},uploads-diverged-\d{14}$/);
    expect(volumeDataOf(view(), 'rows').copies.at(-1)).to.include({ role: 'diverged', name: kept[0] });
    expect([cluster.places, cluster.findings.length]).to.deep.equal([['n2', 'n2'], 2]);

    for (const [at, Source] of kept.entries()) {
      const [Name, Mounts] = [`rescue${at}`, [{ Type: 'volume' as const, Source, Target: '/data' }]];
      cluster.world.createService({
        Name,
        Labels: at ? { 'enxame.volumes': 'pinned' } : {},
        TaskTemplate: { ContainerSpec: { Image: 'db:1', Mounts } },
      });
      cluster.world.runFor(5_000);
      const [task] = view().tasksOfService(view().serviceByName(Name)!.id);
      expect([task!.nodeId, task!.status.state], Source).to.deep.equal(['n1', 'running']);
    }
  });

  it('loses nothing if the old node is back before the failover begins', async () => {
    cluster.kill('n1');
    cluster.promote(consent);
    cluster.revive('n1');
    await cluster.runFor(30_000);
    expect([cluster.home, cluster.standby]).to.deep.equal(['n2', 'n1']);
    expect([...promotions.rows(view()).all()].map(({ loss }) => loss)).to.deep.equal([undefined]);
  });

  it('needs a new confirmation if the old node was back while the failover waited', async () => {
    cluster.kill('n1');
    cluster.promote(consent);
    cluster.revive('n1');
    cluster.disturb = (step) => step === 'before facts' && (cluster.kill('n1'), failAt('nothing'));
    await cluster.runFor(30_000);
    expect([cluster.home, latestPromotionOf(view(), 'rows')?.error]).to.deep.equal(['n1', 'node n1 is down']);
  });

  for (const step of ['before a write', 'before promote', 'after promote'])
    it(`keeps the home and the copy if a failover is cancelled ${step}`, async () => {
      cluster.kill('n1');
      cluster.promote(consent);
      cluster.disturb = (now) =>
        now === step && (failAt('nothing'), cluster.commit(planCancel(view(), 'uploads')));
      await cluster.runFor(30_000);
      expect([cluster.home, cluster.standby, latestPromotionOf(view(), 'rows')?.error]).to.deep.equal([
        'n1',
        'n2',
        'it was cancelled',
      ]);
      expect(() => planCancel(view(), 'rows')).to.throw('is not being promoted');
      cluster.promote(consent);
      await cluster.runFor(30_000);
      expect(cluster.places).to.deep.equal(['n2', 'n2']);
    });

  it('advises to wait for a node that is rebooting', () => {
    cluster.world.patchNode('n1' as NodeId, {
      status: { ...view().nodes.get('n1')!.status, stopping: 'reboot' },
    });
    cluster.kill('n1');
    const advice = 'n1 is rebooting. If you wait for it, nothing is lost';
    expect(planPromotion(view(), 'rows').warnings).to.deep.equal([advice]);
    expect(standbyFindings(view(), cluster.world.nowMs)[0]!.details!.join()).to.contain(advice);
  });

  it('warns for a while that another promotion would move the volumes again', async () => {
    const warnings = () => repeatWarnings(view(), 'rows', cluster.world.nowMs).join();
    expect(warnings()).to.equal('');
    cluster.promote();
    await cluster.runFor(30_000);
    expect(warnings()).to.match(/^a promotion to n2 succeeded \d+ seconds ago/);
    await cluster.runFor(600_000);
    expect(warnings()).to.equal('');
  });

  it("gets a new version's images at once, without a round", async () => {
    const labels = { 'enxame.standby': '1h' };
    cluster.deploy(labels);
    await cluster.runFor(60_000);
    const steps: string[] = [];
    cluster.disturb = (step) => void steps.push(step);
    cluster.deploy(labels, ['node.hostname!=n3']);
    await cluster.runFor(30_000);
    expect(steps.splice(0)).to.contain('after image').and.not.contain('after fetch');
    await cluster.runFor(600_000);
    expect(steps).to.deep.equal([]);
  });

  it('gets one round at once when a restore has replaced the data', async () => {
    cluster.deploy({ 'enxame.standby': '1h' });
    await cluster.runFor(60_000);
    let rounds = 0;
    cluster.disturb = (step) => step === 'after commit' && rounds++;
    const node = { id: 'n1' as NodeId, hostname: 'n1' };
    cluster.commit(relocate(view(), { id: 'rows', from: node, to: node }));
    await cluster.runFor(600_000);
    expect(rounds).to.equal(1);
  });

  it('names a backup that is newer than the copy, and makes the next one due', async () => {
    const lastBackup = {
      atMs: cluster.world.nowMs,
      kind: 'files',
      sizeBytes: 1,
      addedBytes: 1,
      pauseMs: 0,
      durationMs: 1,
    } as const;
    cluster.commit([
      backupTargets.put({ id: targetId, address: '/backups', variables: {}, recoveryKey: 'key' }),
      backupRecords.put({ id: 'rows', target: '/backups', lastBackup }),
    ]);
    cluster.kill('n1');
    expect(planPromotion(view(), 'rows').warnings).to.deep.equal([
      'volume rows has a backup that is newer than this copy. To use that instead: enxame volume restore rows',
    ]);
    cluster.promote(consent);
    await cluster.runFor(30_000);
    expect(backupRecords.rows(view()).get('rows')!.replacedAtMs).to.be.above(lastBackup.atMs);
  });

  it('warns that a copy from before a restore undoes it', () => {
    const lastRestore = { atMs: cluster.world.nowMs, node: { id: 'n1' as NodeId, hostname: 'n1' } };
    cluster.commit([backupRecords.put({ id: 'rows', target: '/backups', lastRestore })]);
    cluster.kill('n1');
    expect(planPromotion(view(), 'rows').warnings.join()).to.contain('brings back the earlier data');
  });

  it('reports the latest promotion, although the old node of an earlier one returns later', async () => {
    cluster.kill('n1');
    cluster.promote(consent);
    await cluster.runFor(30_000);
    cluster.promote();
    await cluster.runFor(30_000);
    cluster.revive('n1');
    await cluster.runFor(10_000);
    expect(latestPromotionOf(view(), 'rows')?.to.hostname).to.equal('n3');
  });

  it('keeps the only copy of a volume that has just joined the promoted ones', async () => {
    cluster.kill('n1');
    const [row] = standbys.rows(view()).all();
    const { copy, volumes } = row!;
    const only = (name: string) => ({ ...copy!, volumes: { [name]: copy!.volumes[name]! } });
    const node = { id: 'n3' as NodeId, hostname: 'n3' };
    cluster.commit([
      standbys.patch(row!, { copy: only('rows') }),
      standbys.put({ id: 'other', volumes, epoch: 1, node, copy: only('uploads') }),
    ]);
    cluster.promote(consent);
    await cluster.runFor(30_000);
    expect([cluster.home, planPromotion(view(), 'uploads').request.to.hostname]).to.deep.equal(['n2', 'n3']);
  });

  it('starts a handover again if the services have got another volume', () => {
    cluster.promote();
    const [job] = planStandbys({ view: view(), newId: cluster.world.newId, nowMs: cluster.world.nowMs }).jobs;
    if (job?.kind !== 'handover') return expect.fail('no handover');
    const earlier = { ...job, group: { ...job.group, volumes: ['rows'] } };
    expect([mayGoOn(job, job), mayGoOn(earlier, job)]).to.deep.equal([true, false]);
  });

  it("is not updated while an undo replaces the stack's volumes, also between two leaders", async () => {
    const copiedAtMs = () => volumeDataOf(view(), 'rows').standby!.atMs;
    const before = copiedAtMs();
    cluster.commit([heldServices.put({ id: 'web', stack: 'shop', allowsCurrent: false })]);
    await cluster.runFor(100_000);
    expect(copiedAtMs()).to.equal(before);
    cluster.commit([heldServices.delete('web')]);
    await cluster.runFor(10_000);
    expect(copiedAtMs()).to.be.above(before);
  });

  it('is not overwritten, and takes over, if the node is up but has lost the data', async () => {
    const [{ id, status }] = view().tasksOfService('db' as ServiceId) as [Task];
    const fields = { status: { ...status, state: 'preparing', volumeFault: { volume: 'rows' } } } as const;
    cluster.world.agents.disconnect(view(), 'n1' as NodeId);
    cluster.commit([
      { op: 'delete', table: 'tasks', id },
      {
        op: 'put',
        table: 'tasks',
        object: { ...view().tasks.get(id)!, id: cluster.world.newId(), ...fields },
      },
    ]);
    await cluster.runFor(100_000);
    expect(cluster.findings.join()).to.contain(
      'can take over, because the data of volume rows is missing on n1',
    );
    cluster.promote({ acceptsLoss: true });
    cluster.disturb = (step) => step === 'after a write' && cluster.world.agents.revive('n1' as NodeId);
    await cluster.runFor(30_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
    expect([...promotions.rows(view()).all()][0]!.loss).to.not.equal(undefined);
  });

  const copiedRows = () => [...cluster.machines.get('n2')!.copies.values()][0]?.complete?.get('rows')?.writes;
  const createRows = () =>
    cluster.machines.get('n1')!.volumes.set('rows', { createdAtMs: cluster.world.nowMs, writes: [1] });

  it('can be promoted without a task, also before a round has noticed that the volume is gone', async () => {
    cluster.removeRows();
    const loss = { volume: 'rows', hostname: 'n1', how: 'missing' } as const;
    expect(() => cluster.promote({}, loss)).to.throw(
      'loses the latest writes, because the data of volume rows is missing on n1',
    );
    cluster.promote({ acceptsLoss: true }, loss);
    await cluster.runFor(30_000);
    expect(cluster.home).to.equal('n2');
  });

  it('is offered once a round finds that the volume is gone, and goes on when the volume is back', async () => {
    const removed = cluster.removeRows();
    await cluster.runFor(100_000);
    expect(cluster.findings.join()).to.contain('can take over, because the data of volume rows is missing');
    cluster.machines.get('n1')!.volumes.set('rows', removed);
    await cluster.runFor(30_000);
    expect([cluster.findings, copiedRows()]).to.deep.equal([[], removed.writes]);
  });

  for (const waitMs of [0, 100_000])
    it(`keeps the copy of a volume that leaves its group ${waitMs} ms after it was lost, and goes on`, async () => {
      const { volumes } = cluster.machines.get('n1')!;
      volumes.set('rows', cluster.removeRows()).delete('uploads');
      await cluster.runFor(waitMs);
      cluster.world.removeService('web' as ServiceId);
      await cluster.runFor(200_000);
      expect([...cluster.machines.get('n2')!.volumes.keys()].join()).to.match(/^uploads-standby-\d{14}$/);
      expect([cluster.standby, cluster.findings]).to.deep.equal(['n2', []]);
    });

  it('is not overwritten or replaced by a volume that was removed and filled again', async () => {
    const before = copiedRows();
    cluster.removeRows();
    createRows();
    cluster.deploy(undefined, ['node.hostname!=n2']);
    await cluster.runFor(200_000);
    expect([cluster.standby, copiedRows()]).to.deep.equal(['n2', before]);
    expect(cluster.findings.join()).to.contain('because volume rows was removed and created again on n1');
  });

  it('is kept as ordinary volumes if the user chooses the new volume, which gets its own standby', async () => {
    cluster.removeRows();
    createRows();
    await cluster.runFor(100_000);
    cluster.commit(planNewHome(view(), 'rows', { id: 'n1' as NodeId, hostname: 'n1' }));
    await cluster.runFor(60_000);
    expect([cluster.findings, copiedRows()]).to.deep.equal([[], [1]]);
    expect([...cluster.machines.get('n2')!.volumes.keys()].join()).to.match(/^rows-standby-\d{14},/);
  });

  it('is kept as ordinary volumes if a restore replaces the new volume, but not if it replaces the original', async () => {
    expect(planRescuedStandbys(view(), 'rows')).to.deep.equal([]);
    cluster.removeRows();
    createRows();
    await cluster.runFor(100_000);
    cluster.commit(planRescuedStandbys(view(), 'rows'));
    await cluster.runFor(60_000);
    expect([...cluster.machines.get('n2')!.volumes.keys()].join()).to.match(/^rows-standby-\d{14},/);
  });

  it('is kept through a restore unless the home shows the original, even if no round has noticed', async () => {
    const { createdAtMs } = cluster.removeRows();
    const kept = [];
    for (const facts of [
      async () => ({ volume: { createdAtMs } }),
      async () => ({ volume: { createdAtMs: 1 } }),
      async () => ({ volume: { createdAtMs, diskFault: 'read-only' } }),
      async () => ({}),
      () => Promise.reject(new Error('silent')),
    ]) {
      const keeps = await mustKeepStandby({ facts } as never, view(), 'rows', new AbortController().signal);
      const plan = (now: ClusterView, name: string) => planRescuedStandbys(now, name, keeps);
      kept.push(plan(view(), 'rows').length);
    }
    expect(kept).to.deep.equal([0, 1, 1, 1, 1]);
  });

  it('is kept if the restore of a lost volume was never recorded', async () => {
    cluster.removeRows();
    await cluster.runFor(100_000);
    cluster.machines.get('n1')!.volumes.set('rows', { createdAtMs: 1, writes: [], promotedFrom: 'restore' });
    await cluster.runFor(60_000);
    expect([...cluster.machines.get('n2')!.volumes.keys()].join()).to.match(/^rows-standby-\d{14},/);
  });

  it('is kept as ordinary volumes if a restore replaces the volumes of a node that is down', async () => {
    cluster.kill('n1');
    await cluster.runFor(60_000);
    const warnings = checkRestore(view(), ['rows'], view().nodes.get('n3')!).join();
    expect(warnings).to.contain('will be kept as rows-standby-TIME').and.contain('Switch it off first');
    const [from, to] = ['n1', 'n3'].map((id) => ({ id: id as NodeId, hostname: id }));
    const moved = relocate(view(), { id: 'rows', from: from!, to: to! });
    cluster.world.commit([...moved, ...planRescuedStandbys(view(), 'rows')]);
    await cluster.runFor(60_000);
    expect([...cluster.machines.get('n2')!.volumes.keys()].join()).to.match(/^rows-standby-\d{14},/);
  });

  it('reports the whole loss after the clock was set back', async () => {
    cluster.kill('n1');
    await cluster.runFor(600_000);
    cluster.clockErrorMs = -3_600_000;
    await cluster.runFor(1);
    cluster.promote(consent);
    await cluster.runFor(30_000);
    expect(lostSecondsOf(latestPromotionOf(view(), 'rows')!.loss!)).to.be.within(600, 700);
  });

  it('cannot be promoted before a round is complete', async () => {
    await start(() => failAt('before commit'));
    cluster.kill('n1');
    expect(() => cluster.promote(consent)).to.throw('no complete copy yet');
    expect(volumeDataOf(view(), 'rows').standby).to.equal(undefined);
  });

  it('waits for a node that reboots, and replaces one that stays down', async () => {
    const { id, status } = cluster.world.view.nodes.get('n2')!;
    cluster.world.patchNode(id, { status: { ...status, stopping: 'reboot' } });
    cluster.kill('n2');
    await cluster.runFor(200_000);
    expect([cluster.standby, cluster.findings.join()]).to.deep.equal([
      'n2',
      'wrong: The standby of volumes rows, uploads is not ready: node n2 is down.',
    ]);
    await cluster.runFor(200_000);
    expect([cluster.standby, cluster.findings]).to.deep.equal(['n3', []]);
    cluster.revive('n2');
    await cluster.runFor(10_000);
    expect(holders()).to.deep.equal(['n3']);
  });

  it('follows the constraints, and keeps the old copy until the new one is complete', async () => {
    failAt('before commit');
    cluster.deploy(undefined, ['node.hostname!=n2']);
    await cluster.runFor(30_000);
    expect(cluster.standby).to.equal('n2');
    failAt('nothing');
    await cluster.runFor(30_000);
    expect(holders()).to.deep.equal(['n3']);
  });

  it('says why no node can hold it', async () => {
    await start(() => {
      cluster.machines.get('n2')!.freeBytes = 1_500;
      cluster.setAvailability('n3', 'pause');
    });
    expect(cluster.findings.join()).to.match(
      /^wrong: No node can hold .*: n2: 2.*B are needed, and 1.5.*B are free; n3: it takes no tasks/,
    );
  });

  it('avoids a node that lacks the disk of its volumes, although that one has the most room', async () => {
    await start(() =>
      Object.assign(cluster.machines.get('n2')!, { missingDisk: 'no disk', freeBytes: 1e15 }),
    );
    expect([holders(), cluster.findings]).to.deep.equal([['n3'], []]);
  });

  it('moves away from a full disk', async () => {
    cluster.machines.get('n2')!.freeBytes = 0;
    await cluster.runFor(100_000);
    expect([holders(), cluster.findings]).to.deep.equal([['n3'], []]);
  });

  it('pauses the services for under 1% of the time, and says when that stretches the interval', async () => {
    cluster.pauseMs = 3_000;
    let pauses = 0;
    cluster.disturb = (step) => step === 'after fetch' && pauses++;
    await cluster.runFor(1_200_000);
    expect(pauses).to.equal(4);
    expect(cluster.findings.join()).to.match(/^advice: .* updated only every 5 minutes/);
  });

  it('is deleted with its services, but not while it may be the only copy', async () => {
    cluster.kill('n1');
    cluster.commit(['db', 'web'].map((id) => ({ op: 'delete', table: 'services', id: id as ServiceId })));
    await cluster.runFor(30_000);
    expect(planPromotion(view(), 'rows').request.to.id).to.equal('n2' as NodeId);
    cluster.revive('n1');
    await cluster.runFor(30_000);
    expect([holders(), epochs()]).to.deep.equal([[], []]);
  });

  for (const [title, kept] of [
    ['has', 0],
    ['has lost', 2],
  ] as const)
    it(`leaves ${kept} volumes when the services are removed and the home ${title} the data`, async () => {
      cluster.commit(['db', 'web'].map((id) => ({ op: 'delete', table: 'services', id: id as ServiceId })));
      cluster.world.runFor(5_000);
      if (kept > 0) cluster.machines.get('n1')!.volumes.delete('uploads');
      await cluster.runFor(30_000);
      expect([holders(), cluster.machines.get('n2')!.volumes.size]).to.deep.equal([[], kept]);
    });

  const waysToGiveUp = {
    'forgets the home': () => planForgetting(view(), 'rows'),
    'chooses another copy': () => planNewHome(view(), 'rows', { id: 'n3' as NodeId, hostname: 'n3' }),
  };
  for (const [title, plan] of Object.entries(waysToGiveUp))
    it(`stays as ordinary volumes if the user ${title} while the node is down`, async () => {
      cluster.kill('n1');
      cluster.world.commit(
        ['db', 'web'].map((id) => ({ op: 'delete', table: 'services', id: id as ServiceId })),
      );
      cluster.world.commit(plan());
      await cluster.runFor(30_000);
      expect([...cluster.machines.get('n2')!.volumes.keys()].join()).to.match(
        /^rows-standby-\d{14},uploads-standby-\d{14}$/,
      );
      expect([holders(), epochs()]).to.deep.equal([[], []]);
    });

  it('is refused for a service without one directory to copy', () => {
    const objections = (Source: string, more: Partial<ServiceSpec> = {}): string => {
      const Mounts = [{ Type: Source.startsWith('/') ? 'bind' : 'volume', Source, Target: '/data' } as const];
      const spec = {
        Name: 'new',
        Labels: { 'enxame.standby': '1m' },
        TaskTemplate: { ContainerSpec: { Mounts } },
        ...more,
      };
      return Array.from(standbyRule({ view: view(), spec } as never), String).join();
    };
    expect(objections('data')).to.equal('');
    const Mounts = [
      { Type: 'volume', Source: 'data', Target: '/a' },
      { Type: 'volume', Target: '/b' },
    ] as const;
    expect(
      objections('data', { TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts: [...Mounts] } } }),
    ).to.contain('leaves out its anonymous volumes');
    expect(objections('/srv')).to.contain('no named local volume');
    expect(objections('data-{{.Task.Slot}}')).to.contain('a template');
    expect(objections('data', { Mode: { Global: {} } })).to.contain('a global or per-node service');
  });
});
