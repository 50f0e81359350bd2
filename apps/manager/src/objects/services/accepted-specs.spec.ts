/** Service specs that Docker accepts, although they look wrong or incomplete. */
import type { ServiceSpec } from '#libs/model';
import type { PlainObjects } from '#libs/store';
import { expect } from 'chai';
import { openTestApi, smallCluster, type TestApi } from '../../api/testing/test-api.js';

type Sent = Record<string, unknown>;

const web = {
  Name: 'web',
  TaskTemplate: { ContainerSpec: { Image: 'demo:1' } },
  Mode: { Replicated: { Replicas: 2 } },
} satisfies ServiceSpec;
const withContainer = (fields: Sent): Sent => ({
  ...web,
  TaskTemplate: { ContainerSpec: { ...web.TaskTemplate.ContainerSpec, ...fields } },
});
const withTask = (fields: Sent): Sent => ({ ...web, TaskTemplate: { ...web.TaskTemplate, ...fields } });
const withPorts = (...Ports: Sent[]): Sent => ({ ...web, EndpointSpec: { Mode: 'vip', Ports } });

describe('service specs that Docker accepts', () => {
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

  async function storedOf(body: unknown): Promise<ServiceSpec | undefined> {
    const answer = await api.call('POST', '/services/create', body);
    expect(answer.status, JSON.stringify(answer.body)).to.equal(201);
    return api.store.view().services.get((answer.body as { ID: string }).ID)?.spec;
  }

  /** The third element is Docker's version of the spec, if that differs from what was sent. */
  const taken: [string, Sent, Sent?][] = [
    ['env without a name', withContainer({ Env: ['=x', ''] })],
    ['a log option that no driver has', withTask({ LogDriver: { Options: { size: '1m' } } })],
    ['a relative working folder', withContainer({ Dir: 'app' })],
    [
      'a health test of no kind',
      withContainer({ Healthcheck: { Test: ['curl', '-f', 'http://localhost'] } }),
    ],
    [
      'more memory reserved than allowed',
      withTask({ Resources: { Limits: { MemoryBytes: 2 ** 29 }, Reservations: { MemoryBytes: 2 ** 30 } } }),
    ],
    ['processes without limit', withTask({ Resources: { Limits: { Pids: -1 } } })],
    [
      'most replicas a node of a global one',
      { ...withTask({ Placement: { MaxReplicas: 1 } }), Mode: { Global: {} } },
    ],
    [
      'a job with rules for rollbacks',
      { ...web, Mode: { GlobalJob: {} }, RollbackConfig: { Parallelism: 1 } },
    ],
    [
      'a rollback that rolls back',
      { ...web, RollbackConfig: { FailureAction: 'rollback' } },
      { ...web, RollbackConfig: { Parallelism: 0, FailureAction: 'rollback' } },
    ],
    ['one target published twice', withPorts({ TargetPort: 80 }, { TargetPort: 80 })],
    [
      'words of ports in any case',
      withPorts({ TargetPort: 80, Protocol: 'UDP', PublishMode: '' }),
      withPorts({ TargetPort: 80, Protocol: 'udp' }),
    ],
    [
      'words of mounts in any case, or none',
      withContainer({
        Mounts: [
          { Source: '/a', Target: '/a', BindOptions: { Propagation: 'RSlave' } },
          { Type: 'Volume', Target: '/b' },
        ],
      }),
      withContainer({
        Mounts: [
          { Source: '/a', Target: '/a', BindOptions: { Propagation: 'rslave' }, Type: 'bind' },
          { Type: 'volume', Target: '/b' },
        ],
      }),
    ],
  ];
  for (const [what, body, made = body] of taken) {
    it(`accepts ${what}`, async () => {
      expect(await storedOf(body)).to.deep.equal(made);
    });
  }

  it('leaves to the nodes the checks that are possible only when the container is created', async () => {
    const VolumeOptions = {
      Subpath: 'a',
      DriverConfig: { Name: 'local', Options: { type: 'nfs', o: 'addr=10.0.0.9', device: ':/x' } },
    };
    const spec = {
      Isolation: 'Default',
      Privileges: { SELinuxContext: { Disable: true } },
      Mounts: [
        { Type: 'volume', Source: 'shared', Target: '/data', VolumeOptions },
        { Type: 'tmpfs', Target: '/run', TmpfsOptions: { Options: [['exec']] } },
        { Type: 'bind', Source: '/a', Target: 'relative' },
      ],
    };
    const stored = await storedOf(withContainer(spec));
    expect(stored?.TaskTemplate.ContainerSpec).to.deep.include(spec);
  });
});
