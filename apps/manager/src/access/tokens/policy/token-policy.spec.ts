/** What operators, deployers and tokens of one stack may read and write, through the real controllers. */
import {
  clusterHealth,
  plainVolumeLabel,
  serviceLabels,
  tokenStackLabel,
  type ServiceSpec,
} from '#libs/model';
import { expect } from 'chai';
import { setTimeout as sleep } from 'node:timers/promises';
import { stackLabel } from '../../../api/routing/index.js';
import { migrate } from '../../../migrations/index.js';
import { auditTable } from '../audit/audit-table.js';
import { TokenApi, type Reply } from '../testing/token-api.js';

function spec(container: object = {}, task: object = {}, top: object = {}): object {
  return {
    Name: 'shop_web',
    TaskTemplate: {
      ContainerSpec: { Image: 'demo:1', ...container },
      Networks: [{ Target: 'shop_default' }],
      ...task,
    },
    ...top,
  };
}
const volume = (Source: string, more: object = {}): object =>
  spec({ Mounts: [{ Type: 'volume', Source, Target: '/d', ...more }] });
/** Adds the label that an admin must set to give the stack's tokens access to the service. */
const owned = (body: object): object => ({ ...body, Labels: { [tokenStackLabel]: 'shop' } });
const bindMounts = { Mounts: [{ Type: 'bind', Source: '/srv', Target: '/srv' }] };

const reserved: [string, object][] = [
  ['a bind mount', spec(bindMounts)],
  ['a bind mount', spec({ Mounts: [{ Source: '/srv', Target: '/srv' }] })],
  ['a bind mount', spec({ mounts: [{ type: 'BIND', source: '/srv', target: '/srv' }] })],
  [
    'the volume driver option',
    volume('shop_d', { VolumeOptions: { DriverConfig: { Options: { o: 'bind', device: '/srv' } } } }),
  ],
  ['the volume driver nfs', volume('shop_d', { VolumeOptions: { DriverConfig: { Name: 'nfs' } } })],
  [
    'this tmpfs option',
    spec({ Mounts: [{ Type: 'tmpfs', Target: '/t', TmpfsOptions: { Options: [['dev']] } }] }),
  ],
  ['the label com.enxame.host-config', spec({ Labels: { 'com.enxame.host-config': '{"Privileged":true}' } })],
  [
    'the setting MaskedPaths',
    spec({ Labels: { 'com.enxame.host-config': '{"ShmSize":1,"MaskedPaths":[]}' } }),
  ],
  ['the setting IpcMode', spec({ Labels: { 'com.enxame.host-config': '{"IpcMode":"host"}' } })],
  ['not a JSON object', spec({ Labels: { 'com.enxame.host-config': '{' } })],
  ['the added capability SYS_ADMIN', spec({ CapabilityAdd: ['CHOWN', 'SYS_ADMIN'] })],
  ['the added capability ALL', spec({ CapabilityAdd: ['ALL'] })],
  ['the seccomp mode unconfined', spec({ Privileges: { Seccomp: { Mode: 'unconfined' } } })],
  ['the seccomp mode custom', spec({ Privileges: { Seccomp: { Mode: 'custom', Profile: 'e30=' } } })],
  ['the AppArmor mode disabled', spec({ Privileges: { AppArmor: { Mode: 'disabled' } } })],
  ['SELinux options', spec({ Privileges: { SELinuxContext: { Disable: true } } })],
  ['a field that is reserved for admins', spec({ Privileges: { CredentialSpec: { File: 'x' } } })],
  ['the sysctl kernel.core_pattern', spec({ Sysctls: { 'kernel.core_pattern': 'x' } })],
  ['the ulimit rtprio', spec({ Ulimits: [{ Name: 'rtprio', Soft: 9, Hard: 9 }] })],
  ['a negative OOM score', spec({ OomScoreAdj: -1_000 })],
  ['the network host', spec({}, { Networks: [{ Target: 'host' }] })],
  ['the network host', spec({}, { Networks: [] }, { Networks: [{ Target: 'host' }] })],
  ['the network shop_lan', spec({}, { Networks: [{ Target: 'shop_lan' }] })],
  ['the log driver syslog', spec({}, { LogDriver: { Name: 'syslog' } })],
  [
    'the published port 22',
    spec({}, {}, { EndpointSpec: { Ports: [{ TargetPort: 22, PublishedPort: 22 }] } }),
  ],
  [
    'plugin',
    { Name: 'shop_web', TaskTemplate: { Runtime: 'plugin', PluginSpec: { remote: 'example/plugin' } } },
  ],
];

