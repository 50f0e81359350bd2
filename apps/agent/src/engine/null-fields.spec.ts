import { atOnce } from '#libs/concurrency';
import {
  createRouteTable,
  validateBody,
  type ApiRequest,
  type ApiResponse,
  type Route,
} from '#libs/docker-api';
import { describeError } from '#libs/model';
import { NodePlugins, type ContainerState } from '#libs/runtime';
import { expect } from 'chai';
import { expectNullIsNothing, unsaidFields } from '../../../../libs/docker-api/src/testing/null-fields.js';
import { buildRequestOf } from './build/build-request.js';
import { containerRoutes } from './containers/index.js';
import type { ContainerRouteDependencies } from './containers/dependencies.js';
import { ExecCreateDto, ExecStartDto } from './containers/exec.dto.js';
import { ExecTable } from './containers/exec-table.js';
import { ContainerCreateDto, ContainerUpdateDto } from './containers/request/create-body.dto.js';
import { SwarmInitDto, SwarmJoinDto } from './front-door/swarm-requests.dto.js';
import { swarmRoutes } from './front-door/swarm-routes.js';
import { AuthConfigDto, loginRoute } from './images/login-route.js';
import { attachmentRoutes, ConnectDto, DisconnectDto } from './networks/attachment-routes.js';
import { isLocalRequest, LocalNetworkCreateDto } from './networks/network-create.dto.js';
import { recordOf } from './networks/network-create.js';
import { choosePorts } from './networks/port-bindings.js';
import { PluginConfigDto, readPluginConfig } from './plugins/plugin-config.js';
import { VolumeCreateDto } from './volumes/volume-routes.js';

const limits = {
  CpuShares: 512,
  Memory: 64 << 20,
  NanoCpus: 5e8,
  CgroupParent: '/a',
  BlkioWeight: 100,
  BlkioWeightDevice: [{ Path: '/dev/null', Weight: 100 }],
  BlkioDeviceReadBps: [{ Path: '/dev/null', Rate: 100 }],
  BlkioDeviceWriteBps: [{ Path: '/dev/null', Rate: 100 }],
  BlkioDeviceReadIOps: [{ Path: '/dev/null', Rate: 100 }],
  BlkioDeviceWriteIOps: [{ Path: '/dev/null', Rate: 100 }],
  CpuPeriod: 0,
  CpuQuota: 0,
  CpuRealtimePeriod: 1_000_000,
  CpuRealtimeRuntime: 1_000,
  CpusetCpus: '0',
  CpusetMems: '0',
  Devices: [{ PathOnHost: '/dev/null', PathInContainer: '/dev/nothing', CgroupPermissions: 'rw' }],
  DeviceCgroupRules: ['c 1:3 mr'],
  MemoryReservation: 32 << 20,
  MemorySwap: 128 << 20,
  MemorySwappiness: 10,
  OomKillDisable: true,
  PidsLimit: 100,
  Ulimits: [{ Name: 'nofile', Soft: 100, Hard: 200 }],
  CpuCount: 1,
  CpuPercent: 1,
  IOMaximumIOps: 0,
  IOMaximumBandwidth: 0,
};

const endpoint = {
  IPAMConfig: { IPv4Address: '10.9.0.7', IPv6Address: 'fd00::7', LinkLocalIPs: ['169.254.3.4'] },
  Links: ['db:store'],
  Aliases: ['box'],
  MacAddress: '02:42:ac:11:00:07',
  DriverOpts: { 'com.docker.network.endpoint.ifname': 'eth7' },
  GwPriority: 1,
};

