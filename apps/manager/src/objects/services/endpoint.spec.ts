import type { ServiceSpec } from '#libs/model';
import type { PlainObjects } from '#libs/store';
import { expect } from 'chai';
import { openTestApi, smallCluster, type TestApi } from '../../api/testing/test-api.js';

type Port = NonNullable<NonNullable<ServiceSpec['EndpointSpec']>['Ports']>[number];

const plain = { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'demo:1' } } };
const withPorts = (...Ports: Port[]): object => ({ ...plain, EndpointSpec: { Ports } });

describe('the endpoint of a service', () => {
  let api: TestApi;
  let cluster: PlainObjects;

  before(async () => {
    cluster = await smallCluster();
    api = await openTestApi(cluster);
  });
  beforeEach(() => {
    api.store.reset(cluster);
  });
  after(() => api.close());

  async function create(body: object): Promise<string> {
    const answer = await api.call('POST', '/services/create', body);
    expect(answer.status, JSON.stringify(answer.body)).to.equal(201);
    return (answer.body as { ID: string }).ID;
  }

  it('has no spec if the client gave none, whatever the cluster has allocated since', async () => {
    const id = await create(plain);
    const endpoint = { mode: 'vip', ports: [], virtualIps: [] };
    await api.store.propose([{ op: 'patch', table: 'services', id, fields: { endpoint } } as never]);
    expect((await api.call('GET', `/services/${id}`)).body).to.have.deep.property('Endpoint', { Spec: {} });
  });

  it('accepts several automatically assigned ports for one target port', async () => {
    await create(withPorts({ TargetPort: 80 }, { TargetPort: 80 }, { TargetPort: 80, PublishedPort: 8080 }));
  });

  it('rejects an ingress port while the cluster has no ingress network', async () => {
    const id = await create(plain);
    api.store.reset({ ...cluster, networks: [], services: [...api.store.view().services.all()] } as never);
    const update = (body: object): Promise<{ status: number; body: unknown }> =>
      api.call(
        'POST',
        `/services/${id}/update?version=${api.store.view().services.get(id as never)?.version}`,
        body,
      );
    const port = { TargetPort: 80, PublishedPort: 8080 };
    const answers = [
      await api.call('POST', '/services/create', { ...withPorts(port), Name: 'other' }),
      await update(withPorts(port)),
    ];
    for (const { status, body } of answers) {
      expect(status).to.equal(400);
      expect((body as { message: string }).message).to.contain('no ingress network is present');
    }
    expect((await update(withPorts({ ...port, PublishMode: 'host' }))).status).to.equal(200);
  });
});
