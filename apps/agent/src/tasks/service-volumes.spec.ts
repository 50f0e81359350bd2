import type { NodeId, PinnedVolumeItem, TaskItem } from '#libs/model';
import { containerIdOf } from '#libs/rpc';
import { createVolumeStore, type ContainerState, type VolumeStore } from '#libs/runtime';
import { expect } from 'chai';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ServiceVolumes } from './service-volumes.js';

const nodeId = 'n1' as NodeId;
const taskOf = (id: string, fields: Partial<TaskItem> = {}): TaskItem =>
  ({ id, serviceId: 'db', slot: 1, desiredState: 'running', ...fields }) as TaskItem;
const byId = <T extends { id: string }>(items: T[]) => new Map(items.map((item) => [item.id, item]));

describe("a node's service volumes", () => {
  let stateDir: string;
  let volumes: VolumeStore;
  let keeper: ServiceVolumes;
  let containers: ContainerState[];
  const guarded = taskOf('t', { guardedVolumes: [{ name: 'data', mustExist: true }] });

  async function startAgent(): Promise<void> {
    volumes = createVolumeStore({ stateDir, nowMs: Date.now, usedBy: () => [] });
    await volumes.start();
    const runtime = {
      list: () => containers,
      get: (id: string) => containers.find(({ config }) => config.id === id),
    };
    keeper = new ServiceVolumes({ nodeId, volumes, runtime, nowMs: Date.now, log: () => undefined });
  }

  function assign(
    tasks: TaskItem[],
    pinned: PinnedVolumeItem[] = [],
    owners: { id: string }[] = [],
  ): Promise<void> {
    keeper.follow({ tasks: byId(tasks), pinned: byId(pinned), owners: byId(owners) });
    return keeper.reconcile();
  }

  function addContainer({ id }: TaskItem, name: string, phase: ContainerState['phase']): void {
    const mounts = [{ type: 'volume', name, target: '/data' }];
    const labels = { 'com.docker.swarm.service.name': 'db' };
    const image = { id, reference: `db:${id}` };
    containers.push({
      phase,
      startedAtMs: phase === 'created' ? undefined : 1,
      config: { id: containerIdOf(id), labels, image, mounts, createdAtMs: containers.length },
    } as unknown as ContainerState);
  }

  async function inheritedBy(task: TaskItem): Promise<Map<string, string>> {
    let found = new Map<string, string>();
    await keeper.inherit(task, async (inherited) => (found = inherited));
    return found;
  }

  beforeEach(() => {
    stateDir = mkdtempSync(join(tmpdir(), 'enxame-service-volumes-'));
    containers = [];
    return startAgent();
  });
  afterEach(() => rmSync(stateDir, { recursive: true, force: true }));

  it("adopt the running task's anonymous volume, and keep it for that replica until the service is removed", async () => {
    const [running, failed] = [taskOf('running'), taskOf('failed', { desiredState: 'shutdown' })];
    for (const task of [running, failed]) {
      await volumes.create({ name: `of-${task.id}`, anonymous: true });
      addContainer(task, `of-${task.id}`, task === running ? 'running' : 'exited');
    }
    await assign([failed, running]);
    containers = [];
    await startAgent();
    await assign([], [], [{ id: 'db' }]);
    expect([...(await inheritedBy(taskOf('next')))]).to.deep.equal([['/data', 'of-running']]);
    for (const other of [taskOf('second', { slot: 2 }), taskOf('run', { isOneOff: true })])
      expect((await inheritedBy(other)).size).to.equal(0);
    await assign([]);
    expect(volumes.get('of-running')).to.equal(undefined);
  });

  it('give two tasks of a replica that are prepared at once the same anonymous volume', async () => {
    const prepare = (task: TaskItem): Promise<void> =>
      keeper.inherit(task, async (inherited) => {
        const name = inherited.get('/data') ?? `of-${task.id}`;
        if (inherited.size === 0) await volumes.create({ name, anonymous: true });
        addContainer(task, name, 'created');
      });
    await Promise.all([taskOf('withdrawn'), taskOf('started')].map(prepare));
    expect(volumes.list().map(({ name }) => name)).to.deep.equal(['of-withdrawn']);
  });

  for (const phase of ['running', 'exited'] as const)
    it(`give a replica the volume of its ${phase} task, if the stored notes name another`, async () => {
      const running = taskOf('running');
      for (const name of ['unused', 'written']) await volumes.create({ name, anonymous: true });
      await volumes.note('unused', { replica: { serviceId: running.serviceId, slot: 1, target: '/data' } });
      addContainer(running, 'written', phase);
      await assign([running]);
      await startAgent();
      expect([...(await inheritedBy(taskOf('next')))]).to.deep.equal([['/data', 'written']]);
      expect(volumes.get('unused')?.notes?.replica).to.equal(undefined);
    });

  it('remember the image that last ran on a volume, but not that of a job', async () => {
    await volumes.create({ name: 'data' });
    for (const task of [taskOf('old'), taskOf('new'), taskOf('job', { isOneOff: true })]) {
      addContainer(task, 'data', 'running');
      await keeper.noteImage(task);
    }
    await startAgent();
    expect(volumes.get('data')?.notes?.images).to.deep.equal({ db: { id: 'new', reference: 'db:new' } });
  });

  it('hold a task until a missing volume has been filled again', async () => {
    const missing = { volume: 'data' };
    rmSync((await volumes.create({ name: 'data' })).source, { recursive: true });
    expect(await keeper.findFault(guarded, undefined)).to.deep.equal(missing);
    const { source } = await volumes.create({ name: 'data' });
    expect(await keeper.findFault(guarded, missing)).to.deep.equal(missing);
    addContainer(taskOf('restore'), 'data', 'running');
    writeFileSync(join(source, 'row'), '');
    expect(await keeper.findFault(guarded, missing)).to.deep.equal(missing);
    containers = [];
    expect(await keeper.findFault(guarded, missing)).to.equal(undefined);
  });

  it('start no task on a stray volume while the disk of the volumes is missing', async () => {
    writeFileSync(join(stateDir, 'volumes-disk'), 'first');
    await volumes.create({ name: 'data' });
    expect(await keeper.findFault(guarded, undefined)).to.deep.equal({ volume: 'data' });
    await volumes.note('data', { isChosen: true });
    expect(await keeper.findFault(guarded, undefined)).to.equal(undefined);
  });

  it('start no task on files that the missing disk usually hides, unless they were accepted this time', async () => {
    await volumes.create({ name: 'data' });
    await volumes.note('data', { images: { db: { id: 'a', reference: 'db:1' } } });
    for (const absence of ['first', 'second']) {
      writeFileSync(join(stateDir, 'volumes-disk'), absence);
      expect(await keeper.findFault(guarded, undefined)).to.deep.equal({ volume: 'data' });
      await volumes.acceptWithoutDisks('data');
      expect(await keeper.findFault(guarded, undefined)).to.equal(undefined);
    }
  });

  it('do not take a volume that has come back for the old copy, after the clock was set back', async () => {
    const move = { id: 'm1', from: nodeId, to: 'n2', sourceCreatedByMs: Date.now() + 3_600_000 };
    const moved: PinnedVolumeItem = { kind: 'volume-homes/volume', id: 'data', isMounted: true, move };
    await assign([], [moved]);
    await volumes.create({ name: 'data' });
    await assign([], [moved]);
    expect(await keeper.findFault(guarded, undefined)).to.equal(undefined);
  });

  it('remember a move that a restored cluster has forgotten, until the user chooses the old copy', async () => {
    const item: PinnedVolumeItem = { kind: 'volume-homes/volume', id: 'data', isMounted: true };
    const moved = { ...item, move: { id: 'm1', from: nodeId, to: 'n2' } };
    await volumes.create({ name: 'data' });
    await assign([], [moved]);
    await startAgent();
    await assign([], [item]);
    expect(await keeper.findFault(guarded, undefined)).to.deep.equal({ volume: 'data', movedTo: 'n2' });
    await volumes.note('data', { movedTo: undefined });
    await assign([], [moved]);
    expect(await keeper.findFault(guarded, undefined)).to.equal(undefined);
  });
});