const container = {
  Hostname: 'h',
  Domainname: 'd',
  User: 'u',
  AttachStdin: true,
  AttachStdout: true,
  AttachStderr: true,
  ExposedPorts: { '80/tcp': {} },
  Tty: true,
  OpenStdin: true,
  StdinOnce: true,
  Env: ['A=1'],
  Cmd: ['run'],
  Healthcheck: {
    Test: ['CMD', 'true'],
    Interval: 1e9,
    Timeout: 1e9,
    StartPeriod: 1e9,
    StartInterval: 1e9,
    Retries: 3,
  },
  ArgsEscaped: true,
  Image: 'box:1',
  Volumes: { '/volume': {} },
  WorkingDir: '/w',
  Entrypoint: ['/bin/sh'],
  NetworkDisabled: true,
  MacAddress: '02:42:ac:11:00:07',
  OnBuild: ['RUN true'],
  Labels: { a: 'b' },
  StopSignal: 'SIGINT',
  StopTimeout: 3,
  Shell: ['/bin/sh'],
  HostConfig: {
    ...limits,
    Binds: ['data:/data:ro'],
    ContainerIDFile: '/id',
    LogConfig: { Type: 'json-file', Config: { 'max-file': '2' } },
    NetworkMode: 'front',
    PortBindings: { '80/tcp': [{ HostIp: '127.0.0.1', HostPort: '8080' }], '81/tcp': [] },
    RestartPolicy: { Name: 'on-failure', MaximumRetryCount: 3 },
    AutoRemove: false,
    VolumeDriver: 'local',
    VolumesFrom: ['db:ro'],
    ConsoleSize: [24, 80],
    Annotations: { a: 'b' },
    Mounts: [
      {
        Type: 'volume',
        Target: '/mounted',
        Source: 'files',
        ReadOnly: true,
        Consistency: 'cached',
        VolumeOptions: {
          NoCopy: true,
          Labels: { a: 'b' },
          DriverConfig: { Name: 'local', Options: { a: 'b' } },
          Subpath: 'sub',
        },
      },
      {
        Type: 'bind',
        Target: '/bound',
        Source: '/tmp',
        BindOptions: {
          Propagation: 'rslave',
          NonRecursive: true,
          CreateMountpoint: true,
          ReadOnlyNonRecursive: true,
          ReadOnlyForceRecursive: true,
          IdMap: true,
        },
      },
      {
        Type: 'tmpfs',
        Target: '/fast',
        TmpfsOptions: { SizeBytes: 1 << 20, Mode: 0o700, Options: [['uid', '5'], ['exec']] },
      },
      { Type: 'image', Target: '/image', Source: 'box:1', ImageOptions: { Subpath: 'bin' } },
    ],
    CapAdd: ['CAP_CHOWN'],
    CapDrop: ['CAP_KILL'],
    CgroupnsMode: 'private',
    Dns: ['10.0.0.1'],
    DnsOptions: ['ndots:1'],
    DnsSearch: ['example.com'],
    ExtraHosts: ['db:10.0.0.2'],
    GroupAdd: ['video'],
    IpcMode: 'private',
    Cgroup: 'c',
    Links: ['db:store'],
    OomScoreAdj: 1,
    Umask: 0o22,
    PidMode: 'container:db',
    Privileged: false,
    PublishAllPorts: true,
    ReadonlyRootfs: true,
    SecurityOpt: ['no-new-privileges'],
    Tmpfs: { '/run': 'rw' },
    UTSMode: '',
    UsernsMode: 'host',
    ShmSize: 1 << 20,
    Sysctls: { 'net.core.somaxconn': '100' },
    Runtime: 'enxame',
    Isolation: 'default',
    Init: true,
    MaskedPaths: ['/proc/kcore'],
    ReadonlyPaths: ['/proc/bus'],
  },
  NetworkingConfig: { EndpointsConfig: { front: endpoint, back: {} } },
};
/** Fields that are always rejected get a separate body. */
const refused = {
  Image: 'box:1',
  Cmd: ['run'],
  HostConfig: {
    DeviceRequests: [
      { Driver: 'x', Count: 1, DeviceIDs: ['0'], Capabilities: [['gpu']], Options: { a: 'b' } },
    ],
    StorageOpt: { size: '1G' },
  },
};

const pluginConfig = {
  DockerVersion: '29',
  Description: 'd',
  Documentation: 'd',
  Interface: { Types: ['docker.volumedriver/1.0'], Socket: 'a.sock', ProtocolScheme: 'moby.plugins.http/v1' },
  Entrypoint: ['/run'],
  WorkDir: '/w',
  User: { UID: 1, GID: 1 },
  Network: { Type: 'host' },
  Linux: {
    Capabilities: ['CAP_CHOWN'],
    AllowAllDevices: true,
    Devices: [{ Name: 'n', Description: 'd', Settable: ['path'], Path: '/dev/null' }],
  },
  PropagatedMount: '/m',
  IpcHost: true,
  PidHost: true,
  Mounts: [
    {
      Name: 'n',
      Description: 'd',
      Settable: ['source'],
      Source: '/a',
      Destination: '/b',
      Type: 'bind',
      Options: ['rbind'],
    },
  ],
  Env: [{ Name: 'n', Description: 'd', Settable: ['value'], Value: 'v' }],
  Args: { Name: 'n', Description: 'd', Settable: ['value'], Value: ['v'] },
  rootfs: { type: 'layers', diff_ids: ['sha256:0'] },
};

const addresses = {
  ListenAddr: '0.0.0.0:2377',
  AdvertiseAddr: '10.0.0.1',
  DataPathAddr: '10.0.0.1',
  Availability: 'active',
};

/** The calls that the fakes received. */
const asked: unknown[] = [];
const ask = (...what: unknown[]): void => void asked.push(what);

