import type { NodeId, ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { openTestApi, smallCluster } from '../../api/testing/test-api.js';
import { World } from '../../cluster/leader/testing/world.js';
import { checkFit } from './check-fit.js';

const mib = 2 ** 20;

function spec(
  Name: string,
  Replicas: number,
  reservedMib: number,
  more: Partial<ServiceSpec> = {},
): ServiceSpec {
  const TaskTemplate = {
    ContainerSpec: { Image: 'demo:1' },
    Resources: { Reservations: { MemoryBytes: reservedMib * mib } },
  };
  return { Name, Mode: { Replicated: { Replicas } }, TaskTemplate, ...more };
}

describe('checking whether services fit', () => {
  const port = { EndpointSpec: { Ports: [{ PublishedPort: 80, TargetPort: 80 }] } };
  const db = spec('db', 2, 600, port);
  let world: World;
  beforeEach(() => {
    world = new World({ prepareMs: () => 1, startMs: () => 1, stopMs: () => 1, lifeMs: () => 1 });
    for (const name of ['n1', 'n2']) world.addNode(name, { memoryBytes: 1000 * mib });
    world.createService(db);
    world.runFor(100);
  });
  const counts = (specs: ServiceSpec[], remove: string[] = []): string[] =>
    checkFit(world, specs, remove).services.map(({ placed, wanted, fits }) => `${placed}/${wanted} ${fits}`);

  it('says how many tasks fit, where, and why the rest do not', () => {
    expect(checkFit(world, [spec('web', 3, 300)], [])).to.deep.equal({
      fits: false,
      services: [
        {
          name: 'web',
          fits: false,
          wanted: 3,
          placed: 2,
          nodes: [
            { node: 'n1', tasks: 1 },
            { node: 'n2', tasks: 1 },
          ],
          reason: 'no suitable node (insufficient resources on 2 nodes)',
          details: ['n1, n2: the task reserves 300 MiB of memory, 100 MiB available'],
        },
      ],
    });
  });

  it('frees the resources of replaced and removed services, and checks the specs together', () => {
    expect(counts([spec('db', 2, 900)])).to.deep.equal(['2/2 true']);
    expect(counts([spec('web', 2, 900, port)], ['db'])).to.deep.equal(['2/2 true']);
    expect(counts([spec('a', 2, 300), spec('b', 0, 300, { Mode: { Global: {} } })])).to.deep.equal([
      '0/2 false',
      '2/2 true',
    ]);
  });

  it('says if a sole start-first task must stop to make room for its successor', () => {
    const web = (reservedMib: number) =>
      spec('web', 1, reservedMib, { UpdateConfig: { Order: 'start-first' } });
    world.patchNode('n2' as NodeId, { spec: { Role: 'worker', Availability: 'pause' } });
    world.createService(web(250));
    world.runFor(100);
    const sizes = [100, 250, 300, 500];
    expect(sizes.filter((size) => checkFit(world, [web(size)], []).services[0]!.stopsFirst)).to.deep.equal([
      300,
    ]);
  });

  it('leaves unchanged tasks where they are', () => {
    world.patchNode('n1' as NodeId, { spec: { Role: 'worker', Availability: 'pause' } });
    expect(counts([db])).to.deep.equal(['2/2 true']);
    expect(counts([spec('db', 2, 601)])).to.deep.equal(['1/2 false']);
  });

  it('finds a published port that is taken', () => {
    expect(checkFit(world, [spec('web', 1, 0, port)], []).services[0]!.reason).to.contain(
      "in use by service 'db'",
    );
  });

  it('is a route that writes nothing and refuses bad input', async () => {
    const api = await openTestApi(await smallCluster());
    const check = (...services: object[]) => api.call('POST', '/enxame/v1/placement/check', { services });
    try {
      const { index } = api.store.view();
      expect((await check(db)).body).to.include({ fits: true });
      expect(api.store.view().index).to.equal(index);
      for (const services of [[db, db], [{ TaskTemplate: {} }], [{ Name: 'x' }], [spec('big', 20_001, 0)]])
        expect((await check(...services)).status, JSON.stringify(services)).to.equal(400);
    } finally {
      await api.close();
    }
  });
});
