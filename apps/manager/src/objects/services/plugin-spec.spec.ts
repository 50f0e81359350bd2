import type { Service } from '#libs/model';
import type { PlainObjects } from '#libs/store';
import { expect } from 'chai';
import { openTestApi, smallCluster, type TestApi } from '../../api/testing/test-api.js';

type Sent = Record<string, unknown>;
const withPlugin = (PluginSpec: unknown, more: Sent = {}): Sent => ({
  Name: 'store',
  TaskTemplate: { Runtime: 'plugin', PluginSpec, ...more },
});

describe('plugin services', () => {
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

  it('are global, and listed only when a filter asks for them', async () => {
    const answer = await api.call(
      'POST',
      '/services/create',
      withPlugin({
        Name: 'store',
        Remote: 'registry:5000/store:1',
        PluginPrivilege: [{ Name: 'network', Description: null, Value: ['host'] }],
        Env: ['A=b'],
      }),
    );
    const { ID: id } = answer.body as { ID: string };
    const stored = (): Readonly<Service> => api.store.view().services.get(id) as Service;
    expect(stored().spec).to.deep.equal({
      Name: 'store',
      Mode: { Global: {} },
      TaskTemplate: {
        Runtime: 'plugin',
        PluginSpec: {
          name: 'store',
          remote: 'registry:5000/store:1',
          privileges: [{ name: 'network', value: ['host'] }],
          env: ['A=b'],
        },
      },
    });
    const found = async (filters: object): Promise<number> => {
      const text = encodeURIComponent(JSON.stringify(filters));
      return ((await api.call('GET', `/services?filters=${text}`)).body as unknown[]).length;
    };
    expect([await found({}), await found({ runtime: ['plugin'] })]).to.deep.equal([0, 1]);
    const update = `/services/${id}/update?version=${stored().version}`;
    expect((await api.call('POST', update, withPlugin({ remote: 'store:2' }))).status).to.equal(200);
    expect(stored().spec.TaskTemplate.PluginSpec).to.deep.equal({ remote: 'store:2' });
  });

  const refused: [what: string, body: Sent, message: string][] = [
    ['no spec', withPlugin(undefined), 'plugin spec must be set'],
    ['no plugin', withPlugin({ name: 'x' }), 'PluginSpec.remote'],
    ['odd rights', withPlugin({ remote: 'x', privileges: [{ value: 'a' }] }), 'privileges[0].value'],
    [
      'a container beside it',
      withPlugin({ remote: 'x' }, { ContainerSpec: { Image: 'x' } }),
      'mutually exclusive',
    ],
    [
      'another runtime',
      withPlugin({ remote: 'x' }, { Runtime: 'container' }),
      'requires the Runtime "plugin"',
    ],
    [
      'replicas',
      { ...withPlugin({ remote: 'x' }), Mode: { Replicated: { Replicas: 1 } } },
      'plugins must not use replicated mode',
    ],
  ];
  for (const [what, body, message] of refused) {
    it(`are refused with ${what}`, async () => {
      const answer = await api.call('POST', '/services/create', body);
      expect(answer.body).to.have.property('message').that.contains(message);
      expect(answer.status).to.equal(400);
    });
  }
});