const db = {
  phase: 'running',
  pid: 7,
  config: {
    id: 'd'.repeat(64),
    name: 'db',
    image: { id: 'sha256:0' },
    argv: ['run'],
    env: [],
    mounts: [],
    network: { interfaces: [] },
    resources: {},
    inspect: { config: {}, hostConfig: {} },
  },
} as unknown as ContainerState;
const image = {
  id: `sha256:${'a'.repeat(64)}`,
  config: { Cmd: ['/bin/sh'], ExposedPorts: { '90/tcp': {} } },
};
const execs = new ExecTable();

const deps = {
  stateDir: '/nowhere',
  runtime: {
    get: (id: string) => (id === db.config.id ? db : undefined),
    list: () => [db],
    create: async (config: object) => ask(config),
    update: async (id: string, change: object) => ask(id, change),
    upperDir: () => '/nowhere',
    exec: async (id: string, config: object) => {
      ask(config);
      const nothing = { end: () => undefined, resume: () => undefined };
      return { stdin: nothing, stdout: nothing, stderr: nothing, exited: new Promise(() => undefined) };
    },
  },
  images: {
    find: (name: string) => (name === 'box:1' ? image : undefined),
    rootLayers: async () => [],
    work: () => ({
      hold: () => undefined,
      packLayer: async () => 'layer',
      addImage: async (made: object) => ask(made),
      end: async () => undefined,
    }),
  },
  volumes: {
    list: () => [],
    get: () => undefined,
    create: async (volume: object) => {
      ask(volume);
      return { mountpoint: '/m', createdAtMs: 0, ...volume };
    },
  },
  plugins: new NodePlugins({ sockets: [], addresses: [] }),
  networks: {
    attach: async (_id: string, requests: unknown) => {
      ask(requests);
      return { interfaces: [] };
    },
    connect: async (_id: string, request: unknown) => ask(request),
    disconnect: async (_id: string, network: string) => ask(network),
    settled: () => undefined,
    ports: { choose: async (_id: string, request: never) => atOnce(choosePorts(request, () => false)) },
  },
  execs,
  notify: () => undefined,
  nowMs: () => 0,
  log: ask,
} as unknown as ContainerRouteDependencies;

const predefined = { bridge: 'b', host: 'h', none: 'n' };
const swarm = { init: async (body: object) => (ask(body), 'node'), join: async (body: object) => ask(body) };
const routes: Route[] = [
  ...containerRoutes(deps, {} as never),
  ...attachmentRoutes({
    containers: deps.networks!,
    findContainer: () => ({ ...db, pid: 0 }),
    predefined,
    notify: () => undefined,
  }),
  loginRoute({ checkLogin: async ({ server, auth }) => (ask(server, auth), '') }),
  ...swarmRoutes(swarm as never, {} as never),
];
const table = createRouteTable(routes);

function post(path: string): (body: object) => Promise<unknown> {
  return async (body) => {
    const { route, params } = table.find('POST', path)!;
    const request = {
      params,
      version: [1, 50],
      query: new URLSearchParams(path === '/commit' ? 'container=db&pause=0' : 'name=box'),
      json: async () => body,
      caller: { kind: 'local' },
    };
    const response = { json: ask, empty: ask };
    await route.handler(request as unknown as ApiRequest, response as unknown as ApiResponse);
  };
}

/** Parses a build request whose query parameters are the fields, each encoded as JSON. */
const build = (fields: object): unknown =>
  buildRequestOf(
    new URLSearchParams(
      Object.entries(fields).map(([name, value]): [string, string] => [name, JSON.stringify(value)]),
    ),
  );

const network = (body: object): Promise<unknown> => {
  ask(isLocalRequest(body));
  return recordOf(validateBody(LocalNetworkCreateDto, body), {
    network: {
      findSubnet: async (wanted) => wanted ?? '172.18.0.0/16',
      findBridge: () => undefined,
      findIpv6Subnet: async (wanted) => wanted ?? 'fd00::/64',
    },
    networks: { list: () => [] } as never,
    plugins: deps.plugins as NodePlugins,
    nowMs: () => 0,
  });
};

