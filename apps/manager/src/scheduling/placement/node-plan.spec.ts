import { isWanted, type NodeId, type NodeSpec, type ServiceSpec } from '#libs/model';
import { standbys } from '#libs/orchestrator';
import { expect } from 'chai';
import { imageVolume } from '../../cluster/leader/testing/agents.js';
import { World } from '../../cluster/leader/testing/world.js';
import { planNodeChange } from './node-plan.js';

const n1 = 'n1' as NodeId;
const active: NodeSpec = { Role: 'worker', Availability: 'active', Labels: { disk: 'ssd' } };
const drained: NodeSpec = { ...active, Availability: 'drain' };
const noNewTasks = 'n1 gets no new tasks until it is activated.';
const briefly = 'service app is down while it moves, because it stops before it starts again';
const volume = { Mounts: [{ Type: 'volume' as const, Source: 'data', Target: '/data' }] };
const pinned = { Labels: { 'enxame.volumes': 'pinned' } };
const onSsd = { Placement: { Constraints: ['node.labels.disk==ssd'] } };

const perNode = { Labels: { 'enxame.volumes': 'per-node' } };

describe('the plan of a change to a node', () => {
  let world: World;

  /** Starts the service on n1, and then adds n2. */
  function start(more: Partial<ServiceSpec> = {}, container: object = {}, template: object = {}): void {
    world = new World({ prepareMs: () => 1, startMs: () => 1, stopMs: () => 1, lifeMs: () => 1 });
    world.addNode(n1);
    world.patchNode(n1, { spec: active });
    const TaskTemplate = { ContainerSpec: { Image: 'demo:1', ...container }, ...template };
    world.createService({ Name: 'app', Mode: { Replicated: { Replicas: 1 } }, TaskTemplate, ...more });
    world.runFor(10_000);
    world.addNode('n2');
    world.patchNode('n2' as NodeId, { spec: { ...active, Labels: {} } });
    world.runFor(10_000);
  }

  const wholePlan = (spec: NodeSpec) => planNodeChange(world, world.view.nodes.get(n1)!, spec);
  function plan(spec: NodeSpec) {
    const { effects, warnings } = wholePlan(spec);
    return { effects, warnings };
  }

  /** Returns the plan, and where the tasks run once the leader has made the same change. */
  function outcome(spec: NodeSpec) {
    const planned = plan(spec);
    world.patchNode(n1, { spec });
    world.runFor(10_000);
    const running = [...world.view.tasks.all()].filter(
      (task) => isWanted(task) && task.status.state === 'running',
    );
    return { ...planned, runsOn: running.map(({ nodeId }) => nodeId).sort() };
  }

  it('has no warning for a service without data', () => {
    start();
    expect(outcome(drained)).to.deep.equal({
      effects: [noNewTasks, 'Tasks move: app to n2.'],
      warnings: [],
      runsOn: ['n2'],
    });
  });

  it('says that a service with a pinned volume stays down', () => {
    start(pinned, volume);
    expect(outcome(drained)).to.deep.equal({
      effects: [noNewTasks],
      warnings: [
        'service app goes down and stays down: waiting for n1, which has volume data (the node is drained). Make sure that the node can run the task, or move the data: enxame volume move data --to NODE',
      ],
      runsOn: [],
    });
  });

  it('tells outages and volumes that stay behind from other warnings', () => {
    start(perNode, volume);
    expect(wholePlan(drained)).to.deep.include({
      outages: [],
      volumesLeft: plan(drained).warnings.slice(0, 1),
    });
    start({}, volume);
    expect(wholePlan(drained)).to.deep.include({ outages: plan(drained).warnings, volumesLeft: [] });
  });

  it('sends a service to its standby', () => {
    start({ Labels: { 'enxame.standby': '1m' } }, { ...volume, Env: [imageVolume] });
    expect(plan(drained).warnings).to.deep.equal([
      'service app keeps running on this node until a standby on another has caught up. See "enxame status"',
    ]);
    const copy = { atMs: 0, volumes: { data: 0 }, pauseMs: 0, durationMs: 0, sentBytes: 0 };
    const node = { id: 'n2' as NodeId, hostname: 'n2' };
    world.commit([standbys.put({ id: 's', volumes: ['data'], epoch: 1, node, copy })]);
    expect(plan(drained)).to.deep.equal({
      effects: [noNewTasks, 'Tasks move: app to n2.'],
      warnings: ['the anonymous volumes of app are copied whole while it is down', briefly],
    });
  });

  it('names the data that stays behind', () => {
    const without = 'service app starts on n2 without the data in';
    const cases: [object, string[]][] = [
      [volume, [`${without} volume data, which stays on n1`, briefly]],
      [
        { Mounts: [{ Type: 'bind', Source: '/uploads', Target: '/data' }] },
        [`${without} /uploads, unless the nodes share that path`, briefly],
      ],
      [{ Env: [imageVolume] }, [`${without} its anonymous volumes`]],
    ];
    for (const [container, warnings] of cases) {
      start(container === volume ? perNode : {}, container);
      expect(outcome(drained)).to.deep.include({ warnings, runsOn: ['n2'] });
    }
  });

  it('counts the replicas that fit nowhere', () => {
    start({ Mode: { Replicated: { Replicas: 2 } } }, {}, { Placement: { MaxReplicas: 1 } });
    const { warnings, runsOn } = outcome(drained);
    expect(warnings.join()).to.match(/^service app loses a replica: no suitable node \(.*max replicas/);
    expect(runsOn).to.deep.equal(['n2']);
  });

  it('says that a running job starts again', () => {
    start({ Mode: { ReplicatedJob: {} } });
    expect(outcome(drained)).to.deep.include({
      warnings: ['job app is stopped half way, and starts again from the beginning'],
      runsOn: ['n2'],
    });
  });

  it('follows the constraints when labels change', () => {
    start({}, {}, onSsd);
    expect(outcome({ ...active, Labels: { disk: 'ssd', zone: 'eu' } })).to.deep.equal({
      effects: ['No task is moved or stopped.'],
      warnings: [],
      runsOn: ['n1'],
    });
    expect(outcome({ ...active, Labels: {} })).to.deep.include({
      warnings: [
        'service app goes down and stays down: no suitable node (scheduling constraints not satisfied on 2 nodes)',
      ],
      runsOn: [],
    });
  });

  it('stops and starts global services', () => {
    start({ Mode: { Global: {} } }, {}, onSsd);
    expect([outcome({ ...active, Labels: {} }), outcome(active)]).to.deep.equal([
      {
        effects: ['Global services stop on n1: app.'],
        warnings: ['service app goes down and stays down: it runs on no other node'],
        runsOn: [],
      },
      {
        effects: ['No task is moved or stopped.', 'Global services start on n1: app.'],
        warnings: [],
        runsOn: ['n1'],
      },
    ]);
  });
});
