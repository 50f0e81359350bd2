import { expect } from 'chai';
import { TokenApi } from '../../access/tokens/testing/token-api.js';
import { deployments, historyOf } from './deployment-table.js';
import type { DeploymentDto } from './deployments.dto.js';

describe('the deployments API', () => {
  let api: TokenApi;
  let shop: string;
  const path = '/enxame/v1/stacks/shop/deployments';
  /** The service has no replicas, so the test does not need the leader's other loops. */
  const web = (container: object = {}, Name = 'shop_web') => ({
    spec: {
      Name,
      Mode: { Replicated: { Replicas: 0 } },
      TaskTemplate: {
        ContainerSpec: { Image: 'web:1', ...container },
        Networks: [{ Target: 'shop_default' }],
      },
    },
  });
  const call = async (token: string, line: string, body?: object) => {
    const { status, text } = await api.call(token, line, body);
    return { status, text, ...(JSON.parse(text) as DeploymentDto) };
  };

  beforeEach(async () => {
    api = await new TokenApi().start();
    shop = await api.token('deployer', { name: 'ci', stacks: ['shop'] });
    await api.networkOf('shop');
  });
  afterEach(() => api.close());

  it('runs one deployment of a stack at a time, and answers a repeated request with the same one', async () => {
    const request = { services: [web()], requestId: 'a', client: 'anna@laptop', commit: 'abc' };
    expect(await call(shop, `POST ${path}`, request)).to.include({
      status: 201,
      number: 1,
      author: 'token ci (anna@laptop)',
      commit: 'abc',
    });
    expect(await call(shop, `POST ${path}`, request)).to.include({ status: 201, number: 1 });
    const second = await call(shop, `POST ${path}`, { services: [web()] });
    expect([second.status, second.message]).to.deep.equal([
      409,
      'deployment 1 of shop by token ci (anna@laptop) is still running. Wait for it, or run "enxame stack cancel shop"',
    ]);
    await call(shop, `POST ${path}/latest/cancel`);
    expect(await call(shop, `GET ${path}/1?wait=60`)).to.include({ state: 'cancelled' });
    expect((await call(shop, `POST ${path}`, { services: [web()], basedOn: 0 })).status).to.equal(409);
    expect((await call(shop, `POST ${path}/1/cancel`)).message).to.include('has already ended');
  });

  it('gives the same deployment to a request and a repeat that arrive together', async () => {
    const request = { services: [web()], requestId: 'a' };
    const answers = await Promise.all([1, 2, 3].map(() => call(shop, `POST ${path}`, request)));
    for (const answer of answers) expect(answer).to.include({ status: 201, number: 1 });
  });

  describe('a requestId that is used again', () => {
    const container = {
      Image: `web:1@sha256:${'a'.repeat(64)}`,
      Env: ['V=1'],
      Mounts: [{ Type: 'volume', Source: 'shop_data', Target: '/data' }],
      Secrets: [{ SecretName: 'shop_key', File: { Name: 'key', UID: '0', GID: '0', Mode: 292 } }],
    };
    const service = (changes: object = {}, Networks = [{ Target: 'shop_net' }]) => {
      const { spec } = web({ ...container, ...changes });
      return { spec: { ...spec, UpdateConfig: {}, TaskTemplate: { ...spec.TaskTemplate, Networks } } };
    };
    const first = {
      requestId: 'a',
      services: [service()],
      networks: [{ Name: 'shop_net', Driver: 'overlay' }],
      secrets: [{ Name: 'shop_key', Data: 'YQ==' }],
    };
    const secrets = [{ Name: 'shop_key', Data: 'Yg==' }];
    const outcome = async (body: object, line = `POST ${path}`) => {
      const { status, number, message = '' } = await call(shop, line, body);
      return status === 409
        ? (/differs in (.*)\. Nothing/.exec(message)?.[1] ?? message)
        : (number ?? message);
    };
    beforeEach(async () => expect(await outcome(first)).to.equal(1));

    it('gets its deployment for a retry, whatever the cluster has added or changed since', async () => {
      await call(shop, `POST ${path}/1/cancel`);
      await call(shop, `GET ${path}/1?wait=10`);
      expect(await outcome({ services: [service({ Env: ['V=2'] })], secrets })).to.equal(2);
      for (const changes of [{}, { message: 'try 2' }, { services: [service({ Image: 'web:1' })] }])
        expect(await outcome({ ...first, ...changes })).to.equal(1);
    });

    it('is refused for a different request, and the answer names the difference', async () => {
      const cases: [object, string][] = [
        [{ services: [service({ Image: 'web:2' })] }, 'image of service shop_web'],
        [{ services: [service({ Image: `web:1@sha256:${'b'.repeat(64)}` })] }, 'image of service shop_web'],
        [{ services: [service({ Env: ['V=2'] })] }, 'env V of service shop_web'],
        [{ services: [service({ Env: [] })] }, 'env V of service shop_web'],
        [{ services: [service({}, [])] }, 'network shop_net of service shop_web'],
        [{ services: [service(), web({}, 'shop_db')] }, 'whether it has service shop_db'],
        [{ services: [] }, 'whether it has service shop_web'],
        [{ secrets }, 'the content of secret shop_key'],
        [{ remove: [{ kind: 'network', name: 'shop_net' }] }, '"remove"'],
        [{ commit: 'abc', onFailure: 'rollback' }, '"commit", "onFailure"'],
      ];
      for (const [changes, cause] of cases) expect(await outcome({ ...first, ...changes })).to.equal(cause);
      expect((await call(shop, 'POST /enxame/v1/stacks/shop/undo', { requestId: 'a' })).message).to.equal(
        'requestId "a" was already used for deployment 1 of shop, and this request differs in whether it is an undo. Nothing was changed. Send it with a new requestId',
      );
    });

    it('is refused for a different undo', async () => {
      await call(shop, `POST ${path}/1/cancel`);
      await call(shop, `GET ${path}/1?wait=10`);
      const { store } = api.local;
      const [row] = historyOf(store.view(), 'shop');
      await store.propose([deployments.patch(row!, { state: 'succeeded' })]);
      const undo = (body: object) => outcome({ requestId: 'b', ...body }, 'POST /enxame/v1/stacks/shop/undo');
      expect([await undo({ to: 1 }), await undo({ to: 1 })]).to.deep.equal([2, 2]);
      expect(await undo({ to: 2, withData: true })).to.equal('"to", "withData"');
    });
  });

  it("keeps a limited token to its stack and to its role's settings, and stores nothing of a refused request", async () => {
    const blog = await api.token('deployer', { stacks: ['blog'] });
    const secrets = [{ Name: 'shop_key', Data: 'YQ==' }];
    const statuses = [
      await call(shop, `POST ${path}`, { services: [web({ CapabilityAdd: ['CAP_SYS_ADMIN'] })], secrets }),
      await call(shop, `POST ${path}`, { services: [web({}, 'blog_web')] }),
      await call(shop, `POST ${path}`, { services: [web()], secrets: [{ Name: 'blog_key', Data: 'YQ==' }] }),
      await call(await api.token('operator'), `POST ${path}`, { services: [web()] }),
      await call(blog, `POST ${path}`, { services: [web()] }),
    ].map(({ status }) => status);
    expect(statuses).to.deep.equal([403, 403, 403, 403, 403]);
    expect(api.local.store.view().secrets.size).to.equal(0);

    await call(shop, `POST ${path}`, { services: [web()] });
    for (const line of [
      `GET ${path}`,
      `GET ${path}/1`,
      `POST ${path}/1/cancel`,
      'GET /enxame/v1/stacks/shop/undo',
      'POST /enxame/v1/stacks/shop/undo',
    ])
      expect((await call(blog, line)).status, line).to.equal(403);
    expect((await call(blog, 'GET /enxame/v1/stacks')).text).to.not.include('shop');
    const audit = await call(await api.token('admin'), 'GET /enxame/v1/audit');
    expect(audit.text).to.include('"object":"deployment 1 of stack shop"');
  });

  it('records only admitted specs, also of a service that seems unchanged', async () => {
    const deploy = (...Mounts: object[]) => call(shop, `POST ${path}`, { services: [web({ Mounts })] });
    const volume = (Labels: object) => ({
      Type: 'volume',
      Source: 'shop_data',
      Target: '/a',
      VolumeOptions: { Labels },
    });
    const first = volume({ a: '1,.VolumeOptions.Labels.b=2' });
    await api.local.call('POST', '/services/create', {
      ...web({ Mounts: [first] }).spec,
      Labels: { 'com.docker.stack.namespace': 'shop' },
    });
    const hidden = await deploy({ Type: 'bind', Source: '/etc', Target: '/a' }, first);
    expect([hidden.status, hidden.message]).to.deep.equal([
      400,
      'service shop_web: invalid TaskTemplate.ContainerSpec.Mounts[1].Target: duplicate mount point: /a',
    ]);

    // A plan shows these two mounts in the same way.
    expect((await deploy(volume({ a: '1', b: '2' }))).status).to.equal(201);
    const view = api.local.store.view();
    expect(historyOf(view, 'shop').at(-1)!.content.services[0]!.spec).to.deep.equal(
      view.serviceByName('shop_web')!.spec,
    );
  });

  it('shows no values of variables, secrets or logins', async () => {
    await api.local.call('POST', '/services/create', {
      ...web().spec,
      Labels: { 'com.docker.stack.namespace': 'shop' },
    });
    const registryAuth = btoa('{"username":"a","password":"hunter2"}');
    const services = [{ ...web({ Env: ['KEY=hunter2'], Args: ['--verbose'] }), registryAuth }];
    const { text } = await call(shop, `POST ${path}`, {
      services,
      secrets: [{ Name: 'shop_key', Data: btoa('hunter2') }],
    });
    expect(text)
      .to.include('env KEY')
      .and.include('--verbose')
      .and.not.match(/hunter2|aHVudGVy/);
    expect((await call(await api.token('viewer'), `GET ${path}`)).text)
      .to.include('env KEY')
      .and.not.match(/hunter2|verbose/);
  });
});