const cases: {
  what: string;
  Dto?: new () => object;
  bodies: object[];
  answer(body: object): unknown;
}[] = [
  {
    what: 'containers/create',
    Dto: ContainerCreateDto,
    bodies: [container, refused],
    answer: post('/containers/create'),
  },
  {
    what: 'containers/update',
    Dto: ContainerUpdateDto,
    bodies: [
      { ...limits, RestartPolicy: { Name: 'on-failure', MaximumRetryCount: 3 } },
      { DeviceRequests: refused.HostConfig.DeviceRequests },
    ],
    answer: post('/containers/db/update'),
  },
  { what: 'commit', bodies: [container], answer: post('/commit') },
  {
    what: 'exec create',
    Dto: ExecCreateDto,
    bodies: [
      {
        AttachStdin: true,
        AttachStdout: true,
        AttachStderr: true,
        DetachKeys: 'ctrl-a',
        Tty: true,
        Env: ['A=1'],
        Cmd: ['run', 'x'],
        Privileged: true,
        User: 'u',
        WorkingDir: '/w',
        ConsoleSize: [24, 80],
      },
    ],
    async answer(body) {
      await post('/containers/db/exec')(body);
      const [id = ''] = execs.ofContainer(db.config.id);
      const { config, ...entry } = execs.get(id);
      execs.dropUnstarted(db.config.id);
      return { config, ...entry };
    },
  },
  {
    what: 'exec start',
    Dto: ExecStartDto,
    bodies: [{ Detach: true, Tty: true, ConsoleSize: [24, 80] }],
    answer(body) {
      const config = { argv: ['run'] } as never;
      const entry = {
        containerId: db.config.id,
        config,
        attachStdout: true,
        attachStderr: true,
        detachKeys: '',
      };
      return post(`/exec/${execs.add(entry).id}/start`)(body);
    },
  },
  {
    what: 'networks/create',
    Dto: LocalNetworkCreateDto,
    bodies: [
      {
        Name: 'back',
        Driver: 'bridge',
        Scope: 'local',
        Internal: true,
        Attachable: true,
        Ingress: false,
        ConfigOnly: false,
        ConfigFrom: { Network: 'settings' },
        IPAM: {
          Driver: 'default',
          Config: [
            {
              Subnet: '10.5.0.0/16',
              IPRange: '10.5.1.0/24',
              Gateway: '10.5.0.1',
              AuxiliaryAddresses: { a: '10.5.0.2' },
            },
            { Subnet: 'fd00::/64' },
          ],
          Options: { a: 'b' },
        },
        EnableIPv4: true,
        EnableIPv6: true,
        Options: { a: 'b' },
        Labels: { a: 'b' },
      },
    ],
    answer: network,
  },
  {
    what: 'networks/connect',
    Dto: ConnectDto,
    bodies: [{ Container: 'db', EndpointConfig: endpoint }],
    answer: post('/networks/front/connect'),
  },
  {
    what: 'networks/disconnect',
    Dto: DisconnectDto,
    bodies: [{ Container: 'db', Force: true }],
    answer: post('/networks/front/disconnect'),
  },
  {
    what: 'volumes/create',
    Dto: VolumeCreateDto,
    bodies: [
      {
        Name: 'data',
        Driver: 'local',
        DriverOpts: { type: 'tmpfs' },
        Labels: { a: 'b' },
        ClusterVolumeSpec: {},
      },
      { Name: 'data', Driver: 'local', DriverOpts: { type: 'tmpfs' }, Labels: { a: 'b' } },
    ],
    answer: post('/volumes/create'),
  },
  {
    what: 'auth',
    Dto: AuthConfigDto,
    bodies: [
      {
        username: 'u',
        password: 'p',
        identitytoken: 't',
        registrytoken: 'r',
        serveraddress: 'registry:5000',
      },
    ],
    answer: post('/auth'),
  },
  {
    what: 'swarm/init',
    Dto: SwarmInitDto,
    bodies: [
      {
        ...addresses,
        DataPathPort: 4789,
        DefaultAddrPool: ['10.0.0.0/8'],
        SubnetSize: 24,
        ForceNewCluster: true,
        Spec: {},
      },
    ],
    answer: post('/swarm/init'),
  },
  {
    what: 'swarm/join',
    Dto: SwarmJoinDto,
    bodies: [{ ...addresses, RemoteAddrs: ['10.0.0.2:2377'], JoinToken: 'SWMTKN' }],
    answer: post('/swarm/join'),
  },
  {
    what: "a build's query",
    bodies: [
      {
        labels: { a: 'b' },
        cachefrom: ['box:1'],
        securityopt: ['no-new-privileges'],
      },
    ],
    answer: build,
  },
  {
    what: "a plugin's config",
    Dto: PluginConfigDto,
    bodies: [pluginConfig],
    answer: (body) => readPluginConfig(Buffer.from(JSON.stringify(body))),
  },
];

describe('null in a request to a node', function () {
  const answerBy =
    (answer: (body: object) => unknown) =>
    async (body: object): Promise<string> => {
      asked.length = 0;
      const outcome = await Promise.resolve(body).then(answer).catch(describeError);
      // Go shows an omitted list as null.
      const goes = (_: string, value: unknown): unknown =>
        Array.isArray(value) && value.length === 0 ? null : value;
      // Ids are random.
      return JSON.stringify([outcome, asked], goes).replace(/\b([0-9a-f]{64}|[0-9a-f]{12})\b/g, 'id');
    };

  for (const { what, Dto, bodies, answer } of cases) {
    it(`means "not given" for every field: ${what}`, async () => {
      if (Dto !== undefined) expect(unsaidFields(Dto, bodies)).to.deep.equal([]);
      for (const body of bodies) await expectNullIsNothing(body, answerBy(answer));
    });
  }
});
