import { hostConfigLabel, runLabel, stackLabel, type Service, type TaskState } from '#libs/model';
import { expect } from 'chai';
import { MemoryStore, smallCluster } from '../../api/testing/test-api.js';
import { World } from '../../cluster/leader/testing/world.js';
import { checkRestore } from '../../data/volume-backups/restore-rules.js';
import { applyRules } from '../../objects/services/admission/admit.js';
import { runSpecOf } from './run-spec.js';
import { isAbandoned } from './task-choice.js';

const spec: Service['spec'] = {
  Name: 'shop_db',
  Labels: { [stackLabel]: 'shop', 'enxame.cron': '@daily', 'enxame.http': 'shop.example.com' },
  Mode: { Replicated: { Replicas: 0 } },
  EndpointSpec: { Ports: [{ TargetPort: 80 }] },
  TaskTemplate: {
    Networks: [{ Target: 'net', Aliases: ['db'] }],
    ContainerSpec: {
      Image: 'db:1',
      Hostname: 'db',
      Init: false,
      Env: ['A=1', 'B={{.Service.Name}} {{.Node.ID}} {{"{{"}} .ServiceName }}'],
      Labels: { 'traefik.enable': 'true', [hostConfigLabel]: '{"Binds":["/a:/a","b:/b:rw,z","/scratch"]}' },
      Mounts: [
        { Type: 'volume', Source: '{{.Service.Name}}-{{.Task.Slot}}', Target: '/data' },
        { Type: 'tmpfs', Target: '/tmp' },
      ],
    },
  },
};

describe('the job of a run', () => {
  it("has the replica's data read-only, and none of its names, ports and schedule", async () => {
    const view = new MemoryStore(await smallCluster()).view();
    const service = { id: 'db', revisionId: 'first', spec } as Service;
    const job = runSpecOf(view, service, { command: ['sh'], env: ['A=2'] }, 'abcdef');
    const { Labels, EndpointSpec, TaskTemplate: task } = job;
    const marks = { [stackLabel]: 'shop', [runLabel]: 'shop_db' };
    expect([Labels, EndpointSpec, task.Networks, task.Placement]).to.deep.equal([
      marks,
      {},
      [{ Target: 'net' }],
      { Constraints: [] },
    ]);
    expect(task.ContainerSpec).to.not.have.property('Hostname');
    expect(task.ContainerSpec).to.deep.include({
      Init: true,
      Env: ['B=shop_db {{.Node.ID}} {{"{{"}} .ServiceName }}', 'A=2'],
      Labels: { ...marks, [hostConfigLabel]: '{"Binds":["/a:/a:ro","b:/b:ro,z","/scratch"]}' },
      Mounts: [
        { Type: 'volume', Source: 'shop_db-1', Target: '/data', ReadOnly: true },
        { Type: 'tmpfs', Target: '/tmp' },
      ],
    });
  });

  function runningDatabase(): { world: World; db: Readonly<Service> } {
    const world = new World({
      prepareMs: () => 100,
      startMs: () => 100,
      stopMs: () => 100,
      lifeMs: () => 100,
    });
    world.addNode('n1');
    const Mounts = [{ Type: 'volume' as const, Source: 'data', Target: '/data' }];
    world.createService({ Name: 'db', TaskTemplate: { ContainerSpec: { Image: 'db:1', Mounts } } });
    world.runFor(5_000);
    return { world, db: world.view.serviceByName('db')! };
  }

  it('does not start a second server on the data of a running one', () => {
    const { world, db } = runningDatabase();
    const running = (command: string[], write: boolean) => () =>
      runSpecOf(world.view, db, { command, write }, 'abcdef');
    expect(running([], true)).to.throw('a second db on the same data');
    expect(running(['sh'], true)).to.not.throw();
    expect(running([], false)).to.not.throw();
  });

  for (const write of [true, false])
    it(`${write ? 'keeps' : 'that only reads does not keep'} a stopped exclusive service from starting`, () => {
      const { world, db } = runningDatabase();
      world.createService(runSpecOf(world.view, db, { command: ['sh'], write }, 'abcdef'));
      world.runFor(150);
      const spec = {
        ...db.spec,
        Labels: { 'enxame.volumes.exclusive': 'true' },
        Mode: { Replicated: { Replicas: 1 } },
      };
      for (const before of [{ ...db, spec: { ...spec, Mode: { Replicated: { Replicas: 0 } } } }, undefined])
        expect(
          applyRules({ view: world.view, spec, before }).refusals.join().includes('still writes'),
        ).to.equal(write);
    });

  it('does not prevent a restore to another node', () => {
    const { world, db } = runningDatabase();
    world.addNode('n2');
    world.createService(runSpecOf(world.view, db, { command: ['sh'] }, 'abcdef'));
    expect(checkRestore(world.view, ['data'], world.view.nodes.get('n2')!)).to.deep.equal([
      'the copy of data on n1 will no longer be used, although it may have newer data',
    ]);
  });

  it('is abandoned at once if its task was stopped, and later if nobody attaches or removes it', () => {
    const states: TaskState[] = ['pending', 'preparing', 'ready', 'running', 'complete', 'shutdown'];
    const abandonedAt = (nowMs: number) =>
      states.filter((state) =>
        isAbandoned([{ status: { state, atMs: 0, message: '' }, updatedAtMs: 0 }], nowMs),
      );
    expect(abandonedAt(60_000)).to.deep.equal(['shutdown']);
    expect(abandonedAt(100_000)).to.deep.equal(['pending', 'ready', 'complete', 'shutdown']);
  });
});
