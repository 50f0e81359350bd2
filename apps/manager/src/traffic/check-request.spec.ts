import {
  supportedFeatures,
  taskCheckPath,
  type ClusterView,
  type ContainerId,
  type ServiceSpec,
} from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { exampleObjects, plainTask } from '../cluster/sessions/testing/example-cluster.js';
import { askCheck } from './ask-check.js';
import { checkRequestOf, checkRule } from './check-request.js';

const specOf = (check: string, labels = {}, published: number[] = []): ServiceSpec => ({
  Name: 'web',
  Labels: { 'enxame.check': check, ...labels },
  TaskTemplate: { ContainerSpec: { Image: 'web' } },
  EndpointSpec: { Ports: published.map((TargetPort) => ({ TargetPort })) },
});

describe("the request of a service's check", () => {
  const routes = { 'enxame.http': '*.a.test:80,b.test:81', 'enxame.http.protocol': 'h2c' };
  const traefik = {
    'traefik.enable': 'true',
    'traefik.http.routers.web.rule': 'Host(`t.test`)',
    'traefik.http.services.web.loadbalancer.server.port': '82',
  };
  for (const [what, spec, expected] of [
    ['goes to the first route', specOf('/', routes, [90]), 'h2c www.a.test 80'],
    ['takes the host of the route to its port', specOf(':81/', routes), 'h2c b.test 81'],
    ['is plain HTTP on any other port', specOf(':90/', routes), 'http  90'],
    ["uses the image's port", specOf('/', { 'enxame.http': 'a.test' }), 'http a.test 3000'],
    ['follows a Traefik router', specOf('/', traefik), 'http t.test 82'],
    ['goes to the only published port', specOf('/', {}, [90]), 'http  90'],
    ['can be turned off', specOf('none', routes), undefined],
  ] as const)
    it(what, () => {
      const request = checkRequestOf(spec, 3000);
      expect(request && `${request.protocol} ${request.host} ${request.port}`).to.equal(expected);
      expect([...checkRule({ view: {} as ClusterView, spec })]).to.deep.equal([]);
    });

  it('is refused if nothing names its port', () => {
    for (const published of [[], [80, 81]])
      expect(
        [...checkRule({ view: {} as ClusterView, spec: specOf('/ready', {}, published) })].join(),
      ).to.include('needs a port, as in :8000/ready');
  });

  it('is sent once by the node of a running task, if that node can', async () => {
    async function ask(answer: { status: number; body: unknown }, features = supportedFeatures) {
      const task = plainTask('t1', 'a', 'running', 'running');
      const container = { id: 'c1' as ContainerId, pid: 1 };
      const objects = exampleObjects([{ ...task, status: { ...task.status, container } }]);
      const service = { ...objects.services![0]!, spec: specOf(':80/') };
      const nodes = objects.nodes!.map((node) => ({
        ...node,
        description: { ...node.description, features: [...features] },
      }));
      const calls: string[] = [];
      const call = async (nodeId: string, _method: string, path: string) => (
        calls.push(nodeId + path), answer
      );
      const view = viewOf({ ...objects, nodes, services: [service] });
      return [await askCheck({ call }, view, view.services.get(service.id)!), ...calls];
    }
    const body = { passes: false, text: 'GET / got status 500' };
    expect(await ask({ status: 200, body })).to.deep.equal([body, `a${taskCheckPath}`]);
    expect(await ask({ status: 404, body: {} })).to.deep.equal([undefined, `a${taskCheckPath}`]);
    expect(await ask({ status: 200, body }, [])).to.deep.equal([undefined]);
  });
});
