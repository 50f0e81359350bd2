/**
 * Tests routes and the gateway's settings through the real controllers, and the items that the leader derives from them
 * for the nodes.
 */
import {
  type AssignmentItem,
  type Change,
  type Node,
  type NodeId,
  type ServiceId,
  type TaskId,
} from '#libs/model';
import { expect } from 'chai';
import { stackLabel } from '../../api/routing/index.js';
import { managerId, workerId } from '../../api/testing/test-api.js';
import { Audience } from '../../cluster/sessions/audience.js';
import { TokenApi } from '../../access/tokens/testing/token-api.js';
import { gatewayItemKinds } from './gateway-items.js';
import { settingsId, traefikConfig, traefikTable } from './gateway-settings.js';
import type { RouteListDto } from './gateway.dto.js';
import { withClosedPort } from './route-listeners.js';

type Labels = Record<string, string>;

const router = (rule: string, more: Labels = {}): Labels => ({
  'traefik.enable': 'true',
  'traefik.http.routers.r.rule': rule,
  ...Object.fromEntries(Object.entries(more).map(([name, value]) => [`traefik.http.${name}`, value])),
});
const ownHost = 'Host(`shop.test`)';

describe('the gateway on a manager', function () {
  this.timeout(120_000);
  let api: TokenApi;
  let tokens: Record<'admin' | 'deployer' | 'shop', string>;
  let taskCount = 0;
  const view = () => api.local.store.view();
  const idOf = (name: string) => view().serviceByName(name)?.id as ServiceId;
  const propose = (...changes: Change[]) => api.local.store.propose(changes);

  /** Creates or updates a service. */
  async function deploy(Name: string, Labels: Labels, token = tokens.admin, more: object = {}) {
    const known = view().serviceByName(Name);
    const path = known ? `${known.id}/update?version=${known.version}` : 'create';
    const Networks = token === tokens.shop ? [{ Target: 'shop_default' }] : [];
    const spec = { Name, Labels, Networks, TaskTemplate: { ContainerSpec: { Image: 'demo:1' } }, ...more };
    const { status, text } = await api.call(token, `POST /v1.50/services/${path}`, spec);
    return { status, ...(JSON.parse(text) as { Warnings?: string[] | null; message?: string }) };
  }

  const routes = async (token = tokens.admin) =>
    JSON.parse((await api.call(token, 'GET /enxame/v1/routes')).text) as RouteListDto;
  const states = async () =>
    (await routes()).items.map(({ service, rule, state }) => `${service} ${rule} ${state}`);
  const configure = (change: object) => api.call(tokens.admin, 'PATCH /enxame/v1/gateway', change);

  function changeNode(id: NodeId, description: Partial<Node['description']>): Promise<unknown> {
    const node = view().nodes.get(id) as Node;
    return propose({
      op: 'patch',
      table: 'nodes',
      id,
      fields: { description: { ...node.description, ...description } },
    });
  }

  function runTask(service: string, exposedPorts: number[]): Promise<unknown> {
    const { id: serviceId, revisionId } = view().serviceByName(service) ?? ({} as never);
    const status = {
      state: 'running',
      atMs: 0,
      message: '',
      container: { id: 'c' as never, pid: 1, exposedPorts },
    } as const;
    const networks = [{ networkId: 'n' as never, address: '10.0.0.9' }];
    const task = {
      id: `task${++taskCount}` as TaskId,
      serviceId,
      revisionId,
      slot: 1,
      nodeId: workerId,
      networks,
      status,
    };
    return propose({
      op: 'put',
      table: 'tasks',
      object: { ...task, desiredState: 'running', cause: 'create' },
    });
  }

  before(async () => {
    api = await new TokenApi().start();
    const [admin, deployer] = [await api.token('admin'), await api.token('deployer')];
    tokens = { admin, deployer, shop: await api.token('deployer', { stacks: ['shop'] }) };
    await api.networkOf('shop');
  });
  after(() => api.close());
  afterEach(async () => {
    await propose(
      ...Array.from(view().services.all(), ({ id }): Change => ({ op: 'delete', table: 'services', id })),
    );
    await configure({ enabled: true, traefikLabels: false });
  });

  it('keeps a host name with the service that claimed it first, even against an older service', async () => {
    await deploy('old', {});
    await deploy('first', { 'enxame.http': 'a.test' });
    const taken = ['a.test is already used by service first'];
    expect((await deploy('second', { 'enxame.http': 'a.test' })).Warnings).to.deep.equal(taken);
    expect((await deploy('old', { 'enxame.http': 'a.test' })).Warnings).to.deep.equal(taken);
    await propose({ op: 'delete', table: 'services', id: idOf('first') });
    expect(await states()).to.deep.equal(['old a.test refused', 'second a.test no-tasks']);
  });

  it("reports when it cannot determine the port, and shows the nodes' errors", async () => {
    await deploy('web', { 'enxame.http': 'a.test' });
    await runTask('web', [80, 443]);
    for (const id of [managerId, workerId])
      await changeNode(id, { gateway: { ports: [], errors: ['port 80 is in use'] } });
    const { items, problems } = await routes();
    expect(items[0]).to.deep.include({
      urls: ['https://a.test'],
      state: 'no-tasks',
      errors: ['the image exposes several ports (80, 443). Set the label enxame.http.port'],
    });
    expect(problems).to.deep.equal([{ message: 'port 80 is in use', nodes: ['node-1', 'node-2'] }]);
    await deploy('web', { 'enxame.http': 'a.test', 'enxame.http.port': '80' });
    expect((await routes()).items[0]).to.deep.include({ state: 'active', tasks: 1, errors: [] });
    expect(await routes(tokens.shop)).to.deep.include({ items: [], problems: [] });
  });

  it("says why no gateway listens on a route's port", async () => {
    await deploy('web', { 'enxame.http': 'a.test' });
    const withReports = async (first: Node['description']['gateway'], second: typeof first) => {
      await changeNode(managerId, { gateway: first });
      await changeNode(workerId, { gateway: second });
      return (await routes()).items[0]!.noGateway;
    };
    const onlyHttp = { ports: [80], errors: ['port 443 is in use'] };
    expect(await withReports(onlyHttp, undefined)).to.equal('starting');
    expect(await withReports(onlyHttp, onlyHttp)).to.equal('down');
    expect(await withReports(onlyHttp, { ports: [80, 443] })).to.equal(undefined);
    await configure({ enabled: false });
    expect((await routes()).items[0]!.noGateway).to.equal('disabled');
  });

  it("reports a route's port as closed only if a task is known not to listen there", async () => {
    await deploy('web', { 'enxame.http': 'a.test', 'enxame.http.port': '80' });
    await runTask('web', []);
    const [route] = (await routes()).items;
    const closedPort = async (listeners?: object[]) =>
      (await withClosedPort({ call: async () => ({ body: { listeners } }) as never }, view(), route!))
        .closedPort;
    expect(await closedPort([{ port: 80, isLoopback: false }])).to.equal(undefined);
    expect(await closedPort(undefined)).to.equal(undefined);
    expect(
      await closedPort([
        { port: 80, isLoopback: true },
        { port: 81, isLoopback: false },
      ]),
    ).to.equal(80);
    expect(await closedPort([])).to.equal(80);
  });

  it('warns both sides when a service publishes a port of the gateway', async () => {
    const publishing = { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 80 }] } };
    const conflict = ['service traefik publishes port 80, so the gateway cannot serve routes on that port'];
    expect((await deploy('traefik', {}, tokens.admin, publishing)).Warnings).to.equal(null);
    expect((await deploy('web', { 'enxame.http': 'a.test' })).Warnings).to.deep.equal(conflict);
    expect((await deploy('traefik', { x: 'y' }, tokens.admin, publishing)).Warnings).to.deep.equal(conflict);
  });

  it('refuses guards and redirects that would not work', async () => {
    const site = { 'enxame.http': 'a.test' };
    const refusals: [Labels, string][] = [
      [{ 'enxame.http.auth': 'users' }, 'enxame.http, which is not set'],
      [{ ...site, 'enxame.http.auth': 'me:password' }, 'auth=...: expected the name of a secret'],
      [{ ...site, 'enxame.http.redirect-from': 'A.test' }, 'a.test is also in enxame.http'],
      [{ 'enxame.http': '*', 'enxame.http.redirect-from': 'a.test' }, 'to redirect to'],
    ];
    for (const [labels, reason] of refusals) expect((await deploy('web', labels)).message).to.include(reason);
  });

  describe("reading Traefik's service", () => {
    const guarded = { Args: ['--entrypoints.web.address=:80', '--entrypoints.web.http.middlewares=login'] };
    const running = (container: object) => ({
      TaskTemplate: { ContainerSpec: { Image: 'traefik:3', ...container } },
    });
    const read = (body: object = {}) => api.call(tokens.admin, 'PUT /enxame/v1/gateway/traefik', body);
    const source = () => traefikConfig(view()).service?.name;
    afterEach(() => propose(traefikTable.delete(settingsId)));

    it("changes nothing until Traefik's configuration file has been read", async () => {
      const Mounts = [{ Type: 'bind', Source: '/srv/t.yml', Target: '/traefik.yml' }];
      await deploy('edge', {}, tokens.admin, running({ Mounts }));
      expect((await read()).text).to.match(/Do not remove Traefik yet.*srv.t.yml/);
      expect((await configure({ traefikLabels: true })).text).to.include('has not been read');
      expect((await read({ dryRun: true })).status).to.equal(200);
      expect(source()).to.equal(undefined);
      expect((await read({ force: true })).status).to.equal(200);
      const files = [{ name: 't.yml', text: 'entryPoints: {web: {address: ":80"}}' }];
      expect((await read({ files })).status).to.equal(200);
      expect((await configure({ traefikLabels: true })).status).to.equal(200);
    });

    it('serves an entry point named web on another port only when told to', async () => {
      await deploy('edge', {}, tokens.admin, running({ Args: ['--entrypoints.web.address=:8080'] }));
      await deploy('intranet', router(ownHost, { 'routers.r.entrypoints': 'web' }));
      expect((await read()).text).to.include('--set entryPoints.web.address=:80');
      await configure({ traefikLabels: true });
      expect((await states()).join()).to.include('refused');
      const set = { 'entryPoints.web.address': ':80' };
      await api.call(tokens.admin, 'PATCH /enxame/v1/gateway/traefik', { set });
      expect((await states()).join())
        .to.include(ownHost)
        .and.not.include('refused');
    });

    const publishing = (ports: Record<number, number>) => ({
      ...running({ Args: ['--entrypoints.web.address=:80', '--entrypoints.websecure.address=:443'] }),
      EndpointSpec: {
        Ports: Object.entries(ports).map(([port, TargetPort]) => ({
          PublishedPort: Number(port),
          TargetPort,
        })),
      },
    });

    it('keeps serving a port that Traefik has given up when it is read again', async () => {
      await deploy('site', router(ownHost, { 'routers.r.entrypoints': 'web' }));
      const steps: Record<number, number>[] = [{ 80: 80, 443: 443 }, { 443: 443 }, { 8080: 80, 8443: 443 }];
      for (const ports of steps) {
        expect((await deploy('edge', {}, tokens.admin, publishing(ports))).status).to.be.below(300);
        expect((await read()).status).to.equal(200);
        await configure({ traefikLabels: true });
        expect((await states()).join())
          .to.include(ownHost)
          .and.not.include('refused');
      }
    });

    it('reports an access restriction that is lost on an entry point that Traefik does not publish', async () => {
      const guard = {
        'traefik.enable': 'true',
        'traefik.http.routers.admin.rule': `${ownHost} && PathPrefix(\`/admin\`)`,
        'traefik.http.routers.admin.entrypoints': 'web',
        'traefik.http.routers.admin.middlewares': 'office',
        'traefik.http.middlewares.office.ipallowlist.sourcerange': '10.0.0.0/8',
      };
      await deploy('edge', guard, tokens.admin, publishing({ 443: 443 }));
      await deploy('site', router(ownHost, { 'routers.r.entrypoints': 'web' }));
      expect((await read()).text).to.match(/nothing was changed.*router admin@swarm may restrict/);
      expect((await read({ force: true })).status).to.equal(200);
    });

    it("reads neither a limited token's Traefik nor a second one unless it is named", async () => {
      await deploy('shop_edge', { [stackLabel]: 'shop' }, tokens.shop, running(guarded));
      expect((await read()).text).to.include('would apply to all stacks');
      expect(source()).to.equal(undefined);
      await read({ service: 'shop_edge' });
      await propose({ op: 'delete', table: 'services', id: idOf('shop_edge') });
      await deploy('inner', {}, tokens.admin, running({ Args: guarded.Args.slice(0, 1) }));
      expect((await read()).text).to.include('would replace the options from service shop_edge');
      expect(source()).to.equal('shop_edge');
    });
  });

  it('refuses settings that cannot work', async () => {
    expect((await configure({ trustedPeers: ['10.0.0.0/33'] })).text).to.include('is not an IP address');
    expect((await configure({ proxyProtocol: true })).text).to.include('only from trusted peers');
  });

  it("sends items only while a route is served, and Traefik's only once they are enabled", async () => {
    const items = new Map<string, AssignmentItem>();
    const kinds = gatewayItemKinds();
    const build = (kind: (typeof kinds)[number], id: string): void => {
      const item = kind.build(view(), id);
      if (item) items.set(`${kind.kind} ${id}`, item);
      else items.delete(`${kind.kind} ${id}`);
    };
    for (const kind of kinds) for (const id of kind.ids(view())) build(kind, id);
    const stop = api.local.store.watch(({ changes }) => {
      for (const change of changes)
        for (const kind of kinds) kind.onChange?.(change, view(), (id) => build(kind, id));
    });
    expect((await deploy('web', router('Host(`a.test`)'))).Warnings).to.equal(null);
    expect([items.size, (await routes()).ignoredTraefikServices]).to.deep.equal([0, 1]);
    await configure({ traefikLabels: true });
    await runTask('web', [8080]);
    const id = idOf('web');
    expect([...items.keys()]).to.deep.equal([
      'gateway/settings settings',
      `gateway/routes ${id}`,
      `gateway/endpoints ${id}`,
    ]);
    expect(items.get(`gateway/endpoints ${id}`)).to.have.nested.property('endpoints[0].exposedPort', 8080);
    const task = view().tasksOfService(id)[0]!;
    await propose({ op: 'patch', table: 'tasks', id: task.id, fields: { desiredState: 'shutdown' } });
    expect(items.get(`gateway/endpoints ${id}`)).to.deep.include({ endpoints: [] });
    expect(kinds[2]!.build(view(), id, new Set([task.id]))).to.have.nested.property(
      'endpoints[0].taskId',
      task.id,
    );
    await configure({ enabled: false });
    expect(items.size).to.equal(0);
    await configure({ enabled: true });
    expect(items.size).to.equal(3);
    await propose({ op: 'delete', table: 'services', id });
    expect(items.size).to.equal(0);
    stop();
  });

  it('makes only the labelled nodes gateways, if there are any', () => {
    const audience = new Audience(gatewayItemKinds()[0] as never);
    const label = (id: NodeId, value: string) =>
      audience.update(id, {
        ...(view().nodes.get(id) as Node),
        spec: { Labels: { 'enxame.gateway': value } } as never,
      });
    const members = () => [managerId, workerId].filter((id) => audience.has(id));
    for (const id of [managerId, workerId]) audience.update(id, view().nodes.get(id));
    expect(members()).to.deep.equal([managerId, workerId]);
    expect(label(workerId, 'true')).to.have.members([managerId, workerId]);
    expect(members()).to.deep.equal([workerId]);
    label(workerId, 'false');
    expect(members()).to.deep.equal([managerId]);
  });

  describe('for tokens', () => {
    const auth = (address: string) => router(ownHost, { 'middlewares.a.forwardauth.address': address });
    const refusals: [Labels, string][] = [
      [
        { 'enxame.http': 'Bank.test/login' },
        "route bank.test: a service outside the token's stacks uses that host name",
      ],
      [{ 'enxame.http': 'x.bank.test' }, 'route x.bank.test'],
      [{ 'enxame.http': 'x.cdn.test' }, 'route x.cdn.test'],
      [{ 'enxame.http': 'shop.test', 'enxame.http.redirect-from': 'bank.test' }, 'route bank.test'],
      [{ 'enxame.http': 'shop.test', 'enxame.http.auth': 'bank_users' }, 'secret bank_users'],
      [{ 'enxame.http': '*.test' }, 'route the wildcard'],
      [router('Host(`shop.test`) || PathPrefix(`/login`)'), 'matches any host'],
      [router('!Host(`shop.test`)'), 'matches any host'],
      [router('HostRegexp(`.+`)'), 'matches any host'],
      [router(ownHost, { 'routers.r.tls.domains[0].main': 'bank.test' }), 'route bank.test'],
      [router(ownHost, { 'routers.r.service': 'bank' }), 'not defined in the same labels'],
      [router(ownHost, { 'middlewares.guard.compress': 'true' }), 'define the Traefik middleware guard'],
      [auth('http://bank_web/private'), "give the full name of a service in the token's stacks"],
      [auth('http://localhost:9323/'), 'a host that is not a service needs the admin role'],
    ];

    beforeEach(async () => {
      await configure({ traefikLabels: true });
      await deploy('bank_web', {
        [stackLabel]: 'bank',
        'enxame.http': 'bank.test,*.bank.test',
        ...router('HostRegexp(`^.+\\.cdn\\.test$`) || HostRegexp(`.*`)', {
          'routers.r.middlewares': 'guard',
        }),
      });
    });

    it("refuses what could take another stack's requests, or reach the node", async () => {
      for (const [labels, reason] of refusals) {
        const { status, message } = await deploy('shop_web', labels, tokens.shop);
        expect([status, message], reason).to.satisfy(() => status === 403 && message?.includes(reason));
      }
      expect((await deploy('web', { 'enxame.http': '*' }, tokens.deployer)).status).to.equal(403);
      expect((await deploy('web', auth('http://127.1/'), tokens.deployer)).status).to.equal(403);
    });

    it('checks Traefik labels that have no effect yet, and reviews older ones before they do', async () => {
      await configure({ traefikLabels: false });
      const taking = router('Host(`x.cdn.test`)');
      const dormant = [
        taking,
        { ...taking, 'traefik.enable': '' },
        { ...taking, 'traefik.http.routers.r.entrypoints': 'later' },
      ];
      for (const labels of dormant)
        expect((await deploy('shop_web', labels, tokens.shop)).status).to.equal(403);
      await deploy('shop_web', taking);
      expect((await configure({ traefikLabels: true })).text).to.include(
        'shop_web, whose Traefik labels route x.cdn.test',
      );
      expect((await configure({ traefikLabels: true, force: true })).status).to.equal(200);
    });

    it("never gives a token's router another stack's middleware, or shared credentials", async () => {
      const using = (name: string) => ({
        [stackLabel]: 'shop',
        'traefik.enable': 'true',
        'traefik.http.routers.shop.rule': ownHost,
        'traefik.http.routers.shop.middlewares': name,
      });
      const key = 'headers.customRequestHeaders.Authorization';
      const defining = (stack: string) => ({
        [stackLabel]: stack,
        'traefik.enable': 'true',
        [`traefik.http.middlewares.key.${key}`]: stack,
      });
      const errors = async () =>
        (await routes()).items.find(({ name }) => name === 'shop@swarm')?.errors.join();
      await deploy('shop_web', using('key@swarm'), tokens.shop);
      await deploy('shop_keys', defining('shop'), tokens.shop);
      await deploy('bank_keys', defining('bank'));
      expect(await errors()).to.equal('');
      await propose({ op: 'delete', table: 'services', id: idOf('shop_keys') });
      await deploy('shop_web', { ...using('key'), 'enxame.http.limited-middlewares': '' }, tokens.shop);
      expect(await errors()).to.include('cannot use the middlewares of other stacks');

      await deploy('shop_web', using('key'));
      await deploy('shop_web', { ...using('key'), team: 'x' }, tokens.shop);
      expect(await errors()).to.equal('');

      const set = { 'http.middlewares.gzip.compress': 'true', [`http.middlewares.key@file.${key}`]: 'x' };
      await api.call(tokens.admin, 'PATCH /enxame/v1/gateway/traefik', { set });
      await deploy('shop_web', using('key@file'), tokens.shop);
      expect(await errors()).to.include('may hold credentials');
      await deploy('shop_web', using('gzip'), tokens.shop);
      expect(await errors()).to.equal('');
    });

    it("allows a stack's own host names, and any labels that an admin gave the service", async () => {
      const labels = { 'enxame.http': 'www.shop.test', ...auth('http://shop_auth:9091/') };
      expect((await deploy('shop_web', labels, tokens.shop)).status).to.equal(201);
      const granted = { 'enxame.http': 'bank.test/shop,*.shop.test', ...auth('https://sso.test/') };
      await deploy('shop_web', { ...granted, 'com.enxame.token-stack': 'shop' });
      expect((await deploy('shop_web', { ...granted, team: 'x' }, tokens.shop)).status).to.equal(200);
      expect(
        (await deploy('shop_web', { ...granted, 'enxame.http': 'bank.test/more' }, tokens.shop)).status,
      ).to.equal(403);
    });
  });
});
