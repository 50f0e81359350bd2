import { expect } from 'chai';
import { isWanted, type NodeId, type ServiceSpec } from '#libs/model';
import {
  backupRecords,
  dataNodesOf,
  imageFaultsOf,
  leases,
  promotions,
  referenceTo,
  replacedVolumesOf,
  standbys,
  taskErrorOf,
  volumeDataOf,
  volumeHomes,
} from '#libs/orchestrator';
import { relocate } from '../transfers/commit.js';
import { checkRestore } from '../volume-backups/restore-rules.js';
import { planForgetting, planNewHome } from '../volumes/home-changes.js';
import { presentPromotable } from '../volumes/volumes.presenter.js';
import { CopyAges } from './copy-ages.js';
import { groupRule } from './group-rules.js';
import { planStandbys } from './plan-standbys.js';
import { latestPromotionOf, planPromotion } from './promotion-rules.js';
import { standbyFindings } from './standby-findings.js';
import { whyUnsuitable } from './standby-nodes.js';
import { sharedStandbyRule } from './standby-rule.js';
import { splitByCopy, standbyStates } from './standby-states.js';
import { planRescuedStandbys } from './testing/commits.js';
import { diskError } from './testing/faults.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('what keeps the standby on n2 from taking over from n1', () => {
  let cluster: StandbyWorld;
  const labels = { 'enxame.standby': '10s', 'enxame.failover': 'auto' };
  const view = () => cluster.world.view;
  const status = () => JSON.stringify(standbyFindings(view(), cluster.world.nowMs));
  const warnings = () => planPromotion(view(), 'rows').warnings.join();
  const row = () => [...standbys.rows(view()).all()].find(({ isDiscarded }) => !isDiscarded)!;
  const plan = () =>
    cluster.commit(
      planStandbys({ view: view(), nowMs: cluster.world.nowMs, newId: cluster.world.newId }).changes,
    );
  const failAt = (...steps: string[]) => {
    cluster.disturb = (step) => {
      if (steps.includes(step)) throw new Error('it is out of reach');
    };
  };
  const update = (name: string, change: (spec: ServiceSpec) => Partial<ServiceSpec>) => {
    const { id, spec } = view().serviceByName(name)!;
    cluster.world.updateService(id, { ...spec, ...change(spec) });
  };
  const homeAfterLoss = async (): Promise<string> => {
    cluster.kill('n1');
    await cluster.runFor(90_000);
    return cluster.home;
  };

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3', 'n4']);
    cluster.setManagers(['n1', 'n3', 'n4']);
    cluster.deploy(labels);
    cluster.world.runFor(5_000);
    cluster.commit([]);
    await cluster.runFor(30_000);
    expect([cluster.standby, cluster.findings]).to.deep.equal(['n2', []]);
  });

  it('a restore does not, if only a task has found the volume missing', () => {
    const { id, status: running } = [...view().tasks.all()].find(isWanted)!;
    for (const each of [{ ...running, volumeFault: { volume: 'rows' } }, running]) {
      cluster.world.commit([{ op: 'patch', table: 'tasks', id, fields: { status: each } }]);
      plan();
    }
    expect(planRescuedStandbys(view(), 'rows')).to.have.length(1);
  });

  it('a volume on a disk of its own does, even without tasks', () => {
    const { spec: own } = [...view().services.all()][0]!;
    const VolumeOptions = { DriverConfig: { Options: { type: 'ext4', device: '/dev/sdb1' } } };
    const Mounts = [{ Type: 'volume' as const, Source: 'big', Target: '/big', VolumeOptions }];
    update(own.Name, () => ({
      Mode: { Replicated: { Replicas: 0 } },
      TaskTemplate: { ContainerSpec: { Image: 'db', Mounts } },
    }));
    expect(whyUnsuitable(view(), [...view().services.all()], view().nodes.get('n2')!)).to.include(
      '/dev/sdb1',
    );
  });

  it("a jump of the leader's clock does not, nor does it hide the next promotion", async () => {
    cluster.clockErrorMs = 600_000;
    expect(await homeAfterLoss()).to.equal('n2');
    cluster.clockErrorMs = 0;
    await cluster.runFor(30_000);
    cluster.promote();
    await cluster.runFor(30_000);
    expect(latestPromotionOf(view(), 'rows')!.from.hostname).to.equal('n2');
  });

  it("a copy's time from a clock that was behind does not", async () => {
    cluster.world.commit([
      standbys.patch(row(), { copy: { ...row().copy!, atMs: row().copy!.atMs - 600_000 } }),
    ]);
    expect(await homeAfterLoss()).to.equal('n2');
  });

  it('an old copy does, although its time is from a clock that was ahead', async () => {
    cluster.kill('n1');
    cluster.world.runFor(400_000);
    cluster.commit([standbys.patch(row(), { copy: { ...row().copy!, atMs: row().copy!.atMs + 600_000 } })]);
    await cluster.runFor(60_000);
    expect([cluster.home, status().includes('7 minutes old')]).to.deep.equal(['n1', true]);
  });

  it("the clock of a standby's node that has rebooted does only if the leader did not see the round", () => {
    const { id, copy } = row();
    const shiftsMs = [0, 60_000].map((seenAfterMs) => {
      const clock = { nowMs: () => copy!.atMs + seenAfterMs };
      const ages = new CopyAges(clock, clock);
      ages.observe(view());
      ages.measured(id, { ageMs: seenAfterMs + 3_600_000, isCounted: false });
      return copy!.atMs - ages.timeOf(id, copy!);
    });
    expect(shiftsMs).to.deep.equal([0, 3_600_000]);
  });

  for (const [maxLoss, isKept] of [
    ['75s', false],
    ['5m', true],
  ] as const)
    it(`the long lease of a restart does not, with a max-loss of ${maxLoss}`, async () => {
      cluster.deploy({ ...labels, 'enxame.failover.max-loss': maxLoss });
      const [lease] = leases.rows(view()).all();
      cluster.world.commit([leases.patch(lease!, { isExtended: true })]);
      expect(standbyStates(view(), cluster.world.nowMs)[0]!.failover!.isReady).to.equal(isKept);
      await cluster.runFor(20_000);
      expect(leases.rows(view()).get(lease!.id) !== undefined).to.equal(isKept);
      expect(await homeAfterLoss()).to.equal('n2');
    });

  it('a long lease that outlasts the max-loss does, and the status says so at once', async () => {
    cluster.deploy({ ...labels, 'enxame.failover.max-loss': '75s' });
    cluster.renewLeases({ isLong: true });
    cluster.kill('n1');
    await cluster.runFor(5_000);
    expect(status()).to.contain('a takeover needs').and.not.contain('is taking over');
    expect(standbyStates(view(), cluster.world.nowMs)[0]!.failover!.isReady).to.equal(false);
  });

  describe('a service that shares the volumes', () => {
    const warningsFor = (Labels: Record<string, string>): unknown[] => {
      const spec = { ...view().serviceByName('web')!.spec, Labels };
      return [...groupRule({ view: view(), spec } as never)];
    };

    it('forbids the takeover with the label "manual", and the status says so', async () => {
      expect(warningsFor({ 'enxame.failover': 'manual' }).join()).to.contain(
        'EnxameError: service db has enxame.failover=auto, but shares a standby with web',
      );
      update('web', () => ({ Labels: { 'enxame.failover': 'manual' } }));
      await cluster.runFor(60_000);
      expect(status()).to.contain('service web shares the volumes and has enxame.failover=manual');
      expect(await homeAfterLoss()).to.equal('n1');
    });

    it('may not join two standbys', async () => {
      const { spec } = view().serviceByName('db')!;
      const mounting = (...names: string[]): ServiceSpec['TaskTemplate'] => ({
        ContainerSpec: {
          Image: 'demo:1',
          Mounts: names.map((Source) => ({ Type: 'volume', Source, Target: `/${Source}` })),
        },
      });
      update('web', () => ({ Labels: spec.Labels!, TaskTemplate: mounting('uploads') }));
      await cluster.runFor(10_000);
      const reader = { Name: 'report', TaskTemplate: mounting('rows', 'uploads') };
      expect([...groupRule({ view: view(), spec: reader } as never)].join()).to.contain(
        'EnxameError: service report would join the standbys of db and web',
      );
    });

    it('is warned that "off" has no effect, whichever label comes last', () => {
      const off = { 'enxame.standby': 'off' };
      const warnings = (name: string, Labels: Record<string, string>): unknown[] => [
        ...sharedStandbyRule({
          view: view(),
          spec: { ...view().serviceByName(name)!.spec, Labels },
        } as never),
      ];
      const warning =
        'enxame.standby=off has no effect on service web, because it shares a standby with db. Its volumes are still copied, and it moves with them';
      expect([warnings('web', off), warnings('web', {}), warnings('db', off)]).to.deep.equal([
        [warning],
        [],
        [],
      ]);
      update('web', () => ({ Labels: off }));
      expect([warnings('db', labels), warnings('db', off)]).to.deep.equal([[warning], []]);
    });

    it('is warned that its own standby takes over by itself too', () => {
      expect(warningsFor({ 'enxame.standby': '1m' }).join()).to.contain('it fails over by itself too');
      expect(warningsFor({})).to.deep.equal([]);
    });
  });

  it('choosing the present home with "volume use" does not', async () => {
    cluster.world.commit(planNewHome(view(), 'rows', { id: 'n1' as NodeId, hostname: 'n1' }));
    expect(await homeAfterLoss()).to.equal('n2');
  });

  it('accepting a new volume with "volume use" does, before any round has noticed it', async () => {
    const copy = { createdAtMs: cluster.world.nowMs };
    cluster.world.commit(planNewHome(view(), 'rows', { id: 'n1' as NodeId, hostname: 'n1' }, copy));
    expect(await homeAfterLoss()).to.equal('n1');
  });

  it('a volume that was added while the home was silent stays there, until it is given up', async () => {
    cluster.silence('n1');
    const before = view().serviceByName('db')!;
    const spec = structuredClone(before.spec) as ServiceSpec;
    expect([...groupRule({ view: view(), spec: before.spec, before })]).to.deep.equal([]);
    spec.TaskTemplate.ContainerSpec!.Mounts!.push({ Type: 'volume', Source: 'extra', Target: '/extra' });
    expect([...groupRule({ view: view(), spec, before })].join()).to.contain(
      'volume extra is not in the standby',
    );
    update('db', () => spec);
    cluster.commit([]);
    expect(await homeAfterLoss()).to.equal('n2');
    expect(volumeHomes.rows(view()).get('extra')!.node!.hostname).to.equal('n1');
    expect(volumeDataOf(view(), 'extra').copies[0]).to.include({ role: 'current', isReachable: false });
    cluster.commit(planForgetting(view(), 'extra'));
    await cluster.runFor(10_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
  });

  it('a disk that has failed does, so the standby moves', async () => {
    cluster.disturb = (step) => {
      if (step === 'before fetch' && cluster.standby === 'n2' && !row().faults)
        throw diskError('read-only', 'EROFS: read-only file system');
    };
    await cluster.runFor(60_000);
    expect(cluster.standby).to.match(/n[34]/);
  });

  it('a node that starts no containers does, so it gets no handover and the standby moves', async () => {
    cluster.world.patchNode('n2' as NodeId, {
      status: { ...view().nodes.get('n2')!.status, startFault: true },
    });
    expect(() => planPromotion(view(), 'rows')).to.throw('it cannot start containers');
    await cluster.runFor(60_000);
    expect(cluster.standby).to.match(/n[34]/);
  });

  it('a volume counts as data while its first task is still starting', () => {
    const { world } = cluster;
    const Mounts = ['rows', 'index'].map((Source) => ({
      Type: 'volume' as const,
      Source,
      Target: `/${Source}`,
    }));
    const serviceId = world.createService({
      Name: 'indexer',
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts } },
    });
    const { id, status } = view().tasksOfService(serviceId)[0]!;
    expect(dataNodesOf(view(), 'index')).to.deep.equal([]);
    world.commit([{ op: 'patch', table: 'tasks', id, fields: { status: { ...status, state: 'starting' } } }]);
    world.settle();
    expect(dataNodesOf(view(), 'index')).to.have.length(1);
  });

  it('a volume that a user has filled and chosen counts as data', () => {
    const node = referenceTo(view().nodes.get('n1')!);
    cluster.commit(planNewHome(view(), 'filled', node));
    expect(dataNodesOf(view(), 'filled')).to.deep.equal([node]);
  });

  describe('a restore, an import or an undo', () => {
    const why = 'because the copy is from before the last restore, import, undo or move of volume uploads';
    const replace = () => {
      const node = { id: 'n1' as NodeId, hostname: 'n1' };
      cluster.world.commit(relocate(view(), { id: 'uploads', from: node, to: node }));
    };

    it('does, if the home is lost at once', async () => {
      replace();
      expect(await homeAfterLoss()).to.equal('n1');
      expect(status()).to.contain(`does not take over by itself, ${why}`);
      expect(warnings()).to.contain('brings back the earlier data');
    });

    it('is mentioned wherever a promotion is advised', async () => {
      replace();
      await homeAfterLoss();
      const warning = `That brings back earlier data, ${why}`;
      const [{ commands = [] } = {}] = standbyFindings(view(), cluster.world.nowMs);
      const { warning: inApi } = presentPromotable(volumeDataOf(view(), 'rows'))!;
      for (const text of [...cluster.places, commands[0], restoreOn('n3'), inApi])
        expect(text).to.contain(warning);
    });

    it('leads to the offer of the backup that was restored, although it is older than the copy', async () => {
      const lastBackup = { id: 'abc', atMs: 1, kind: 'files', sizeBytes: 1 } as const;
      const lastRestore = { atMs: cluster.world.nowMs, node: { id: 'n1', hostname: 'n1' }, backupId: 'abc' };
      cluster.world.commit([backupRecords.put({ id: 'rows', lastBackup, lastRestore } as never)]);
      await homeAfterLoss();
      expect(cluster.places[0]).to.match(
        /earlier data.*Or restore the backup .* again: enxame volume restore rows/,
      );
    });

    it('does while the rounds fail, and ends the lease', async () => {
      failAt('before fetch');
      replace();
      await cluster.runFor(20_000);
      expect(leases.rows(view()).size).to.equal(0);
      expect(status()).to.contain(`would not take over by itself, ${why}`);
      expect(await homeAfterLoss()).to.equal('n1');
      expect(status()).to.contain(`does not take over by itself, ${why}`);
    });

    it('does not after the next round, and is no problem until then', async () => {
      replace();
      expect(cluster.findings.join()).to.match(/^advice: .* until it is updated/);
      await cluster.runFor(30_000);
      expect(await homeAfterLoss()).to.equal('n2');
    });

    it('is not mistaken for a new service that pins the volume', async () => {
      const home = volumeHomes.rows(view()).get('rows')!;
      cluster.world.commit([volumeHomes.patch(home, { pinnedBy: [...home.pinnedBy, 'other'] })]);
      expect(await homeAfterLoss()).to.equal('n2');
    });

    it('is not mistaken for a handover', async () => {
      cluster.promote();
      await cluster.runFor(1);
      expect([cluster.home, replacedVolumesOf(view(), row().handedOver!)]).to.deep.equal(['n2', []]);
    });
  });

  describe('an image that cannot be pulled', () => {
    const release = (Image: string) =>
      update('db', ({ TaskTemplate }) => ({
        TaskTemplate: { ...TaskTemplate, ContainerSpec: { ...TaskTemplate.ContainerSpec, Image } },
      }));

    it('does only while a service uses it', async () => {
      let pulls = 0;
      cluster.disturb = (step) => {
        if (step !== 'before image' || pulls++ > 0) return;
        cluster.silence('n1');
        throw new Error('no registry has it');
      };
      release('demo:2');
      cluster.world.runFor(3_000);
      await cluster.runFor(1);
      cluster.kill('n1');
      await cluster.runFor(60_000);
      expect(status()).to.contain('because node n2 lacks image demo:2');
      expect(warnings()).to.equal('n2 lacks image demo:2: no registry has it');
      release('demo:1');
      expect(warnings()).to.equal('');
      await cluster.runFor(60_000);
      expect(cluster.home).to.equal('n2');
    });

    it('is named although it has ended the lease', async () => {
      failAt('before image');
      release('demo:2');
      await cluster.runFor(20_000);
      expect(await homeAfterLoss()).to.equal('n1');
      expect(status()).to.contain('because node n2 lacks image demo:2');
    });

    it('is not inferred from a node that does not answer', async () => {
      failAt('before image', 'before facts');
      release('demo:2');
      await cluster.runFor(20_000);
      expect(imageFaultsOf(row())).to.deep.equal([]);
      failAt('before image');
      await cluster.runFor(20_000);
      expect(status()).to.contain('image demo:2 is missing');
    });

    it('does if the stored error does not name it', async () => {
      cluster.world.commit([standbys.patch(row(), { imageError: 'node n2: no such image' })]);
      expect(await homeAfterLoss()).to.equal('n1');
      expect(status()).to.contain('lacks an image');
    });
  });

  it('a copy that would be too old by the takeover does, and ends the lease', async () => {
    failAt('before fetch');
    await cluster.runFor(row().copy!.atMs + 275_000 - cluster.world.nowMs);
    expect(leases.rows(view()).size).to.equal(0);
    cluster.kill('n1');
    expect(status()).to.contain('a takeover needs 45 seconds more, and enxame.failover.max-loss allows 5m');
  });

  it('a stretched interval does, and the status names it and a limit that would do', async () => {
    cluster.pauseMs = 3_000;
    const raise = 'docker service update --label-add enxame.failover.max-loss=11m db';
    for (const waitMs of [20_000, 265_000]) {
      await cluster.runFor(waitMs);
      expect(status())
        .to.contain(
          'updated only every 5m (each round pauses the services for 3000 ms), a takeover needs a minute more, and enxame.failover.max-loss allows 5m',
        )
        .and.contain(raise);
    }
    cluster.relabel({ ...labels, 'enxame.failover.max-loss': '11m' });
    await cluster.runFor(60_000);
    expect(status()).to.not.contain('would not take over');
  });

  it('the removal of its node does, and the node is neither listed nor called down', async () => {
    cluster.kill('n2');
    cluster.world.commit([{ op: 'delete', table: 'nodes', id: 'n2' as NodeId }]);
    expect(standbyStates(view(), cluster.world.nowMs)[0]).to.include({
      standby: undefined,
      reason: 'node n2 has left the cluster',
    });
    cluster.kill('n1');
    expect(status()).to.contain("node n1 is down, and the standby's node n2 has left the cluster");
  });

  it('nothing does, and no task advises a promotion during the takeover, until that is given up', () => {
    cluster.kill('n1');
    cluster.commit([]);
    plan();
    expect(promotions.rows(view()).get(row().id)).to.include({ state: 'running', isAutomatic: true });
    expect(cluster.places.join() + status())
      .to.contain('The standby on n2 is taking over')
      .and.not.contain('volume promote');
    cluster.setManagers(['n3']);
    plan();
    expect(cluster.places.join()).to.contain('enxame volume promote rows');
  });

  it('a home that is up without its data does, and its task advises the promotion first', () => {
    const task = [...view().tasks.all()].find(isWanted)!;
    const errorFor = (volume: string) =>
      taskErrorOf(view(), {
        ...task,
        status: { ...task.status, error: 'restore it', volumeFault: { volume } },
      });
    expect([errorFor('rows'), errorFor('other')]).to.deep.equal([
      'waiting for volume rows, whose data is missing on n1. Promote its standby on n2: enxame volume promote rows',
      'restore it',
    ]);
  });

  it('a volume without a copy does, and is not listed as ready to be promoted', async () => {
    const copy = { ...row().copy!, volumes: { rows: row().copy!.volumes['rows']! } };
    cluster.world.commit([standbys.patch(row(), { copy })]);
    expect(await homeAfterLoss()).to.equal('n1');
    const states = standbyStates(view(), cluster.world.nowMs).flatMap(splitByCopy);
    expect(
      states.map(({ volumes, condition, standby }) => [volumes, condition, standby!.copy]),
    ).to.deep.equal([
      [['rows'], 'needed', copy],
      [['uploads'], 'failing', undefined],
    ]);
  });

  const restoreOn = (node: string) =>
    checkRestore(view(), ['rows', 'uploads'], view().nodes.get(node)!).join();

  it('a restore on another node does, and its plan says so', () => {
    expect(restoreOn('n1')).to.equal('');
    expect(restoreOn('n3')).to.contain('If n1 is lost, use that instead: enxame volume promote rows');
  });

  it('its own loss does, and the advice names its node without offering a promotion', async () => {
    cluster.kill('n2');
    expect(await homeAfterLoss()).to.equal('n1');
    expect(status()).to.contain("the standby's node n2 cannot be reached").and.not.contain('volume promote');
    expect(cluster.places.join()).to.contain('Bring the node back (or n2, which has its standby)');
    expect(restoreOn('n3')).to.contain('bring n2 back, and run enxame volume promote rows');
  });

  describe('fewer managers during the takeover', () => {
    beforeEach(() => (cluster.kill('n1'), plan()));

    it('do not if the home is demoted and removed', async () => {
      cluster.setManagers(['n3', 'n4']);
      plan();
      cluster.world.commit([{ op: 'delete', table: 'nodes', id: 'n1' as NodeId }]);
      await cluster.runFor(25_000);
      expect(cluster.places).to.deep.equal(['n2', 'n2']);
    });

    it('do for good if one is left, as in a restored cluster', async () => {
      cluster.setManagers(['n3']);
      await cluster.runFor(10_000);
      cluster.setManagers(['n2', 'n3', 'n4']);
      await cluster.runFor(90_000);
      expect(cluster.home).to.equal('n1');
      expect(status()).to.contain('n1 has not confirmed its lease since');
    });
  });

  it('a reboot that only its own node has heard of does, for five minutes', async () => {
    update('db', () => ({ Labels: { ...labels, 'enxame.failover.max-loss': '1h' } }));
    cluster.machines.get('n2')!.witness.expectReboot(row().id, cluster.world.nowMs);
    expect(await homeAfterLoss()).to.equal('n1');
    expect(warnings()).to.contain('If you wait for it');
    await cluster.runFor(300_000);
    expect(cluster.home).to.equal('n2');
  });

  it('a reboot that is over does not, even before the next round', async () => {
    cluster.machines.get('n2')!.witness.expectReboot(row().id, cluster.world.nowMs);
    cluster.commit([]);
    expect(await homeAfterLoss()).to.equal('n2');
  });

  it('a refused handover in a shutdown does not keep the copy from being updated', async () => {
    failAt('before image');
    const { status: up } = view().nodes.get('n1')!;
    cluster.world.patchNode('n1' as NodeId, { status: { ...up, stopping: 'poweroff' } });
    const sinceMs = cluster.world.nowMs;
    await cluster.runFor(20_000);
    expect([cluster.home, row().copy!.atMs >= sinceMs]).to.deep.equal(['n1', true]);
  });

  describe('reservations', () => {
    const reserving = (share: number) => ({
      Resources: {
        Reservations: { NanoCPUs: share * view().nodes.get('n2')!.description.resources.nanoCpus },
      },
    });
    const addTenant = (share: number): void =>
      void cluster.world.createService({
        Name: 'tenant',
        Mode: { Replicated: { Replicas: 1 } },
        TaskTemplate: {
          ContainerSpec: { Image: 'demo:1' },
          Placement: { Constraints: ['node.hostname==n2'] },
          ...reserving(share),
        },
      });

    beforeEach(async () => {
      for (const name of ['db', 'web'])
        update(name, ({ TaskTemplate }) => ({ TaskTemplate: { ...TaskTemplate, ...reserving(0.25) } }));
      await cluster.runFor(60_000);
    });

    it('of a task that needs a node during the takeover do not', async () => {
      cluster.kill('n1');
      addTenant(1);
      await cluster.runFor(90_000);
      expect(cluster.places.toSorted().join()).to.match(/^n2,n2,no suitable node/);
    });

    it('are kept free for a reboot too', () => {
      const { status: up } = view().nodes.get('n1')!;
      cluster.world.patchNode('n1' as NodeId, { status: { ...up, stopping: 'reboot' } });
      addTenant(1);
      cluster.world.runFor(2_000);
      expect(cluster.places.join()).to.contain('no suitable node');
    });

    it('are kept free for a drain too', () => {
      const { spec } = view().nodes.get('n1')!;
      cluster.world.patchNode('n1' as NodeId, { spec: { ...spec, Availability: 'drain' } });
      addTenant(1);
      cluster.world.runFor(2_000);
      expect(cluster.places.join()).to.contain('no suitable node');
    });

    it('are not kept free for a takeover that does not begin', () => {
      cluster.kill('n1');
      addTenant(1);
      cluster.world.runFor(7_000);
      expect(cluster.places).to.include('n2');
    });

    it('that leave room for only one service do not, if the lease stops both anyway', async () => {
      addTenant(0.75);
      cluster.world.runFor(1_000);
      expect(await homeAfterLoss()).to.equal('n2');
    });
  });

  it("the host port of the service's own task does not", () => {
    const Ports = [{ Protocol: 'tcp', TargetPort: 1, PublishedPort: 5432, PublishMode: 'host' } as const];
    update('db', () => ({ EndpointSpec: { Ports } }));
    cluster.world.runFor(30_000);
    expect(cluster.places).to.deep.equal(['n1', 'n1']);
    expect(whyUnsuitable(view(), [view().serviceByName('db')!], view().nodes.get('n1')!)).to.equal(undefined);
  });
});