describe('what a token may write', function () {
  this.timeout(60_000);
  let api: TokenApi;
  let deployer: string;
  let ofShop: string;
  beforeEach(async () => {
    api = await new TokenApi().start();
    deployer = await api.token('deployer');
    ofShop = await api.token('deployer', { stacks: ['shop'] });
    await api.networkOf('shop');
  });
  afterEach(() => api.close());

  async function asRoot(path: string, body: object): Promise<string> {
    const reply = await api.local.call('POST', path, body);
    expect(reply.status, JSON.stringify(reply.body)).to.be.below(300);
    const { ID, Id } = reply.body as { ID?: string; Id?: string };
    return ID ?? Id ?? '';
  }
  const stored = (): ServiceSpec => api.local.store.view().serviceByName('shop_web')!.spec;
  const updatePath = (): string =>
    `/services/shop_web/update?version=${api.local.store.view().serviceByName('shop_web')?.version}`;
  const create = (token: string, body: object): Promise<Reply> =>
    api.call(token, 'POST /services/create', body);
  const update = (token: string, body: object, query = ''): Promise<Reply> =>
    api.call(token, `POST ${updatePath()}${query}`, body);
  function expectRefusal({ status, text }: Reply, reason: string): void {
    expect({ status, text }).to.deep.include({ status: 403 }, text);
    expect(text).to.include(reason);
  }

  it('rejects settings that would give root access, on create, update and rollback', async () => {
    await asRoot('/networks/create', { Name: 'shop_lan', Driver: 'macvlan', Scope: 'swarm' });
    for (const [reason, body] of reserved) expectRefusal(await create(deployer, body), reason);
    expect((await create(deployer, spec())).status).to.equal(201);
    for (const [reason, body] of reserved) expectRefusal(await update(deployer, body), reason);
    await asRoot(updatePath(), spec(bindMounts));
    await asRoot(updatePath(), spec());
    for (const token of [deployer, await api.token('operator')])
      expectRefusal(await update(token, spec(), '&rollback=previous'), 'a bind mount');
    expect((await update(await api.token('admin'), spec(), '&rollback=previous')).status).to.equal(200);
  });

  it("keeps a stack's token out of a service that only shares its prefix, but not out of its own", async () => {
    await asRoot('/services/create', spec({}, {}, { Name: 'shop_other' }));
    expect((await create(ofShop, spec())).status).to.equal(201);
    expect((await update(ofShop, spec({ Env: ['A=1'] }))).status).to.equal(200);
    expect(stored().Labels).to.deep.equal({ [tokenStackLabel]: 'shop' });
    expect((await api.call(ofShop, 'GET /services')).text)
      .to.contain('shop_web')
      .and.not.contain('shop_other');
    for (const request of [
      'GET /services/shop_other',
      'GET /services/shop_other/logs?stdout=1',
      'GET /enxame/v1/events?service=shop_other',
      'DELETE /services/shop_other',
    ])
      expectRefusal(
        await api.call(ofShop, request),
        'service shop_other is outside that scope: it is in no stack',
      );
  });

  describe('a stored service without an owner label', () => {
    const read = async (): Promise<number> => {
      await migrate(api.local.store);
      return (await api.call(ofShop, 'GET /services/shop_web')).status;
    };
    /** Sets who created the service. Without `author`, simulates a history that has lost the first spec. */
    async function setCreator(author?: string): Promise<void> {
      const { id, createdAtMs: atMs } = api.local.store.view().serviceByName('shop_web')!;
      const release = { number: author ? 1 : 12, atMs, author: author ?? 'root' };
      await api.local.store.propose([{ op: 'patch', table: 'services', id, fields: { release } }]);
    }
    beforeEach(async () => {
      await api.token('deployer', { name: 'ci', stacks: ['shop'] });
      await api.token('deployer', { name: 'all' });
      await asRoot('/services/create', spec());
    });

    it("stays with the stack if its history names the stack's token, until an admin removes the label", async () => {
      for (const author of ['root', 'token all', 'token removed']) {
        await setCreator(author);
        expect(await read(), author).to.equal(403);
      }
      await setCreator('token ci');
      expect(await read()).to.equal(200);
      const operator = await api.token('operator', { stacks: ['shop'] });
      const scaled = spec({}, {}, { Mode: { Replicated: { Replicas: 2 } } });
      expect((await update(operator, scaled)).status).to.equal(200);
      expect((await update(ofShop, spec({ Env: ['A=1'] }))).status).to.equal(200);
      expect(stored().Labels).to.deep.equal({ [tokenStackLabel]: 'shop' });
      await asRoot(updatePath(), spec());
      expect(await read()).to.equal(403);
    });

    it('stays with the stack if only the audit log names that token', async () => {
      await setCreator();
      const { createdAtMs } = api.local.store.view().serviceByName('shop_web')!;
      const request = { method: 'POST', path: '/services/create', object: 'service shop_web', status: 201 };
      const readAfter = async (id: string, atMs: number): Promise<number> => {
        const entry = { id, atMs, token: 'ci', role: 'deployer', manager: 'node-1', ...request } as const;
        await api.local.store.propose([auditTable.put(entry)]);
        return read();
      };
      // Root's own entry for the creation must be stored first.
      const isStored = () =>
        [...auditTable.rows(api.local.store.view()).all()].some(({ object }) => object === request.object);
      while (!isStored()) await sleep(20);
      expect(await read()).to.equal(403);
      expect(await readAfter('8', createdAtMs - 3_600_000)).to.equal(403);
      expect(await readAfter('9', createdAtMs)).to.equal(200);
    });
  });

  it("keeps the label of a stack's tokens when root rolls back to a spec without it", async () => {
    await asRoot('/services/create', spec());
    await asRoot(updatePath(), owned(spec({ Image: 'demo:2' })));
    await asRoot(`${updatePath()}&rollback=previous`, spec());
    expect(stored().TaskTemplate.ContainerSpec?.Image).to.equal('demo:1');
    expect(stored().Labels).to.deep.equal({ [tokenStackLabel]: 'shop' });
  });

  it("keeps a stack's token off the ingress network, unless its service is there already", async () => {
    const shared = (container = {}): object => spec(container, { Networks: [] });
    expectRefusal(await create(ofShop, shared()), 'namespace=shop shop_default');
    expect((await create(ofShop, spec())).status).to.equal(201);
    expectRefusal(await update(ofShop, shared()), 'without a network');
    expect((await update(deployer, shared())).status).to.equal(200);
    expect((await update(ofShop, shared({ Image: 'demo:2' }))).status).to.equal(200);
    expectRefusal(await update(ofShop, shared({ Hostname: 'api.example.com' })), 'without a network');
  });

  const onPort80 = spec({}, {}, { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 80 }] } });

  it("does not let a stack's token publish the ports of a disabled gateway", async () => {
    expect((await api.local.call('PATCH', '/enxame/v1/gateway', { enabled: false })).status).to.equal(200);
    expectRefusal(await create(ofShop, onPort80), 'may not publish port 80');
  });

  it('warns a deployer that scales or resends a stored spec which it could not create', async () => {
    await create(ofShop, spec());
    for (const [body, answer] of [
      [spec(), '"Warnings":null'],
      [spec(bindMounts), 'could not create it again: it may not use a bind mount'],
      [onPort80, 'could not create it again: it may not publish port 80'],
    ] as const) {
      await asRoot(updatePath(), owned(body));
      for (const Replicas of [1, 0]) {
        const { status, text } = await update(ofShop, { ...body, Mode: { Replicated: { Replicas } } });
        expect(status, text).to.equal(200);
        expect(text).to.include(answer);
      }
    }
  });

  it('lets only an admin set, change or remove a label that is declared for admins', async () => {
    // No real label requires the admin role yet, so this test changes the role of one.
    const label = serviceLabels.compose.aliases;
    const { name, role } = label;
    const labelled = (text: string, container = {}) => spec(container, {}, { Labels: { [name]: text } });
    Object.assign(label, { role: 'admin' });
    try {
      expectRefusal(await create(deployer, labelled('a')), name);
      await asRoot('/services/create', labelled('a'));
      await asRoot(updatePath(), labelled('b'));
      for (const body of [labelled('a'), spec()]) expectRefusal(await update(deployer, body), name);
      expectRefusal(await update(deployer, spec(), '&rollback=previous'), name);
      expect((await update(deployer, labelled('b', { Image: 'demo:2' }))).status).to.equal(200);
    } finally {
      Object.assign(label, { role });
    }
  });

  it('accepts a hardened service, and has the node check its named volumes', async () => {
    const container = {
      Labels: { 'com.enxame.host-config': '{"ShmSize":268435456,"CpusetCpus":"0-1"}' },
      CapabilityDrop: ['ALL'],
      CapabilityAdd: ['CAP_NET_BIND_SERVICE'],
      Privileges: { NoNewPrivileges: true, SELinuxContext: null },
      Sysctls: { 'net.core.somaxconn': '1024' },
      Ulimits: [{ Name: 'nofile', Soft: 9, Hard: 9 }],
      Mounts: [
        { Type: 'volume', Source: '{{.Service.Name}}-{{.Task.Slot}}', Target: '/d' },
        { Type: 'tmpfs', Target: '/t' },
      ],
    };
    const body = spec(container, { LogDriver: { Name: 'local', Options: { 'max-size': '1m' } } });
    expect((await create(ofShop, body)).status).to.equal(201);
    expect(stored().TaskTemplate.ContainerSpec?.Mounts?.[0]?.VolumeOptions?.Labels).to.have.property(
      plainVolumeLabel,
    );
    const { size } = api.local.store.view().revisions;
    expect((await update(ofShop, body)).status).to.equal(200);
    expect(api.local.store.view().revisions.size, 'the same spec restarts nothing').to.equal(size);
  });

  it('lets an operator scale and restart any service and change nothing else', async () => {
    await asRoot('/services/create', spec({ ...bindMounts, Env: ['KEY=hunter2'] }));
    const operator = await api.token('operator');
    for (const [token, Replicas] of [
      [operator, 3],
      [deployer, 0],
    ] as const) {
      const { Spec: shown } = JSON.parse((await api.call(token, 'GET /services/shop_web')).text) as {
        Spec: ServiceSpec;
      };
      const withContainer = (more: object): object => ({
        ...shown,
        TaskTemplate: {
          ...shown.TaskTemplate,
          ContainerSpec: { ...shown.TaskTemplate.ContainerSpec, ...more },
        },
      });
      for (const more of [{ Image: 'other:1' }, { Env: ['KEY=new'] }, { Args: ['sh'] }])
        expectRefusal(
          await update(token, withContainer(more)),
          token === operator ? 'may only scale' : 'a bind mount',
        );
      if (token === operator)
        expectRefusal(await update(token, withContainer({ Env: ['KEY=hunter2'] })), 'may only scale');
      const TaskTemplate = { ...shown.TaskTemplate, Resources: {}, ForceUpdate: Replicas + 1 };
      expect(
        (await update(token, { ...shown, TaskTemplate, Mode: { Replicated: { Replicas } } })).status,
      ).to.equal(200);
      expect(stored().Mode).to.deep.equal({ Replicated: { Replicas } });
      expect(stored().TaskTemplate.ForceUpdate).to.equal(Replicas + 1);
      expect(stored().TaskTemplate.ContainerSpec?.Env).to.deep.equal(['KEY=hunter2']);
    }
  });

  it("does not let a stack's token publish the gateway's ports, unless an admin gave them to the service", async () => {
    const publishing = (port: object, container = {}) =>
      spec(container, {}, { EndpointSpec: { Ports: [{ TargetPort: 8080, PublishedPort: 443, ...port }] } });
    for (const port of [
      {},
      { PublishedPort: 80 },
      { PublishMode: 'host' },
      { Protocol: 'TCP' },
      { Protocol: '' },
    ])
      expectRefusal(await create(ofShop, publishing(port)), 'may not publish port');
    expect((await create(ofShop, publishing({ Protocol: 'udp' }))).status).to.equal(201);
    expectRefusal(await update(ofShop, publishing({})), 'may not publish port 443');
    await asRoot(updatePath(), owned(publishing({})));
    expect((await update(ofShop, publishing({}, { Image: 'demo:2' }))).status).to.equal(200);
    await asRoot(updatePath(), owned(spec()));
    expectRefusal(await update(ofShop, spec(), '&rollback=previous'), 'may not publish port 443');
  });

  it("refuses to tie another stack's volume to the token's own", async () => {
    const Labels = { 'enxame.volumes': 'pinned', 'enxame.volumes.together': 'shop_d,blog_d' };
    expectRefusal(await create(ofShop, spec({}, {}, { Labels })), 'volume blog_d does not start with');
  });

  it('keeps a stored login for the registry that it was given for', async () => {
    const auth = { username: 'admin', password: 'hunter2' };
    const headers = { 'x-registry-auth': Buffer.from(JSON.stringify(auth)).toString('base64url') };
    await api.local.call('POST', '/services/create', owned(spec({ Image: 'first.test/app:1' })), headers);
    const loginAfter = async (Image: string, query = '') => {
      const { status, text } = await update(ofShop, spec({ Image }), query);
      expect(status, text).to.equal(200);
      const view = api.local.store.view();
      return [
        view.revisions.get(view.serviceByName('shop_web')!.revisionId)?.registryAuth,
        text.includes('the stored login is for first.test'),
      ];
    };
    expect(await loginAfter('second.test/app:1')).to.deep.equal([undefined, true]);
    expect(await loginAfter('first.test/app:2')).to.deep.equal([auth, false]);
    expect(await loginAfter('unused', '&rollback=previous')).to.deep.equal([undefined, false]);
    expect(await loginAfter('first.test:5000/app:2', '&registryAuthFrom=previous-spec')).to.deep.equal([
      undefined,
      true,
    ]);
  });

  it('hides values from viewers and operators, and join tokens from all but admins', async () => {
    const task = { LogDriver: { Name: 'fluentd', Options: { tag: 'hunter2' } } };
    await asRoot('/services/create', spec({ Env: ['KEY=hunter2'] }, task));
    const Options = { password: 'hunter2' };
    await asRoot('/networks/create', { Name: 'n', Driver: 'overlay', Options, IPAM: { Options } });
    const Labels = { 'com.enxame.host-config': JSON.stringify({ LogConfig: { Config: Options } }) };
    await asRoot(
      updatePath(),
      spec({ Env: ['KEY=hunter2=2'], Labels }, { Networks: [{ Target: 'n', DriverOpts: Options }] }),
    );
    await asRoot('/configs/create', { Name: 'c', Data: Buffer.from('hunter2').toString('base64') });
    await addTask('shop_web');
    for (const role of ['viewer', 'operator', 'deployer', 'admin'] as const) {
      const token = await api.token(role);
      for (const path of [
        '/services',
        '/services/shop_web',
        '/tasks',
        '/tasks/task-of',
        '/configs',
        '/configs/c',
        // An admin's request for networks goes to the agent.
        ...(role === 'admin' ? [] : ['/networks', '/networks/n']),
        '/volumes',
      ]) {
        const { status, text } = await api.call(token, `GET ${path}`);
        expect([status, /hunter2|aHVudGVy/.test(text)], `${role} ${path}`).to.deep.equal([
          200,
          ['deployer', 'admin'].includes(role),
        ]);
      }
      expect((await api.call(token, 'GET /swarm')).text.includes('SWMTKN')).to.equal(role === 'admin');
    }
  });

  async function addTask(name: string): Promise<void> {
    const { id: serviceId, revisionId } = api.local.store.view().serviceByName(name)!;
    const status = {
      state: 'running',
      atMs: 0,
      message: '',
      container: { id: `container-of-${name}`, pid: 1 },
    };
    const object = {
      id: `task-of-${name}`,
      serviceId,
      revisionId,
      slot: 1,
      nodeId: 'n',
      networks: [],
      desiredState: 'running',
      status,
    };
    await api.local.store.propose([{ op: 'put', table: 'tasks', object: object as never }]);
  }

  it("keeps a stack's token away from other stacks", async () => {
    const Labels = { [stackLabel]: 'shop_eu' };
    const payload = { Name: 'shop_eu_key', Labels, Data: 'eA==' };
    const [SecretID, ConfigID] = [
      await asRoot('/secrets/create', payload),
      await asRoot('/configs/create', payload),
    ];
    await asRoot('/networks/create', { Name: 'shop_eu_net', Driver: 'overlay', Labels });
    await asRoot('/services/create', { ...volume('shop_shared'), Name: 'shop_eu_db', Labels });
    await addTask('shop_eu_db');
    for (const list of ['services', 'tasks', 'secrets', 'configs'])
      expect((await api.call(ofShop, `GET /${list}`)).text, list).to.equal('[]');
    expect((await api.call(ofShop, 'GET /networks')).text)
      .to.include('shop_default')
      .and.not.include('shop_eu');
    for (const list of ['services', 'tasks'])
      expect((await api.call(ofShop, `GET /enxame/v1/${list}`)).text).to.include('"items":[]');
    for (const line of [
      ...[
        'services/shop_eu_db',
        'secrets/shop_eu_key',
        'configs/shop_eu_key',
        'networks/shop_eu_net',
      ].flatMap((path) => [`GET /${path}`, `DELETE /${path}`]),
      ...[
        'services/shop_eu_db/logs',
        'tasks/task-of',
        'tasks/task-of/logs',
        'containers/container-of/json',
        'containers/container-of/logs',
      ].map((path) => `GET /${path}`),
      'POST /containers/container-of/exec',
    ])
      expectRefusal(await api.call(ofShop, line), 'is outside that scope');
    expectRefusal(
      await api.call(ofShop, 'POST /services/shop_eu_db/update?version=1', spec()),
      'is outside that scope',
    );
    expectRefusal(await api.call(ofShop, 'GET /enxame/v1/stats?of=cluster'), 'covers the whole cluster');
    const near = spec({}, {}, { Labels: { [stackLabel]: 'shop', 'enxame.near': 'shop_eu_db' } });
    expectRefusal(
      await api.call(ofShop, 'POST /enxame/v1/placement/check', { services: [near] }),
      'shop_eu_db is outside that scope',
    );
    const File = { Name: 'f' };
    for (const [reason, body] of [
      ['secret shop_eu_key is outside', spec({ Secrets: [{ SecretID, SecretName: 'shop_mine', File }] })],
      ['config shop_eu_key is outside', spec({ Configs: [{ ConfigID, ConfigName: 'shop_mine', File }] })],
      ['network shop_eu_net is outside', spec({}, { Networks: [{ Target: 'shop_eu_net' }] })],
      [
        'service shop_eu_db is outside',
        spec({}, {}, { Labels: { [stackLabel]: 'shop', 'enxame.depends-on': 'eu_db' } }),
      ],
      ['belongs to stack shop_eu', volume('shop_eu_data')],
      ['does not start with', volume('data')],
      ["a service outside the token's stacks uses it", volume('shop_shared')],
      ["a service outside the token's stacks uses it", volume('shop_{{.Node.Hostname}}')],
      ...['snapshot-1', 'replaced-1', 'diverged-1', 'standby-1', 'standby-1-replaced-{{.Task.Slot}}'].map(
        (copy) => ["a service outside the token's stacks uses it", volume(`shop_shared-${copy}`)] as const,
      ),
      ['allowed placeholders', volume('shop_{{index .Service.Labels "x"}}')],
      ['belongs to stack shop_eu', spec({ Image: 'registry.test:5000/shop_eu_db:1' })],
      ['belongs to stack shop_eu', spec({ Mounts: [{ Type: 'image', Source: 'shop_eu_db', Target: '/i' }] })],
      ['cannot check which stack owns the image', spec({ Image: '0123abcd' })],
      ['does not start with', spec({}, {}, { Name: 'db', Labels: { [stackLabel]: 'shop' } })],
      ['is outside that scope', spec({}, {}, { Labels })],
    ] as const)
      expectRefusal(await create(ofShop, body), reason);
    await create(ofShop, spec());
    expectRefusal(await update(ofShop, spec({}, {}, { Labels })), 'is outside that scope');
    expectRefusal(
      await api.call(ofShop, 'POST /secrets/create', { Name: 'shop_eu_new', Data: 'eA==' }),
      'belongs to stack shop_eu',
    );
  });

  it('denies a deployer the volumes, images and containers of a privileged service', async () => {
    const Mounts = [...bindMounts.Mounts, { Type: 'volume', Source: 'scripts', Target: '/scripts' }];
    await asRoot('/services/create', spec({ Image: 'proxy:3', Mounts }, {}, { Name: 'proxy' }));
    await addTask('proxy');
    expectRefusal(
      await create(deployer, volume('scripts')),
      'service proxy uses it and has a setting that needs the admin role: a bind mount',
    );
    for (const line of ['POST /build?t=docker.io/library/proxy:4', 'POST /images/proxy/push'])
      expectRefusal(await api.call(deployer, line), 'service proxy uses it');
    for (const verb of ['exec', 'attach'])
      expectRefusal(
        await api.call(deployer, `POST /containers/container-of-proxy/${verb}`),
        'a container that has a bind mount',
      );
  });

  it('protects the images of older specs in the history, because an undo can bring them back', async () => {
    await asRoot('/services/create', spec({ Image: 'tools:1', ...bindMounts }));
    for (const Image of ['other:1', 'other:2']) await asRoot(updatePath(), spec({ Image, ...bindMounts }));
    expectRefusal(await api.call(deployer, 'POST /build?t=tools:1'), 'service shop_web uses it');
  });

  it("lets a deployer build an image whose earlier spec names a removed network, but not the host's", async () => {
    const on = (Target: string) => spec({ Image: 'tools:1' }, { Networks: [{ Target }] });
    await asRoot('/networks/create', { Name: 'shop_old', Driver: 'overlay' });
    await asRoot('/services/create', on('shop_old'));
    await asRoot(updatePath(), spec({ Image: 'tools:1' }));
    const { id } = api.local.store.view().networkByName('shop_old')!;
    await api.local.store.propose([{ op: 'delete', table: 'networks', id }]);
    expect((await api.call(deployer, 'POST /build?t=tools:1')).status).not.to.equal(403);
    await asRoot(updatePath(), on('host'));
    expectRefusal(await api.call(deployer, 'POST /build?t=tools:1'), 'the network host');
  });

  it('has the node check a volume that a rollback mounts again', async () => {
    await asRoot('/services/create', volume('shop_host'));
    await asRoot(updatePath(), spec());
    expect((await update(deployer, spec(), '&rollback=previous')).status).to.equal(200);
    const [mount] = stored().TaskTemplate.ContainerSpec?.Mounts ?? [];
    expect(mount?.VolumeOptions?.Labels).to.have.property(plainVolumeLabel);
  });

  it("shows a failed task's output to operators, but not to viewers", async () => {
    const healthFor = async (token: string) => (await api.call(token, `GET ${clusterHealth}`)).text;
    expect(await healthFor(await api.token('operator'))).to.include('hunter2');
    expect(await healthFor(await api.token('viewer'))).to.equal(
      '{"services":[{"tasks":[{"healthCheck":{"exitCode":1,"output":""}}]}]}\n',
    );
  });

  it('allows only plain overlay networks', async () => {
    const network = (more: object): Promise<Reply> =>
      api.call(deployer, 'POST /networks/create', { Name: 'n', Driver: 'overlay', ...more });
    expectRefusal(await network({ Driver: 'macvlan' }), 'the network driver macvlan');
    expectRefusal(await network({ IPAM: { Config: [{ Subnet: '192.168.7.0/24' }] } }), 'a custom subnet');
    expectRefusal(await api.call(deployer, 'DELETE /networks/ingress'), 'the ingress network');
    expect((await network({ Attachable: true })).status).to.equal(201);
  });

  it('confines builds', async () => {
    for (const [query, reason] of [
      ['networkmode=host', 'networkmode'],
      ['securityopt=["seccomp=unconfined"]', 'securityopt'],
      ['cgroupparent=/', 'cgroupparent'],
      ['remote=context', 'remote'],
      ['enxame-confined={"token":"other"}', 'enxame-confined'],
      ['version=2', 'DOCKER_BUILDKIT=0'],
      ['t=shop_web&t=nginx', 'does not start with'],
    ] as const)
      expectRefusal(await api.call(ofShop, `POST /build?${encodeURI(query)}`), reason);
    expectRefusal(
      await api.call(ofShop, 'POST /images/create?fromImage=docker.io/moby/buildkit'),
      'DOCKER_BUILDKIT=0',
    );
    await api.call(ofShop, 'POST /v1.41/build?t=shop_web:1&enxame-confined=&cgroupparent=');
    const confinement = '{"token":"deployer-2","scope":{"own":["shop"],"known":["shop"]}}';
    expect(api.atAgent.map(decodeURIComponent)).to.deep.equal([
      `POST /v1.41/build?t=shop_web:1&enxame-confined=${confinement}`,
    ]);
  });
});
