import {
  isWanted,
  type Change,
  type Mount,
  type NodeId,
  type ServiceId,
  type ServiceSpec,
  type Task,
  type TaskStatus,
} from '#libs/model';
import { dataPlacementOf, guardedVolumesOf, homeOf, replicaNodes, volumeRule } from '#libs/orchestrator';
import { dataWaitOf } from '#libs/scheduler';
import { expect } from 'chai';
import { serviceHealth } from '../../problems/health/service-health.js';
import { World } from '../../cluster/leader/testing/world.js';
import { acceptReports } from '../../cluster/sessions/status-writer.js';
import { planForgetting, planNewHome } from './home-changes.js';
import { planRemoval } from './removed-volumes.js';

interface Options {
  labels?: Record<string, string>;
  replicas?: number;
  on?: string;
  image?: string;
  more?: Partial<ServiceSpec>;
}

const pinned = { 'enxame.volumes': 'pinned' };
const stack = { 'com.docker.stack.namespace': 'shop' };

describe('the home of data', () => {
  let world: World;
  const tasks = (name: string): Readonly<Task>[] =>
    world.view
      .tasksOfService(name as ServiceId)
      .filter(isWanted)
      .sort((a, b) => a.slot - b.slot);
  /** The node of each task, or why the task waits. */
  const places = (...names: string[]): string =>
    names
      .flatMap(tasks)
      .map(({ nodeId, status }) => status.error ?? nodeId)
      .join(' ');

  function apply(
    Name: string,
    sources: string[],
    { labels = pinned, replicas = 1, on, image = 'demo:1', more }: Options = {},
  ): void {
    const Mounts = sources.map(
      (Source): Mount => ({ Type: Source.startsWith('/') ? 'bind' : 'volume', Source, Target: `/${Source}` }),
    );
    const spec: ServiceSpec = {
      Name,
      Labels: labels,
      Mode: { Replicated: { Replicas: replicas } },
      TaskTemplate: {
        ContainerSpec: { Image: image, Mounts },
        Placement: { Constraints: on ? [`node.hostname==${on}`] : [] },
      },
      ...more,
    };
    if (world.view.serviceByName(Name)) world.updateService(Name as ServiceId, spec);
    else world.createService(spec);
  }

  function deploy(...service: Parameters<typeof apply>): void {
    apply(...service);
    world.runFor(30_000);
  }

  function commit(changes: Change[]): void {
    world.commit(changes);
    world.settle();
    world.runFor(30_000);
  }

  function setNodes(Availability: 'active' | 'pause' | 'drain', ...ids: string[]): void {
    commit(
      ids.map((id) => ({
        op: 'patch',
        table: 'nodes',
        id: id as NodeId,
        fields: { spec: { Role: 'worker', Availability } },
      })),
    );
  }

  function report(name: string, fields: Partial<TaskStatus>): void {
    const { id: taskId, nodeId, status } = tasks(name)[0]!;
    commit(
      acceptReports(world.view, [{ taskId, nodeId: nodeId!, status: { ...status, ...fields } }]).changes,
    );
  }

  function pinAll(): void {
    commit(
      Array.from(world.view.services.all(), ({ id, spec }) => ({
        op: 'patch',
        table: 'services',
        id,
        fields: { spec: { ...spec, Labels: pinned } },
      })),
    );
  }

  beforeEach(() => {
    world = new World({ prepareMs: () => 100, startMs: () => 100, stopMs: () => 1000, lifeMs: () => 100 });
    for (const name of ['n1', 'n2', 'n3']) world.addNode(name);
  });

  it('is chosen with the first task, and applies to every service except a per-node one', () => {
    apply('web', ['media'], { replicas: 3 });
    apply('worker', ['media'], { labels: {} });
    apply('own', ['media'], { labels: { 'enxame.volumes': 'per-node' } });
    expect(places('web', 'worker', 'own')).to.equal('n1 n1 n1 n1 n2');
    deploy('all', ['media'], { labels: {}, more: { Mode: { Global: {} } } });
    expect(places('all')).to.match(/^n1 volume media is pinned to n1\. .*per-node$/);
    setNodes('pause', 'n1');
    deploy('backup', ['media'], { labels: {}, more: { Mode: { ReplicatedJob: {} } } });
    expect(places('backup')).to.contain('waiting for n1, which has volume media (the node is paused)');
    const task = tasks('backup')[0]!;
    expect(dataWaitOf(world.view, task, dataPlacementOf(world.view, task))).to.deep.equal({
      explanation: task.status.error,
      needsUser: true,
    });
  });

  it('is chosen to suit other services that use the data, and volumes that are mounted together', () => {
    apply('backup', ['a', 'b'], { replicas: 0, on: 'n3' });
    apply('one', ['a']);
    apply('two', ['b']);
    apply('three', ['c'], { labels: { ...pinned, 'enxame.volumes.together': 'a, c' } });
    deploy('apart', ['d']);
    expect(places('one', 'two', 'three', 'apart')).to.equal('n3 n3 n3 n1');
    deploy('both', ['a', 'd']);
    expect(places('both')).to.match(
      /^volume a is on n3, but volume d is on n1\..*enxame volume move d --to n3$/,
    );
  });

  it('is chosen again if no task has created the volume', () => {
    deploy('db', ['data'], { image: 'demo:bad', on: 'n1' });
    deploy('db', ['data'], { on: 'n2' });
    expect(places('db')).to.equal('n2');
  });

  it('leaves the replicas of a split volume where they are when it is pinned, until the user chooses a copy', () => {
    deploy('web', ['media'], { labels: {}, replicas: 2 });
    const before = tasks('web');
    pinAll();
    expect(tasks('web')).to.deep.equal(before);
    deploy('web', ['media'], { replicas: 3, image: 'demo:2' });
    expect(places('web')).to.equal('n1 n2 n1');
    commit(planNewHome(world.view, 'media', { id: 'n2' as NodeId, hostname: 'n2' }));
    expect(places('web')).to.equal('n2 n2 n2');
  });

  it("is not a job's copy of a split volume, and a new service is warned of the other copies", () => {
    apply('backup', ['media'], {
      labels: {},
      on: 'n1',
      image: 'demo:done',
      more: { Mode: { ReplicatedJob: {} } },
    });
    apply('db', ['media'], { labels: {}, on: 'n2' });
    deploy('web', ['media'], { labels: {}, on: 'n3' });
    pinAll();
    const spec = { ...world.view.serviceByName('web')!.spec, Name: 'next' };
    expect([...volumeRule({ view: world.view, spec })].join()).to.contain(
      'is split: next gets the copy on n2',
    );
    deploy('next', ['media']);
    expect(places('db', 'next', 'web')).to.equal('n2 n2 n3');
  });

  it('survives the removal of its service, and the removal of the label only in a stack', () => {
    deploy('db', ['data'], { labels: { ...stack, ...pinned } });
    deploy('db', ['data'], { labels: stack });
    world.removeService('db' as ServiceId);
    expect(homeOf(world.view, 'data')?.node?.id).to.equal('n1');
    deploy('postgres', ['data']);
    deploy('postgres', ['data'], { labels: {} });
    expect(homeOf(world.view, 'data')).to.equal(undefined);
  });

  it('is forgotten with a removed volume only if no service mounts it', () => {
    deploy('db', ['data']);
    deploy('db', ['data'], { replicas: 0 });
    commit(planRemoval(world.view, 'data', 'n1' as NodeId));
    deploy('db', ['data']);
    expect(guardedVolumesOf(world.view, tasks('db')[0]!)).to.deep.equal([{ name: 'data', mustExist: true }]);
    world.removeService('db' as ServiceId);
    commit(planRemoval(world.view, 'data', 'n1' as NodeId));
    expect(homeOf(world.view, 'data')).to.equal(undefined);
  });

  it('is not brought back by a finished job after it was forgotten', () => {
    deploy('migrate', ['data'], { image: 'demo:done', more: { Mode: { ReplicatedJob: {} } } });
    deploy('db', ['data']);
    world.killNode('n1' as NodeId);
    world.declareDown('n1' as NodeId);
    commit(planForgetting(world.view, 'data'));
    expect(places('db')).to.equal('n2');
  });

  it('does not apply to a volume that turns out to be on shared storage', () => {
    apply('db', ['nfs']);
    report('db', { state: 'running', container: { id: 'c' as never, pid: 1, sharedVolumes: ['nfs'] } });
    setNodes('drain', 'n1');
    expect(places('db')).to.equal('n2');
  });

  it('is written by a start-first service only after a removed service has stopped', () => {
    deploy('db', ['data']);
    world.removeService('db' as ServiceId);
    apply('postgres', ['data'], { more: { UpdateConfig: { Order: 'start-first' } } });
    world.runFor(900);
    expect(tasks('postgres')[0]?.status.state).to.equal('ready');
    world.runFor(300);
    expect(tasks('postgres')[0]?.status.state).to.equal('running');
  });

  it('causes warnings for a second writer, and for a service on several nodes', () => {
    deploy('db', ['data']);
    deploy('cache', ['loose'], { labels: {} });
    const warnings = (Name: string, mount: Partial<Mount>, more: Partial<ServiceSpec> = {}): string => {
      const Mounts: Mount[] = [{ Type: 'volume', Source: 'data', Target: '/data', ...mount }];
      const spec = { Name, TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts } }, ...more };
      return [...volumeRule({ view: world.view, spec, before: world.view.serviceByName(Name) })].join();
    };
    const reader = { ReadOnly: true };
    expect([
      warnings('db', {}, { Labels: pinned }),
      warnings('backup', reader),
      warnings('other', { Source: 'loose' }),
    ]).to.deep.equal(['', '', '']);
    const exclusive = { ...pinned, 'enxame.volumes.exclusive': 'true' };
    expect(warnings('db', {}, { Labels: exclusive })).to.equal('');
    expect(warnings('db', {})).to.contain('no longer pinned');
    expect(warnings('db', {}, { Labels: stack })).to.contain('stays pinned');
    expect(warnings('postgres', {})).to.contain('service db already writes to volume data');
    expect(warnings('logs', reader, { Mode: { Global: {} } })).to.contain('will wait');
    expect(warnings('logs', reader, { Labels: { 'enxame.volumes': 'per-node' } })).to.contain(
      'will not see its files',
    );
  });

  it('on a host path keeps single replicas on their node, until a constraint names another', () => {
    apply('web', ['/srv/assets', '/etc/localtime']);
    apply('worker', ['/srv/assets/']);
    deploy('clock', ['/etc/localtime']);
    expect(places('web', 'worker', 'clock')).to.equal('n1 n1 n2');
    setNodes('drain', 'n1');
    expect(places('web')).to.contain('waiting for n1, which has host path /srv/assets (the node is drained)');
    deploy('web', ['/srv/assets'], { on: 'n3' });
    setNodes('active', 'n1');
    deploy('web', ['/srv/assets'], { image: 'demo:2' });
    expect(places('web', 'worker')).to.equal('n3 n1');
  });

  it("on a host path survives the removal of the label from a stack's service", () => {
    deploy('db', ['/srv/db'], { labels: { ...stack, ...pinned } });
    deploy('db', ['/srv/db'], { labels: stack });
    setNodes('drain', 'n1');
    expect(places('db')).to.contain('waiting for n1');
  });

  it("of a split volume is a writer's copy, and a new replica joins the first of its service", () => {
    const Mounts: Mount[] = [{ Type: 'volume', Source: 'media', Target: '/media', ReadOnly: true }];
    const more = { TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts } } };
    deploy('backup', [], { labels: {}, more });
    deploy('web', ['media'], { labels: {}, on: 'n2' });
    pinAll();
    deploy('backup', [], { more, replicas: 2 });
    deploy('worker', ['media']);
    expect(places('backup', 'worker')).to.equal('n1 n1 n2');
  });

  it('in anonymous volumes has one writer when a service is scaled down and up again', () => {
    deploy('db', []);
    report('db', { container: { id: 'c' as never, pid: 1, hasAnonymousVolumes: true } });
    for (const replicas of [0, 1]) apply('db', [], { replicas });
    world.runFor(900);
    expect(tasks('db')[0]?.status.state).to.equal('ready');
    world.runFor(300);
    expect(tasks('db')[0]).to.nested.include({ 'status.state': 'running', slot: 1, nodeId: 'n1' });
  });

  it('in exclusive anonymous volumes turns a start-first update into a stop-first one', () => {
    const options: Options = {
      labels: { 'enxame.volumes.exclusive': 'true' },
      more: { UpdateConfig: { Order: 'start-first' } },
    };
    for (const name of ['db', 'web']) deploy(name, [], options);
    report('db', { container: { id: 'c' as never, pid: 1, hasAnonymousVolumes: true } });
    for (const name of ['db', 'web']) apply(name, [], { ...options, image: 'demo:2' });
    world.runFor(900);
    expect(['db', 'web'].flatMap(tasks).map(({ status }) => status.state)).to.deep.equal([
      'ready',
      'running',
    ]);
  });

  it('in anonymous volumes causes a warning for a canary, unless the user accepts the sharing', () => {
    const warnings = (more: Partial<ServiceSpec> = {}): string => {
      const before = world.view.serviceByName('db')!;
      const spec = { ...before.spec, Labels: { 'enxame.rollout': 'canary' }, ...more };
      return [...volumeRule({ view: world.view, spec, before })].join();
    };
    deploy('db', []);
    expect(warnings()).to.equal('');
    report('db', { container: { id: 'c' as never, pid: 1, hasAnonymousVolumes: true } });
    expect(warnings()).to.contain('write to the same anonymous volumes');
    expect(warnings({ UpdateConfig: { Order: 'start-first' } })).to.equal(warnings());
    expect(
      warnings({ Labels: { 'enxame.rollout': 'canary', 'enxame.volumes.exclusive': 'false' } }),
    ).to.equal('');
  });

  it('in anonymous volumes causes a warning when a start-first update replaces tasks', () => {
    const warnings = (more: Partial<ServiceSpec>): string => {
      const before = world.view.serviceByName('db')!;
      return [...volumeRule({ view: world.view, spec: { ...before.spec, ...more }, before })].join();
    };
    const TaskTemplate = { ContainerSpec: { Image: 'demo:2' } };
    deploy('db', [], { more: { UpdateConfig: { Order: 'start-first' } } });
    expect(warnings({ TaskTemplate })).to.equal('');
    report('db', { container: { id: 'c' as never, pid: 1, hasAnonymousVolumes: true } });
    expect(warnings({ TaskTemplate })).to.contain('enxame.volumes.exclusive=true');
    expect(warnings({ Mode: { Replicated: { Replicas: 2 } } })).to.equal('');
    expect(warnings({ TaskTemplate, UpdateConfig: { Order: 'stop-first' } })).to.equal('');
    for (const value of ['true', 'false'])
      expect(warnings({ TaskTemplate, Labels: { 'enxame.volumes.exclusive': value } })).to.equal('');
  });

  it('in a named volume causes a warning with the order start-first', () => {
    deploy('db', ['data']);
    const before = world.view.serviceByName('db')!;
    const warnings = (more: Partial<ServiceSpec>): string =>
      [...volumeRule({ view: world.view, spec: { ...before.spec, ...more }, before })].join();
    const UpdateConfig = { Order: 'start-first' } as const;
    expect(warnings({ UpdateConfig })).to.contain('write to volume data at the same time');
    for (const value of ['true', 'false']) {
      const Labels = { ...before.spec.Labels, 'enxame.volumes.exclusive': value };
      expect(warnings({ UpdateConfig, Labels })).to.equal('');
    }
  });

  it('in anonymous volumes causes a warning if a new constraint excludes their node', () => {
    const warnings = (constraint: string): string => {
      const before = world.view.serviceByName('db')!;
      const TaskTemplate = { ...before.spec.TaskTemplate, Placement: { Constraints: [constraint] } };
      return [...volumeRule({ view: world.view, spec: { ...before.spec, TaskTemplate }, before })].join();
    };
    deploy('db', []);
    expect(warnings('node.id==n2')).to.equal('');
    report('db', { container: { id: 'c' as never, pid: 1, hasAnonymousVolumes: true } });
    expect(warnings('node.id==n2')).to.contain('starts without their data');
    expect(warnings('node.id==n1')).to.equal('');
  });

  it("makes a waiting task blame its volume's node, and no other lost node", () => {
    deploy('db', ['data']);
    const blamed = () => serviceHealth(world.view, world.view.serviceByName('db')!, world.nowMs).lostNode;
    world.declareDown('n2' as NodeId);
    setNodes('drain', 'n1');
    expect([tasks('db').at(-1)?.status.state, blamed()]).to.deep.equal(['pending', undefined]);
    world.declareDown('n1' as NodeId);
    expect(blamed()).to.equal(world.view.nodes.get('n1')!.description.hostname);
  });

  it('is preferred for the next task, but not required, if the data is in anonymous volumes', () => {
    deploy('db', [], { labels: {} });
    report('db', { container: { id: 'c' as never, pid: 1, hasAnonymousVolumes: true } });
    deploy('crowd', [], { replicas: 3, on: 'n1' });
    deploy('db', [], { labels: {}, image: 'demo:2' });
    expect(places('db')).to.equal('n1');
    setNodes('drain', 'n1');
    expect(places('db')).to.equal('n2');
    world.removeService('db' as ServiceId);
    expect(replicaNodes.rows(world.view).size).to.equal(0);
  });
});
