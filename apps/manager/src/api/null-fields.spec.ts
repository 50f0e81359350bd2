import { expect } from 'chai';
import { expectNullIsNothing } from '../../../../libs/docker-api/src/testing/null-fields.js';
import { openTestApi, smallCluster, type TestApi } from './testing/test-api.js';

const bodies: Record<string, object> = {
  '/services/create': {
    Name: 'web',
    Labels: { tier: 'front' },
    TaskTemplate: {
      ContainerSpec: {
        Image: 'demo:1',
        Labels: { a: 'b' },
        Command: ['run'],
        Args: ['-x'],
        Hostname: 'h',
        Env: ['A=1'],
        Dir: '/',
        User: 'u',
        Groups: ['g'],
        Privileges: { SELinuxContext: { User: 'u' }, Seccomp: { Mode: 'default' }, NoNewPrivileges: true },
        TTY: true,
        Mounts: [
          {
            Type: 'volume',
            Source: 'data',
            Target: '/data',
            ReadOnly: true,
            Consistency: 'default',
            VolumeOptions: { NoCopy: true, Labels: { a: 'b' }, DriverConfig: { Name: 'local' } },
          },
          { Type: 'tmpfs', Target: '/tmp', TmpfsOptions: { SizeBytes: 1_000_000, Mode: 448 } },
          { Type: 'bind', Source: '/a', Target: '/b', BindOptions: { Propagation: 'rprivate' } },
        ],
        StopSignal: 'SIGTERM',
        StopGracePeriod: 1_000_000_000,
        Healthcheck: { Test: ['CMD', 'true'], Interval: 1_000_000_000, Retries: 3 },
        Hosts: ['10.0.0.1 db'],
        DNSConfig: { Nameservers: ['10.0.0.2'], Search: ['example.com'], Options: ['ndots:1'] },
        OomScoreAdj: 1,
        Isolation: 'default',
        Init: true,
        Sysctls: { 'net.core.somaxconn': '100' },
        CapabilityAdd: ['CAP_CHOWN'],
        Ulimits: [{ Name: 'nofile', Soft: 100, Hard: 100 }],
      },
      Resources: {
        Limits: { NanoCPUs: 1e9, MemoryBytes: 1e8, Pids: 10 },
        Reservations: {
          MemoryBytes: 1e7,
          GenericResources: [{ DiscreteResourceSpec: { Kind: 'gpu', Value: 1 } }],
        },
      },
      RestartPolicy: { Condition: 'any', Delay: 1, MaxAttempts: 1, Window: 1 },
      Placement: {
        Constraints: ['node.role==manager'],
        Preferences: [{ Spread: { SpreadDescriptor: 'node.labels.zone' } }],
        MaxReplicas: 2,
        Platforms: [{ OS: 'linux', Architecture: 'amd64' }],
      },
      LogDriver: { Name: 'json-file', Options: { 'max-size': '1m' } },
      ForceUpdate: 1,
      Runtime: 'container',
    },
    Mode: { Replicated: { Replicas: 2 } },
    UpdateConfig: {
      Parallelism: 1,
      Delay: 1,
      FailureAction: 'pause',
      Monitor: 1,
      MaxFailureRatio: 0.1,
      Order: '',
    },
    RollbackConfig: { Parallelism: 1, FailureAction: 'pause' },
    EndpointSpec: {
      Mode: 'vip',
      Ports: [{ Name: 'http', Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' }],
    },
  },
  '/networks/create': {
    Name: 'back',
    Driver: 'overlay',
    Scope: 'swarm',
    Internal: true,
    Attachable: true,
    Ingress: false,
    ConfigOnly: false,
    ConfigFrom: { Network: '' },
    IPAM: { Driver: 'default', Config: [{ Subnet: '10.5.0.0/16', Gateway: '10.5.0.1' }], Options: {} },
    EnableIPv6: false,
    Options: { a: 'b' },
    Labels: { a: 'b' },
  },
  '/secrets/create': { Name: 'key', Labels: { a: 'b' }, Data: 'eA==', Templating: { Name: 'golang' } },
  '/configs/create': { Name: 'key', Labels: { a: 'b' }, Data: 'eA==', Templating: { Name: 'golang' } },
  '/swarm/update?version=1': {
    Name: 'default',
    Labels: { a: 'b' },
    Orchestration: { TaskHistoryRetentionLimit: 3 },
    Raft: { SnapshotInterval: 10_000, KeepOldSnapshots: 0 },
    Dispatcher: { HeartbeatPeriod: 5_000_000_000 },
    CAConfig: { NodeCertExpiry: 7_776_000_000_000_000, ExternalCAs: [], ForceRotate: 0 },
    EncryptionConfig: { AutoLockManagers: false },
    TaskDefaults: { LogDriver: { Name: 'json-file', Options: {} } },
  },
};

describe('null in the body of a request', function () {
  let api: TestApi;
  const cluster = smallCluster();
  before(async () => {
    api = await openTestApi(await cluster);
  });
  after(() => api.close());

  for (const [route, body] of Object.entries(bodies)) {
    it(`means "not given" for every field of ${route}`, async () => {
      const answerTo = async (sent: object): Promise<unknown> => {
        api.store.reset(await cluster);
        const { status, body: answer } = await api.call('POST', route, sent);
        const { message } = answer as { message?: string };
        const { services, networks, secrets, configs } = api.store.view();
        const specs = [services, networks, secrets, configs].flatMap((table) =>
          [...table.all()].map(({ spec }) => spec),
        );
        return { status, message, specs, cluster: api.store.view().cluster?.spec };
      };
      expect(await answerTo(body))
        .to.have.property('status')
        .below(300);
      await expectNullIsNothing(body, answerTo);
    });
  }
});
