import {
  EnxameError,
  hostConfigLabel,
  type ContainerSpec,
  type NetworkId,
  type NodeId,
  type RevisionId,
  type ServiceId,
  type TaskId,
  type TaskItem,
  type TaskSpec,
} from '#libs/model';
import { expect } from 'chai';
import type { ContainerCreateDto, HostConfigDto } from '../engine/containers/request/create-body.dto.js';
import { createRequestOf, type TaskOnNode } from './create-request.js';

const task: TaskItem = {
  kind: 'task',
  id: 'task1' as TaskId,
  serviceId: 'svc1' as ServiceId,
  revisionId: 'rev1' as RevisionId,
  slot: 3,
  networks: [{ networkId: 'net1' as NetworkId, address: '10.1.1.5' }],
  desiredState: 'running',
};
const node = { id: 'node1' as NodeId, hostname: 'host-1', os: 'linux', architecture: 'x86_64', cpus: 2 };

function requestOf(
  spec: Partial<ContainerSpec>,
  options: { slot?: number; more?: Partial<TaskSpec>; place?: Partial<TaskOnNode> } = {},
): ContainerCreateDto {
  const revision = {
    kind: 'revision' as const,
    id: task.revisionId,
    serviceId: task.serviceId,
    serviceName: 'web',
    serviceLabels: { tier: 'front' },
    taskTemplate: { ContainerSpec: { Image: 'demo:1', ...spec }, ...options.more },
  };
  const body = createRequestOf({
    task: { ...task, slot: options.slot ?? task.slot },
    revision,
    node,
    ...options.place,
  });
  return JSON.parse(JSON.stringify(body)) as ContainerCreateDto;
}

function hostConfigOf(spec: Partial<ContainerSpec>, more: Partial<TaskSpec> = {}): HostConfigDto {
  return requestOf(spec, { more }).HostConfig ?? {};
}

