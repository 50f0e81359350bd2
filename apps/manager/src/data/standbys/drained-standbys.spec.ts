import { expect } from 'chai';
import { damagedCopy, isWanted, type NodeId } from '#libs/model';
import { leases, patchFaults, promotions, referenceTo, standbys, volumeHomes } from '#libs/orchestrator';
import { applyChanges } from '#libs/store';
import { presentTask } from '../../objects/tasks/task.presenter.js';
import { checkNodes } from '../volumes/move-rules.js';
import { failure } from '../volumes/node-volumes.js';
import { isNeeded } from './failover-rules.js';
import { dueHandovers } from './handover-items.js';
import { planStandbys } from './plan-standbys.js';
import { planPromotion } from './promotion-rules.js';
import { standbyFindings } from './standby-findings.js';
import { standbyRule } from './standby-rule.js';
import { presentPromotion } from './standbys.controller.js';
import { diskError, unreachable } from './testing/faults.js';
import { StandbyWorld } from './testing/standby-world.js';
import { standbyStates } from './standby-states.js';

describe('drains and the standby on n2 of a database on n1', () => {
  let cluster: StandbyWorld;
  const view = () => cluster.world.view;
  const rows = () => [...standbys.rows(view()).all()];
  const rowOn = (id: string) => rows().find(({ node }) => node?.id === id);
  const holders = () => [...cluster.machines].flatMap(([name, { copies }]) => (copies.size > 0 ? name : []));
  const status = () => JSON.stringify(standbyFindings(view(), cluster.world.nowMs));
  const consent = { acceptsLoss: true, isOldNodeOff: true };
  const automatic = { 'enxame.standby': '10s', 'enxame.failover': 'auto' };

  async function start(labels?: Record<string, string>, prepare?: () => void): Promise<void> {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.setManagers(['n1', 'n2', 'n3']);
    cluster.deploy(labels);
    prepare?.();
    cluster.world.runFor(5_000);
    cluster.commit([]);
    await cluster.runFor(30_000);
    expect([cluster.home, cluster.standby, cluster.findings]).to.deep.equal(['n1', 'n2', []]);
  }

  /** The node is chosen, but stops answering before its first round. */
  function stallCopyTo(node: NodeId): void {
    cluster.disturb = () => rowOn(node) && !cluster.world.agents.isDead(node) && cluster.silence(node);
  }

  it('waits for the lease if the home is lost during the takeover from a failed disk', async () => {
    await start(automatic);
    const fault = {
      atMs: cluster.world.nowMs,
      error: '',
      volume: 'rows',
      hostname: 'n1',
      how: 'disk-failed',
    } as const;
    cluster.commit([patchFaults(rowOn('n2')!, { loss: fault })]);
    cluster.disturb = (step) =>
      step === 'before age' && !cluster.world.agents.isDead('n1' as NodeId) && cluster.kill('n1');
    await cluster.runFor(120_000);
    const [{ isAutomatic, loss } = {}] = promotions.rows(view()).all();
    expect([cluster.home, isAutomatic]).to.deep.equal(['n2', true]);
    expect(loss!.untilMs - fault.atMs).to.be.above(30_000);
  });

  it("takes over although a round has met the home's dying disk", async () => {
    await start(automatic);
    cluster.disturb = (step) => {
      if (step === 'before offer')
        throw failure({ id: 'n1' as NodeId, hostname: 'n1' }, diskError('failed', 'EIO: i/o error, stat'));
    };
    await cluster.runFor(15_000);
    cluster.disturb = () => undefined;
    cluster.kill('n1');
    await cluster.runFor(120_000);
    expect(cluster.home).to.equal('n2');
  });

  for (const availability of ['drain', 'pause'] as const)
    it(`moves the standby and the lease's witness after a ${availability}, and not back`, async () => {
      await start(automatic);
      cluster.setAvailability('n2', availability);
      await cluster.runFor(40_000);
      expect([holders(), cluster.findings, cluster.places]).to.deep.equal([['n3'], [], ['n1', 'n1']]);
      expect(Array.from(leases.rows(view()).all(), ({ standbyId }) => standbyId)).to.deep.equal([
        rowOn('n3')!.id,
      ]);
      cluster.setAvailability('n2', 'active');
      await cluster.runFor(40_000);
      expect(holders()).to.deep.equal(['n3']);
      cluster.kill('n1');
      await cluster.runFor(90_000);
      expect(cluster.places).to.deep.equal(['n3', 'n3']);
    });

  it('keeps the old standby for as long as a lease names it as the witness', async () => {
    await start(automatic);
    cluster.setAvailability('n2', 'pause');
    for (let second = 0; second < 40; second++) {
      await cluster.runFor(1_000);
      for (const { standbyId } of leases.rows(view()).all())
        expect(rows().find(({ id }) => id === standbyId)).to.exist.and.not.include({ isDiscarded: true });
    }
    expect(holders()).to.deep.equal(['n3']);
  });

  it('updates the old copy until the new one is whole, and keeps it if the drain ends first', async () => {
    await start();
    const { id } = rowOn('n2')!;
    stallCopyTo('n3' as NodeId);
    cluster.setAvailability('n2', 'drain');
    await cluster.runFor(200_000);
    expect(cluster.world.nowMs - rowOn('n2')!.copy!.atMs).to.be.below(70_000);
    expect(cluster.findings).to.deep.equal([
      'wrong: The standby of volumes rows, uploads is leaving n2, where the services cannot run: it takes no tasks.',
    ]);
    expect(status()).to.contain('A new copy on n3 has failed: node n3 does not answer');
    cluster.setAvailability('n2', 'active');
    await cluster.runFor(10_000);
    expect([rows().flatMap((row) => (row.isDiscarded ? [] : row.id)), cluster.findings]).to.deep.equal([
      [id],
      [],
    ]);
  });

  it('has a problem for as long as first copies run out of space', async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.deploy();
    cluster.world.runFor(5_000);
    cluster.commit([]);
    const seen: string[] = [];
    cluster.disturb = (step) => {
      if (step !== 'before fetch') return;
      seen.push(cluster.findings.join());
      throw diskError('full', 'No space left on device');
    };
    await cluster.runFor(90_000);
    expect(seen).to.have.length.within(3, 9);
    for (const findings of seen.slice(1)) expect(findings).to.match(/^wrong: .*No space left/);
    cluster.disturb = () => undefined;
    await cluster.runFor(60_000);
    expect(cluster.findings).to.deep.equal([]);
  });

  it('does not offer a copy that its node has refused as damaged', async () => {
    await start(automatic);
    cluster.disturb = (step) => {
      if (step === 'before promote') throw damagedCopy();
    };
    cluster.kill('n1');
    await cluster.runFor(90_000);
    expect(status()).to.contain(`is not ready: node n1 is down, and ${damagedCopy().message}`);
    expect(status() + cluster.places.join()).to.not.match(/volume promote|taking over/);
  });

  it('does not wait out the grace period of a task on a home that was removed', async () => {
    await start(undefined, () => {
      const { id, spec } = view().serviceByName('db')!;
      const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec!, StopGracePeriod: 600e9 };
      cluster.world.updateService(id, { ...spec, TaskTemplate: { ContainerSpec } });
    });
    cluster.kill('n1');
    await cluster.runFor(5_000);
    cluster.commit([{ op: 'delete', table: 'nodes', id: 'n1' as NodeId }]);
    cluster.promote(consent);
    await cluster.runFor(10_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
  });

  it('gives up the lease while no node has its host port free, and moves to the first that has', async () => {
    await start(automatic, () => {
      const { id, spec } = view().serviceByName('db')!;
      const Ports = [{ TargetPort: 5432, PublishedPort: 5432, PublishMode: 'host' as const }];
      cluster.world.updateService(id, { ...spec, EndpointSpec: { Ports } });
    });
    cluster.nodesWithoutPorts.add('n2').add('n3');
    await cluster.runFor(60_000);
    expect([holders(), leases.rows(view()).size]).to.deep.equal([['n2'], 0]);
    expect(cluster.findings.join()).to.match(/^wrong: .*could not start on n2: the port is in use/);
    cluster.nodesWithoutPorts.delete('n3');
    await cluster.runFor(60_000);
    expect([holders(), leases.rows(view()).size, cluster.findings]).to.deep.equal([['n3'], 1, []]);
  });

  it('leaves it, as a problem, until another node is free', async () => {
    await start();
    cluster.setAvailability('n3', 'pause');
    cluster.setAvailability('n2', 'drain');
    await cluster.runFor(100_000);
    expect([rows().length, cluster.findings.length]).to.deep.equal([1, 1]);
    expect(cluster.findings[0]).to.match(/^wrong: .* is on n2, where the services cannot run/);
    expect(status()).to.contain('--availability active n2');
    cluster.setAvailability('n3', 'active');
    await cluster.runFor(30_000);
    expect([holders(), cluster.findings]).to.deep.equal([['n3'], []]);
  });

  it('keeps the copy on a drained home only until a free node has one', async () => {
    await start();
    const places = new Set<string | undefined>();
    cluster.disturb = () => places.add(cluster.standby);
    cluster.setAvailability('n1', 'drain');
    await cluster.runFor(60_000);
    expect([...places].filter(Boolean)).to.deep.equal(['n2', 'n1', 'n3']);
    expect([cluster.places, holders(), cluster.findings]).to.deep.equal([['n2', 'n2'], ['n3'], []]);
  });

  it('starts the services on a drained standby if the home is lost, and then moves them on', async () => {
    await start();
    cluster.setAvailability('n2', 'drain');
    cluster.kill('n1');
    await cluster.runFor(30_000);
    expect(planPromotion(view(), 'rows').warnings).to.deep.equal([]);
    const places = new Set<string>();
    cluster.disturb = () => cluster.places.forEach((place) => places.add(place));
    cluster.promote(consent);
    await cluster.runFor(60_000);
    expect([places.has('n2'), cluster.home, cluster.busyNodes]).to.deep.equal([true, 'n3', ['n3']]);
  });

  it('says what a promotion does if the home is lost during a pause', async () => {
    await start();
    cluster.setAvailability('n2', 'pause');
    cluster.kill('n1');
    await cluster.runFor(30_000);
    expect(cluster.findings.join()).to.contain('is down, but the services cannot run on n2: it takes no');
    expect(planPromotion(view(), 'rows')).to.deep.include({
      services: [],
      warnings: [
        'the services cannot run on n2: it takes no tasks. They will wait. To start them at once, run "docker node update --availability active n2"',
      ],
    });
    cluster.promote(consent);
    await cluster.runFor(60_000);
    const needsUser = presentPromotion(view(), 'rows').waitingTasks.map((task) => task.needsUser);
    expect([cluster.home, cluster.busyNodes, needsUser]).to.deep.equal(['n2', [], [true, true]]);
  });

  describe('when the home is drained before a copy is ready', () => {
    const line = () =>
      (presentTask(view(), [...view().tasks.all()].find(isWanted)!)['Status'] as { Err?: string }).Err;
    const drain = (...nodes: string[]) => nodes.forEach((node) => cluster.setAvailability(node, 'drain'));
    const setStatus = (id: string, fields: object) =>
      cluster.world.patchNode(id as NodeId, { status: { ...view().nodes.get(id)!.status, ...fields } });
    const plan = () => planStandbys({ view: view(), nowMs: cluster.world.nowMs, newId: cluster.world.newId });

    /** Lets no round succeed for a minute. */
    async function stall(): Promise<void> {
      cluster.disturb = (step) => {
        if (step === 'before fetch') throw new Error('the link is slow');
      };
      cluster.world.runFor(5_000);
      await cluster.runFor(60_000);
      cluster.disturb = () => undefined;
    }

    const cases: Record<string, [begin: () => unknown, target: string]> = {
      "the standby's node was drained first": [() => drain('n2', 'n1'), 'n3'],
      "the standby's node is drained next": [() => drain('n1', 'n2'), 'n3'],
      "the standby's node is lost": [() => (drain('n1'), cluster.kill('n2')), 'n3'],
      "the standby's node reboots": [() => (drain('n1'), setStatus('n2', { stopping: 'reboot' })), 'n3'],
      "the standby's node is full": [
        async () => {
          cluster.machines.get('n2')!.freeBytes = 0;
          drain('n1');
          cluster.disturb = () => rowOn('n3') && cluster.loseLeader();
          await cluster.runFor(1);
        },
        'n3',
      ],
      'the label is new': [
        async () => {
          cluster.deploy({ 'enxame.standby': 'off' });
          await cluster.runFor(30_000);
          cluster.deploy();
          drain('n1');
        },
        'n2',
      ],
    };
    for (const [title, [begin, target]] of Object.entries(cases))
      it(`the tasks run on, and say why, if ${title}`, async () => {
        await start();
        await begin();
        await stall();
        expect([cluster.places, line()]).to.deep.equal([
          ['n1', 'n1'],
          `the node is drained, and the task moves when the standby on ${target} has caught up (the last attempt failed: the link is slow)`,
        ]);
        await cluster.runFor(60_000);
        expect([cluster.places, line()]).to.deep.equal([[target, target], undefined]);
      });

    it('the tasks run on while no node is free, and stop when the label is off', async () => {
      await start();
      drain('n3', 'n2', 'n1');
      await cluster.runFor(60_000);
      expect(cluster.places).to.deep.equal(['n1', 'n1']);
      expect(line()).to.contain(
        'a standby on another node has caught up (the last attempt failed: n2: it takes',
      );
      cluster.deploy({ 'enxame.standby': 'off' });
      await cluster.runFor(30_000);
      expect(cluster.busyNodes).to.deep.equal([]);
    });

    it('the tasks wait for their data if the label was its only pin', async () => {
      await start();
      drain('n2', 'n1');
      await stall();
      const before = view().serviceByName('db')!;
      const spec = { ...before.spec, Labels: { 'enxame.standby': 'off' } };
      expect([...standbyRule({ view: view(), spec, before })].join()).to.contain(
        'service db stops, because n1 has its data and is drained',
      );
      cluster.relabel(spec.Labels);
      await cluster.runFor(60_000);
      expect([cluster.busyNodes, cluster.home, rows()]).to.deep.equal([[], 'n1', []]);
      cluster.setAvailability('n1', 'active');
      await cluster.runFor(30_000);
      expect([cluster.places, cluster.home]).to.deep.equal([['n1', 'n1'], '']);
    });

    it('a new leader keeps the tasks and the unfinished copy while the nodes reconnect', async () => {
      await start();
      drain('n2', 'n1');
      await stall();
      for (const node of ['n1', 'n3']) setStatus(node, { state: 'disconnected' });
      cluster.world.settle();
      setStatus('n1', { state: 'ready' });
      expect([cluster.places, plan().changes]).to.deep.equal([['n1', 'n1'], []]);
    });

    it('a task that crashes starts again on the home', async () => {
      await start();
      drain('n2', 'n1');
      await stall();
      const crashed = [...view().tasks.all()].find(isWanted)!;
      cluster.world.failTask(crashed);
      await stall();
      expect([isWanted(view().tasks.get(crashed.id)!), cluster.places]).to.deep.equal([false, ['n1', 'n1']]);
      await cluster.runFor(120_000);
      expect(cluster.places).to.deep.equal(['n3', 'n3']);
    });

    it('an update replaces a task that has a host port', async () => {
      await start();
      const update = async (Image: string): Promise<string | undefined> => {
        const { id, spec } = view().serviceByName('db')!;
        const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, Image };
        const Ports = [{ TargetPort: 5432, PublishedPort: 5432, PublishMode: 'host' as const }];
        cluster.world.updateService(id, {
          ...spec,
          TaskTemplate: { ContainerSpec },
          EndpointSpec: { Ports },
        });
        await stall();
        const task = view()
          .tasksOfService(id)
          .find(({ status }) => status.state === 'running');
        return view().revisions.get(task!.revisionId)!.taskTemplate.ContainerSpec!.Image;
      };
      await update('demo:2');
      drain('n3', 'n2', 'n1');
      expect(await update('demo:3')).to.equal('demo:3');
    });

    it('a reboot of the home stops the tasks, which then say what they wait for', async () => {
      await start();
      drain('n2', 'n1');
      setStatus('n1', { stopping: 'reboot' });
      await stall();
      expect(cluster.busyNodes).to.deep.equal([]);
      expect(line()).to.contain('waiting for n1, which has volume rows (the node is rebooting)');
    });

    it('a copy that is far behind gets a round before the handover', async () => {
      await start({ 'enxame.standby': '1h' });
      await cluster.runFor(600_000);
      drain('n1');
      const { changes, jobs } = plan();
      expect([changes, jobs.map(({ kind, dueAtMs }) => [kind, dueAtMs])]).to.deep.equal([[], [['round', 0]]]);
      await cluster.runFor(30_000);
      expect(cluster.places).to.deep.equal(['n2', 'n2']);
    });
  });

  it('keeps a service without labels running until the standby has caught up', async () => {
    await start(undefined, () => {
      const { id, spec } = view().serviceByName('web')!;
      cluster.world.removeService(id);
      cluster.world.commit([volumeHomes.delete('uploads')]);
      for (const [Name, sources] of [
        ['both', ['rows', 'uploads']],
        ['files', ['uploads']],
      ] as const) {
        cluster.world.runFor(5_000);
        const Mounts = sources.map((Source) => ({ Type: 'volume' as const, Source, Target: `/${Source}` }));
        const TaskTemplate = { ContainerSpec: { Image: 'demo:1', Mounts } };
        cluster.world.createService({ ...spec, Name, Labels: {}, TaskTemplate });
      }
    });
    cluster.setAvailability('n1', 'drain');
    cluster.world.runFor(10_000);
    expect(cluster.places).to.deep.equal(['n1', 'n1', 'n1']);
    await cluster.runFor(30_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2', 'n2']);
  });

  it('gets another node if its rounds keep failing to connect, and stays if all do', async () => {
    for (const blocked of [['n2'], ['n2', 'n3']]) {
      await start(automatic);
      cluster.disturb = (step, node) => {
        if (step === 'before fetch' && blocked.includes(node!)) throw unreachable();
      };
      await cluster.runFor(25_000);
      expect(rows()).to.have.length(1);
      await cluster.runFor(60_000);
      cluster.disturb = () => undefined;
      expect(cluster.standby).to.equal(blocked.length === 1 ? 'n3' : 'n2');
      await cluster.runFor(40_000);
      expect([rows().length, cluster.findings]).to.deep.equal([1, []]);
    }
  });

  it('takes the volumes back by itself if the new home is lost as a promotion ends', async () => {
    await start(automatic);
    cluster.disturb = (step) =>
      step === 'before take-over' && !cluster.world.agents.isDead('n2' as NodeId) && cluster.kill('n2');
    cluster.promote(consent);
    await cluster.runFor(90_000);
    expect(cluster.home).to.equal('n1');
    expect(
      [...promotions.rows(view()).all()].some(({ isAutomatic, state }) => isAutomatic && state === 'done'),
    ).to.equal(true);
  });

  for (const [title, blocked, home] of [
    ['hands over to another node in a shutdown if the standby cannot connect', ['n2'], 'n3'],
    ['still fails over after a shutdown in which no node could connect', ['n2', 'n3'], 'n2'],
  ] as [string, string[], string][])
    it(title, async () => {
      await start(automatic);
      cluster.disturb = (step, node) => {
        if (step === 'before fetch' && blocked.includes(node!)) throw unreachable();
      };
      cluster.world.patchNode('n1' as NodeId, {
        status: { ...view().nodes.get('n1')!.status, stopping: 'poweroff' },
      });
      await cluster.runFor(25_000);
      cluster.kill('n1');
      await cluster.runFor(70_000);
      const hasLost = [...promotions.rows(view()).all()].some(({ loss }) => loss !== undefined);
      expect([cluster.home, hasLost]).to.deep.equal([home, home === 'n2']);
    });

  it('keeps the lease, and so the handover, of a machine that shuts down while its copy gets too old', async () => {
    await start(automatic);
    const [lease] = leases.rows(view()).all();
    const isNeededLater = () => isNeeded(view(), lease!, cluster.world.nowMs + 600_000);
    expect(isNeededLater()).to.equal(false);
    cluster.world.patchNode('n1' as NodeId, {
      status: { ...view().nodes.get('n1')!.status, stopping: 'poweroff' },
    });
    expect(isNeededLater()).to.equal(true);
  });

  it('takes over without a loss from a home that is switched off while it has no lease', async () => {
    await start(automatic);
    cluster.disturb = (step) => {
      if (step === 'before fetch') throw new Error('too slow');
    };
    await cluster.runFor(320_000);
    expect(leases.rows(view()).size).to.equal(0);
    const items: unknown[] = [];
    cluster.disturb = () =>
      void items.push(...[...dueHandovers.ids(view())].map((id) => dueHandovers.build(view(), id)));
    cluster.world.patchNode('n1' as NodeId, {
      status: { ...view().nodes.get('n1')!.status, stopping: 'poweroff' },
    });
    await cluster.runFor(60_000);
    expect(cluster.home).to.equal('n2');
    expect(JSON.stringify(items)).to.contain('"isOnlyWay":true');
  });

  it('keeps a home that is switched off waiting while its node reconnects to a new leader', async () => {
    await start(automatic);
    const isAwaited = (id: string, status: object): boolean => {
      cluster.world.patchNode(id as NodeId, { status: { ...view().nodes.get(id)!.status, ...status } });
      return [...dueHandovers.ids(view())].some((each) => dueHandovers.build(view(), each));
    };
    expect(isAwaited('n1', { stopping: 'poweroff' })).to.equal(true);
    expect(isAwaited('n2', { state: 'unknown' })).to.equal(true);
    expect(isAwaited('n2', { state: 'down' })).to.equal(false);
  });

  it('goes before a move while its home shuts down', async () => {
    await start(automatic);
    const [from, to] = ['n1', 'n2'].map((id) => referenceTo(view().nodes.get(id)!));
    const id = [...leases.rows(view()).all()][0]!.volumes[0]!;
    let refusal: unknown;
    cluster.disturb = () => {
      try {
        checkNodes(view(), { id, moveId: 'move', from: from!, to: to!, replace: false });
      } catch (error) {
        refusal = error;
      }
    };
    await cluster.runFor(70_000);
    expect(refusal).to.equal(undefined);
    cluster.world.patchNode('n1' as NodeId, {
      status: { ...view().nodes.get('n1')!.status, stopping: 'poweroff' },
    });
    await cluster.runFor(20_000);
    expect(String(refusal)).to.contain('must first take over');
  });

  it('keeps its lease in a shutdown if only the last changes do not fit', async () => {
    await start(automatic);
    const [lease] = leases.rows(view()).all();
    const { nowMs } = cluster.world;
    const disk = { atMs: nowMs, error: 'not enough space', problem: 'full' } as const;
    cluster.world.commit([patchFaults(standbys.rows(view()).get(lease!.standbyId)!, { disk })]);
    expect(isNeeded(view(), lease!, nowMs)).to.equal(false);
    cluster.world.patchNode('n1' as NodeId, {
      status: { ...view().nodes.get('n1')!.status, stopping: 'poweroff' },
    });
    expect(isNeeded(view(), lease!, nowMs)).to.equal(true);
    let [awaited, withoutQuorum]: unknown[] = [];
    cluster.disturb = () => {
      const first = rowOn('n3');
      if (!first || first.copy) return;
      awaited ??= dueHandovers.build(view(), first.id);
      const { id, manager } = view()
        .managers()
        .find((each) => each.id !== 'n1')!;
      const fields = { manager: { ...manager!, reachability: 'unreachable' as const } };
      const entry = { index: view().index + 1, atMs: nowMs };
      const { state } = applyChanges(view(), [{ op: 'patch', table: 'nodes', id, fields }], entry);
      withoutQuorum ??= dueHandovers.build(state, first.id);
    };
    await cluster.runFor(50_000);
    expect(cluster.home).to.equal('n3');
    expect(awaited).to.include({ nodeId: 'n1', isOnlyWay: true });
    expect(awaited).to.have.property('patienceMs').within(180_000, 240_000);
    expect(withoutQuorum).to.include({ isOnlyWay: true }).and.not.have.property('patienceMs');
  });

  it('names the way without a loss if the home has joined again', async () => {
    await start();
    cluster.kill('n1');
    await cluster.runFor(30_000);
    expect(status()).not.to.contain('joined again');
    cluster.world.patchNode('n3' as NodeId, { description: view().nodes.get('n1')!.description });
    expect(status()).to.match(/docker node rm n1 .*n1 has joined again.*enxame volume promote/s);
  });

  it('is not offered as fit when it is needed on a node that cannot run the services', async () => {
    await start();
    const stateOf = () => standbyStates(view(), cluster.world.nowMs)[0]!;
    cluster.kill('n1');
    cluster.setAvailability(stateOf().standby!.node!.hostname, 'pause');
    await cluster.runFor(30_000);
    expect(stateOf()).to.include({ condition: 'needed', isStranded: true });
    cluster.setAvailability(stateOf().standby!.node!.hostname, 'drain');
    expect(stateOf().isStranded, 'they start on a drained node').to.equal(undefined);
  });
});
