import { expect } from 'chai';
import { isWanted, type Change, type NodeId, type ServiceId } from '#libs/model';
import { handoverNoteOf, homeOf, promotions, standbys } from '#libs/orchestrator';
import { World } from '../../cluster/leader/testing/world.js';
import { Transaction } from '../../releases/deployments/transaction.js';
import { relocate } from '../transfers/commit.js';
import { planNewHome } from '../volumes/home-changes.js';
import { planStandbys } from './plan-standbys.js';
import { planPromotion, planRequest } from './promotion-rules.js';
import { standbyFindings } from './standby-findings.js';
import { whyCrowded, whyUnsuitable } from './standby-nodes.js';
import { planTakeover } from './testing/commits.js';
import { groupsIn } from './volume-groups.js';

describe('a database whose volumes are connected to those of services without a label', () => {
  let world: World;
  const node = (name: string) => ({ id: name as NodeId, hostname: name });
  const volumes = ['v', 'w', 'x', 'z'];
  const standby = { 'enxame.standby': '1m' };
  const mounts = { db: ['v', 'w'], s1: ['w', 'x'], s2: ['x', 'z'] };
  /** The node of each service's task, or the first sentence of why it waits. */
  const places = (): (string | undefined)[] =>
    Object.keys(mounts)
      .flatMap((name) => world.view.tasksOfService(name as ServiceId).filter(isWanted))
      .map(({ nodeId, status }) => status.error?.split(/\. | \(/)[0] ?? nodeId);

  function apply(Name: keyof typeof mounts, Labels: Record<string, string> = {}): void {
    const Mounts = mounts[Name].map((Source) => ({ Type: 'volume' as const, Source, Target: `/${Source}` }));
    const spec = { Name, Labels, TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts } } };
    if (world.view.serviceByName(Name)) world.updateService(Name as ServiceId, spec);
    else world.createService(spec);
  }

  function commit(changes: Change[] = []): void {
    world.commit(changes);
    world.settle();
    world.runFor(30_000);
  }

  function start(labels: Record<string, string> = standby): void {
    apply('db', labels);
    for (const name of ['s1', 's2'] as const) {
      commit();
      apply(name);
    }
    commit();
  }

  function addStandby(): void {
    const copied = Object.fromEntries(volumes.map((name) => [name, 1]));
    const copy = { atMs: world.nowMs, volumes: copied, pauseMs: 1, durationMs: 1, sentBytes: 1 };
    commit([standbys.put({ id: 'copy', volumes, epoch: 1, node: node('n3'), copy })]);
  }

  const move = (names: string[], from: string, to: string): void =>
    commit(names.flatMap((id) => relocate(world.view, { id, from: node(from), to: node(to) })));

  function kill(name: string): void {
    world.killNode(name as NodeId);
    world.declareDown(name as NodeId);
    commit();
  }

  function failOver(): void {
    commit(planRequest(world.view, 'v', { acceptsLoss: true, isOldNodeOff: true }));
    const { from, to } = promotions.rows(world.view).get('copy')!;
    const rest = { ages: { timeOf: () => 0 }, remainingMs: () => 0, nowMs: world.nowMs };
    commit(planTakeover(world.view, { standbyId: 'copy', nextStandbyId: 'next', from, to, ...rest }));
  }

  beforeEach(() => {
    world = new World({ prepareMs: () => 100, startMs: () => 100, stopMs: () => 100, lifeMs: () => 100 });
    for (const name of ['n1', 'n2', 'n3']) world.addNode(name);
  });

  it("keeps one part's copy from the other, if they were joined only until the first common round", () => {
    start();
    apply('s2', standby);
    commit();
    const copyOf = (...names: string[]) => ({
      atMs: world.nowMs,
      volumes: Object.fromEntries(names.map((name) => [name, 1])),
      pauseMs: 1,
      durationMs: 1,
      sentBytes: 1,
    });
    const common = { epoch: 1, node: node('n3') };
    commit([
      standbys.put({ id: 'copy', ...common, volumes: ['v', 'w'], copy: copyOf('v', 'w') }),
      standbys.put({ id: 'other', ...common, volumes, copy: copyOf('x', 'z') }),
    ]);
    const plan = (): void =>
      commit(planStandbys({ view: world.view, nowMs: world.nowMs, newId: world.newId }).changes);
    kill(homeOf(world.view, 'v')!.node!.id);
    world.removeService('s1' as ServiceId);
    plan();
    failOver();
    plan();
    plan();
    expect(standbys.rows(world.view).get('other'))
      .to.deep.include({ volumes: ['x', 'z'] })
      .and.not.have.property('isDiscarded');
  });

  it('gets one node for services that are created at once', () => {
    apply('db', standby);
    apply('s1');
    apply('s2');
    commit();
    expect(places()).to.deep.equal(['n1', 'n1', 'n1']);
  });

  it('pins them all only while it asks for a standby', () => {
    const pinned = () => volumes.filter((name) => homeOf(world.view, name)?.hasData).join('');
    start({ 'enxame.volumes': 'pinned' });
    expect(pinned()).to.equal('vw');
    apply('db', standby);
    addStandby();
    expect([pinned(), places()]).to.deep.equal(['vwxz', ['n1', 'n1', 'n1']]);
    apply('db', { 'enxame.volumes': 'pinned' });
    commit([standbys.delete('copy')]);
    expect(pinned()).to.equal('vw');
  });

  it('keeps all tasks on a drained node until the handover', () => {
    start();
    addStandby();
    world.patchNode('n1' as NodeId, { spec: { Role: 'worker', Availability: 'drain' } });
    commit();
    expect(places()).to.deep.equal(['n1', 'n1', 'n1']);
  });

  it('is not handed to a node whose room another group has taken', () => {
    const NanoCPUs = 0.4 * world.view.nodes.get('n3')!.description.resources.nanoCpus;
    const create = (Name: string, place: string, Labels = {}): void => {
      const ContainerSpec = {
        Image: 'demo:1',
        Mounts: [{ Type: 'volume' as const, Source: Name, Target: '/data' }],
      };
      world.createService({
        Mode: { Replicated: { Replicas: 1 } },
        Name,
        Labels,
        TaskTemplate: {
          ContainerSpec,
          Resources: { Reservations: { NanoCPUs } },
          Placement: { Constraints: [`node.hostname${place}`] },
        },
      });
      commit();
    };
    create('tenant', '==n3');
    for (const id of ['a', 'b']) {
      create(id, id === 'a' ? '!=n2' : '!=n1', standby);
      const copy = { atMs: world.nowMs, volumes: { [id]: 1 }, pauseMs: 1, durationMs: 1, sentBytes: 1 };
      commit([standbys.put({ id, volumes: [id], epoch: 1, node: node('n3'), copy })]);
      commit(planRequest(world.view, id, {}));
    }
    const both = ['a', 'b'].map((name) => world.view.serviceByName(name)!);
    expect(whyUnsuitable(world.view, both, world.view.nodes.get('n3')!)).to.contain('together');
    const crowded = (view = world.view) =>
      groupsIn(view).flatMap((group) =>
        whyCrowded(view, group, view.nodes.get('n3')!) ? group.volumes : [],
      );
    expect(crowded(), 'with different homes').to.deep.equal([]);
    const moved = new Transaction({ view: world.view, nowMs: world.nowMs } as never);
    moved.add(planNewHome(world.view, 'b', node('n1')));
    expect(crowded(moved.view), 'with one home').to.deep.equal(['b']);
    const plan = () => planStandbys({ view: world.view, nowMs: world.nowMs, newId: world.newId });
    expect(plan().jobs.map(({ kind, standbyId }) => `${kind} ${standbyId}`)).to.deep.equal([
      'handover a',
      'round b',
    ]);
    const roomy = new Transaction({ view: world.view, nowMs: world.nowMs } as never);
    roomy.add(world.view.tasksOfNode(node('n3').id).map(({ id }) => ({ op: 'delete', table: 'tasks', id })));
    const { jobs } = planStandbys({ view: roomy.view, nowMs: world.nowMs, newId: world.newId });
    expect(
      jobs.map(({ kind }) => kind),
      'with room for both',
    ).to.deep.equal(['handover', 'handover']);
    commit(planNewHome(world.view, 'a', node('n3')));
    for (const _step of [1, 2]) commit(plan().changes);
    expect(promotions.rows(world.view).get('b')!.error).to.match(/cannot run on n3: .*CPU/);
  });

  it('keeps all tasks waiting for a lost node until the promotion', () => {
    start();
    addStandby();
    kill('n1');
    expect(places()[2]).to.equal('waiting for n1, which has volume x');
    failOver();
    expect(places()).to.deep.equal(['n3', 'n3', 'n3']);
  });

  it('takes no task away from a volume that is not pinned when it gets another home', () => {
    start({ 'enxame.volumes': 'pinned' });
    commit(['v', 'w'].flatMap((name) => planNewHome(world.view, name, node('n2'))));
    expect(places()).to.deep.equal(['n2', 'volume w is on n2, but volume x is on n1', 'n1']);
  });

  it('advises to choose a copy first if a service had its own before the label', () => {
    apply('db', { 'enxame.volumes': 'pinned' });
    apply('s1');
    apply('s2');
    commit();
    apply('db', standby);
    commit();
    expect(standbyFindings(world.view, world.nowMs).at(-1)?.commands).to.deep.equal([
      'enxame volume use x --on n1',
      'enxame volume move z --to n1',
    ]);
    world.patchNode('n2' as NodeId, { spec: { Role: 'worker', Availability: 'drain' } });
    commit();
    expect(places(), 'a drain spares the task with the other copy').to.deep.equal(['n1', 'n1', 'n2']);
    commit(planNewHome(world.view, 'x', node('n1')));
    move(['z'], 'n2', 'n1');
    expect(places()).to.deep.equal(['n1', 'n1', 'n1']);
  });

  describe('and are split over two nodes', () => {
    const parts = 'Node n2 has v, w, for db, s1. Node n1 has x, z, for s1, s2.';
    const join = 'enxame volume move x z --to n2';

    beforeEach(() => {
      start();
      addStandby();
      move(['v', 'w'], 'n1', 'n2');
    });

    it('has a status that names them, and the command that joins them', () => {
      const { what, commands } = standbyFindings(world.view, world.nowMs)[0]!;
      expect([what.endsWith(parts), commands]).to.deep.equal([true, [join]]);
      kill('n2');
      expect(standbyFindings(world.view, world.nowMs)[0]?.commands).to.deep.equal([
        'enxame volume promote v',
      ]);
    });

    it('runs on when its node is drained, because no other node could take it', () => {
      const [task] = world.view.tasksOfService('db' as ServiceId).filter(isWanted);
      const { id, spec } = world.view.nodes.get('n2')!;
      world.patchNode(id, { spec: { ...spec, Availability: 'drain' } });
      commit();
      const now = world.view.tasks.get(task!.id)!;
      expect([now.nodeId, now.desiredState]).to.deep.equal(['n2', 'running']);
      expect(handoverNoteOf(world.view, now)).to.contain('volume x is on another node');
      expect(standbyFindings(world.view, world.nowMs)[0]?.commands).to.deep.equal([
        'docker node update --availability active n2',
        join,
      ]);
    });

    it('has no plan for a handover', () => {
      expect(() => planPromotion(world.view, 'v')).to.throw(`${parts} First run: ${join}`);
    });

    it('fails over as the plan says, and starts no task on an empty volume', () => {
      kill('n2');
      const { services, warnings } = planPromotion(world.view, 'v');
      expect([services.map(({ id }) => id), warnings.filter((each) => each.includes('wait'))]).to.deep.equal([
        ['db'],
        ['service s1 will wait, because volume x stays on n1. Afterwards, run: enxame volume move x --to n3'],
      ]);
      failOver();
      expect(places()).to.deep.equal(['n3', 'volume w is on n3, but volume x is on n1', 'n1']);
      expect(standbys.rows(world.view).get('copy')?.isKept).to.equal(undefined);
    });

    it('keeps the copy of the other volumes if their node is lost too', () => {
      for (const name of ['n1', 'n2']) kill(name);
      failOver();
      expect(standbys.rows(world.view).get('copy')).to.include({ isDiscarded: true, isKept: true });
    });
  });
});