describe('a task as a create request', () => {
  it('counts swap on top of the memory limit', () => {
    const swapOf = (SwapBytes?: number): unknown =>
      hostConfigOf({}, { Resources: { Limits: { MemoryBytes: 1e8 }, SwapBytes } }).MemorySwap;
    expect([undefined, 0, 5e7, -1].map(swapOf)).to.deep.equal([undefined, 1e8, 1.5e8, -1]);
    expect(hostConfigOf({}, { Resources: { MemorySwappiness: 0 } }).MemorySwappiness).to.equal(0);
  });

  it('sets only what its service specifies', () => {
    expect(requestOf({})).to.deep.equal({
      Image: 'demo:1',
      Env: [],
      Hostname: '',
      Labels: {
        'com.docker.swarm.node.id': 'node1',
        'com.docker.swarm.service.id': 'svc1',
        'com.docker.swarm.service.name': 'web',
        'com.docker.swarm.task': '',
        'com.docker.swarm.task.id': 'task1',
        'com.docker.swarm.task.name': 'web.3.task1',
      },
      StopTimeout: 10,
      HostConfig: { Mounts: [], ExtraHosts: [], LogConfig: {}, SecurityOpt: [] },
    });
  });

  it('exposes its generic resources', () => {
    const genericResources = { 'nvidia-gpu': ['UUID1', 'UUID2'], ssd: 3 };
    const revision = {
      kind: 'revision' as const,
      id: task.revisionId,
      serviceId: task.serviceId,
      serviceName: 'web',
      serviceLabels: {},
      taskTemplate: { ContainerSpec: { Image: 'demo:1', Env: ['A=b'] } },
    };
    const { Env } = createRequestOf({ task: { ...task, genericResources }, revision, node });
    expect(Env).to.deep.equal(['A=b', 'DOCKER_RESOURCE_NVIDIA-GPU=UUID1,UUID2', 'DOCKER_RESOURCE_SSD=3']);
  });

  const configs: [spec: Partial<ContainerSpec>, expected: Partial<ContainerCreateDto>][] = [
    [{ Args: ['a'] }, { Cmd: ['a'] }],
    [{ Command: ['/x'] }, { Entrypoint: ['/x'], Cmd: [] }],
    [
      { Command: ['/x'], Args: ['a'] },
      { Entrypoint: ['/x'], Cmd: ['a'] },
    ],
    [{ Env: ['AT={{.Task.Slot}}', 'GONE'] }, { Env: ['AT=3', 'GONE'] }],
    [{ Hostname: '{{.Service.Name}}-{{.Task.Slot}}' }, { Hostname: 'web-3' }],
    [
      { Dir: '/srv', User: '1:2', TTY: true },
      { WorkingDir: '/srv', User: '1:2', Tty: true },
    ],
    [
      { StopGracePeriod: 1.5e9, StopSignal: 'HUP' },
      { StopTimeout: 2, StopSignal: 'HUP' },
    ],
    [{ Healthcheck: { Test: ['NONE'] } }, { Healthcheck: { Test: ['NONE'] } }],
  ];
  for (const [spec, expected] of configs) {
    it(`has ${JSON.stringify(expected)}`, () => expect(requestOf(spec)).to.deep.include(expected));
  }

  const seccomp = (profile: string): Partial<ContainerSpec> => ({
    Privileges: { Seccomp: { Mode: 'custom', Profile: Buffer.from(profile).toString('base64') } },
  });
  const label = (value: object): Partial<ContainerSpec> => ({
    Labels: { 'com.enxame.host-config': JSON.stringify(value) },
  });
  const hosts: [spec: Partial<ContainerSpec>, expected: HostConfigDto][] = [
    [{ Hosts: ['10.0.0.9 db db.local'] }, { ExtraHosts: ['db:10.0.0.9', 'db.local:10.0.0.9'] }],
    [{ Hosts: ['host-gateway up'] }, { ExtraHosts: ['up:host-gateway'] }],
    [
      { OomScoreAdj: 5, Init: true, ReadOnly: true },
      { OomScoreAdj: 5, Init: true, ReadonlyRootfs: true },
    ],
    [
      { CapabilityAdd: ['A'], CapabilityDrop: ['B'] },
      { CapAdd: ['A'], CapDrop: ['B'] },
    ],
    [{ DNSConfig: { Options: ['ndots:2'] } }, { DnsOptions: ['ndots:2'] }],
    [{ Privileges: { NoNewPrivileges: true } }, { SecurityOpt: ['no-new-privileges'] }],
    [{ Privileges: { AppArmor: { Mode: 'disabled' } } }, { SecurityOpt: ['apparmor=unconfined'] }],
    [
      { Privileges: { SELinuxContext: { Disable: true, Type: 't' } } },
      { SecurityOpt: ['label=disable', 'label=type:t'] },
    ],
    [seccomp('{"defaultAction":"x"}'), { SecurityOpt: ['seccomp={"defaultAction":"x"}'] }],
    [label({ Privileged: true, ShmSize: 7 }), { Privileged: true, ShmSize: 7 }],
    [{ ...label({ CapAdd: ['B'] }), CapabilityAdd: ['A'] }, { CapAdd: ['A', 'B'] }],
  ];
  for (const [spec, expected] of hosts) {
    it(`has ${JSON.stringify(expected)} for its host`, () =>
      expect(hostConfigOf(spec)).to.deep.include(expected));
  }

  it('expands the per-task templates in its mounts', () => {
    const own = '{{.Task.Slot}}';
    const VolumeOptions = { Labels: { a: own }, DriverConfig: { Options: { device: `:/${own}` } } };
    expect(
      hostConfigOf({ Mounts: [{ Type: 'volume', Source: `v${own}`, Target: `/${own}`, VolumeOptions }] }),
    ).to.deep.include({
      Mounts: [
        {
          Type: 'volume',
          Source: 'v3',
          Target: '/3',
          VolumeOptions: { Labels: { a: '3' }, DriverConfig: { Options: { device: ':/3' } } },
        },
      ],
    });
  });

  it('clamps its limits to what the node supports', () => {
    const limits = (MemoryBytes: number, NanoCPUs: number): HostConfigDto =>
      hostConfigOf({}, { Resources: { Limits: { MemoryBytes, NanoCPUs, Pids: 9 } } });
    expect(limits(64 << 20, 5e8)).to.include({ Memory: 64 << 20, NanoCpus: 5e8, PidsLimit: 9 });
    expect(limits(4 << 20, 16e9)).to.include({ Memory: 6 << 20, NanoCpus: 2e9 });
  });

  it("uses the host network and the node's hostname if the service asks for that network", () => {
    const body = requestOf({}, { more: { Networks: [{ Target: 'host' }] } });
    expect([body.Hostname, body.HostConfig?.NetworkMode]).to.deep.equal(['host-1', 'host']);
  });

  it('uses the node ID as the slot of a task without one', () => {
    const { Hostname, Labels } = requestOf({ Hostname: '{{.Task.Slot}}' }, { slot: 0 });
    expect([Hostname, Labels?.['com.docker.swarm.task.name']]).to.deep.equal(['node1', 'web.node1.task1']);
  });

  const refused: [what: string, make: () => unknown, words: string][] = [
    ['a typo in a template', () => requestOf({ Env: ['A={{.Task.Nmae}}'] }), "can't evaluate field Nmae"],
    ['plugins', () => requestOf({}, { more: { Runtime: 'plugin' } }), 'task runtime plugin'],
    [
      'what the service decides',
      () => hostConfigOf(label({ AutoRemove: true })),
      'AutoRemove is not allowed',
    ],
    [
      'a typo in the label',
      () => hostConfigOf(label({ Priviledged: true })),
      'Priviledged is not a HostConfig field',
    ],
    [
      'a label that is no JSON',
      () => hostConfigOf({ Labels: { 'com.enxame.host-config': '--privileged' } }),
      'label com.enxame.host-config: must be a JSON object',
    ],
  ];
  for (const [what, make, words] of refused) {
    it(`refuses ${what}`, () => expect(make).to.throw(EnxameError, words));
  }
});

describe("the log of a rehearsal's task", () => {
  it('stays on the node, wherever its driver was chosen', () => {
    const syslog = { Name: 'syslog', Options: { 'syslog-address': 'tcp://logs.example:514' } };
    const logOf = (spec: Partial<ContainerSpec>, more: Partial<TaskSpec>, place = {}) =>
      requestOf(spec, { more, place: { blocksOutside: true, ...place } }).HostConfig!.LogConfig;
    expect([
      logOf({}, { LogDriver: syslog }),
      logOf({}, {}, { defaultLogDriver: syslog }),
      logOf({ Labels: { [hostConfigLabel]: '{"LogConfig":{"Type":"gelf"}}' } }, {}),
      logOf({}, {}),
    ]).to.deep.equal(Array(4).fill({ Type: 'json-file' }));
    expect(logOf({}, { LogDriver: { Name: 'none' } })).to.deep.equal({ Type: 'none' });
    expect(logOf({}, { LogDriver: syslog }, { blocksOutside: false })!.Type).to.equal('syslog');
  });
});
