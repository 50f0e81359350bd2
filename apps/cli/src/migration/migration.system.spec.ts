import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { containerBody } from './container-body.js';
import type { Container, Image, NewEngine, OldEngine, ServiceSpec } from './facts.js';
import { ImageNames } from './image-names.js';
import { planMigration, type MigrationRequest } from './plan.js';
import { comingLines, differences, downtimeNotice } from './preview.js';
import { secretPlace } from './secret-values.js';
import { atRest, withIds } from './service-spec.js';
import { copyAll, copyChanges } from './volume-copy.js';

const id = (digit: string): string => digit.repeat(64);
const digest = (digit: string): string => `sha256:${id(digit)}`;

const images: Image[] = [
  { Id: digest('a'), RepoTags: ['nginx:1'], RepoDigests: [`nginx@${digest('1')}`], Size: 1 },
  { Id: digest('b'), RepoTags: [], RepoDigests: [`nginx@${digest('2')}`], Size: 1 },
  {
    Id: digest('c'),
    RepoTags: ['<none>:<none>'],
    RepoDigests: [`localhost:5000/shop@${digest('3')}`],
    Size: 1,
  },
];

const web: ServiceSpec = {
  Name: 'shop_web',
  Labels: { 'com.docker.stack.namespace': 'shop' },
  Mode: { Replicated: { Replicas: 3 } },
  TaskTemplate: {
    ContainerSpec: {
      Image: `nginx:1@${digest('1')}`,
      StopGracePeriod: 30e9,
      Secrets: [{ SecretID: 's1', SecretName: 'password' }],
      Configs: [{ ConfigID: 'c1', ConfigName: 'page' }],
    },
    Networks: [{ Target: 'n1' }],
    Placement: { Constraints: ['node.id == old', 'node.role==manager'] },
  },
  EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 80 }] },
};

function container(fields: {
  name: string;
  restart?: string;
  host?: object;
  config?: object;
  mounts?: Container['Mounts'];
}): Container {
  return {
    Id: id('d'),
    Name: `/${fields.name}`,
    Created: '2026-01-01T00:00:00Z',
    Image: digest('a'),
    State: { Running: true, Pid: 1 },
    Config: { Hostname: 'dddddddddddd', Image: 'nginx:1', Labels: {}, ...fields.config },
    HostConfig: {
      NetworkMode: 'front',
      RestartPolicy: { Name: fields.restart ?? 'always', MaximumRetryCount: 0 },
      Binds: null,
      Runtime: 'runc',
      ...fields.host,
    },
    Mounts: fields.mounts ?? [],
    NetworkSettings: { Networks: { front: { Aliases: ['dddddddddddd', 'db'], IPAMConfig: null } } },
  };
}

const volume = (Name: string, Driver = 'local'): OldEngine['volumes'][number] => ({
  Name,
  Driver,
  Mountpoint: `/old/${Name}`,
  Options: null,
  Labels: null,
});

const old: OldEngine = {
  version: '20.10.24',
  swarm: { nodeId: 'old', isManager: true, nodes: 1, labels: {} },
  mapsUsers: false,
  images,
  volumes: [volume('data'), volume(id('e')), volume(id('f'))],
  volumeBytes: { data: 5e9 },
  layerBytes: 1e9,
  networks: [],
  configs: [{ ID: 'c1', Spec: { Name: 'page' } }],
  secrets: [
    { ID: 's1', Spec: { Name: 'password' } },
    { ID: 's2', Spec: { Name: 'unused' } },
  ],
  services: [{ ID: 'x1', Version: { Index: 1 }, Spec: web }],
  containers: [
    container({
      name: 'db',
      mounts: [{ Type: 'volume', Name: id('e'), Source: '/old', Destination: '/data', RW: true }],
    }),
    container({ name: 'trial', restart: 'no' }),
  ],
};

const none = { volumes: [], networks: [], configs: [], secrets: [], services: [], containers: [] };
const fresh: NewEngine = {
  clusterState: 'inactive',
  isManager: false,
  nodes: 1,
  freeBytes: 1e12,
  taken: none,
};

function plan(fields: Partial<MigrationRequest> = {}): ReturnType<typeof planMigration> {
  return planMigration({
    old,
    new: fresh,
    except: [],
    made: none,
    knownSecrets: new Set(['password']),
    ...fields,
  });
}

describe('migration', () => {
  it('migrates the workloads that should keep running, and reports what stays and what differs', () => {
    const made = plan();
    expect(made.problems).to.deep.equal([]);
    expect(comingLines(made).map((line) => line.trimEnd())).to.deep.equal([
      '  services     shop_web',
      '  containers   db',
      `  volumes      data, ${id('e')}`,
      '  configs      page',
      '  secrets      password',
      '  images       1',
    ]);
    expect(made.staying).to.deep.equal(['trial']);
    const said = differences(made, old, '/run/enxame/docker.sock').join('\n');
    expect(said).to.contain('trial: stays on dockerd').and.to.contain('unused: this secret is skipped');
    expect(said).to.contain('2387/tcp');
    expect(downtimeNotice(made)).to.contain('up to 30 seconds longer');
  });

  const many = { ...old, swarm: { ...old.swarm!, nodes: 3 } };
  const plugin: ServiceSpec = {
    ...web,
    TaskTemplate: { ContainerSpec: { Image: 'nginx:1', Mounts: [{ Type: 'volume', Source: 'far' }] } },
  };
  const refusals: [what: string, request: Partial<MigrationRequest>, words: RegExp][] = [
    ['a Swarm of several nodes', { old: many }, /^the Swarm has 3 nodes/],
    [
      'a worker of a Swarm',
      { old: { ...old, swarm: { ...old.swarm!, isManager: false } } },
      /^dockerd is a Swarm worker/,
    ],
    [
      'a cluster of several nodes',
      { new: { ...fresh, clusterState: 'active', isManager: true, nodes: 2 } },
      /cluster has 2 nodes/,
    ],
    ['a dockerd that maps users', { old: { ...old, mapsUsers: true } }, /^dockerd remaps user IDs/],
    ['a secret that nobody knows', { knownSecrets: new Set() }, /password: .*--secret password=FILE$/],
    ['a name that is not there', { except: ['shop'] }, /^--except shop/],
    [
      'a volume of the same name',
      { new: { ...fresh, taken: { ...none, volumes: ['data'] } } },
      /^Enxame already has a different volume named data/,
    ],
    ['a disk that is too small', { new: { ...fresh, freeBytes: 6e9 } }, /need 7 GB, .* 6 GB free/],
    [
      'a volume of a plugin',
      {
        old: {
          ...old,
          volumes: [volume('far', 'rexray')],
          services: [{ ID: 'x1', Version: { Index: 1 }, Spec: plugin }],
        },
      },
      /plugin rexray.*--except shop_web$/,
    ],
  ];
  for (const [what, request, words] of refusals) {
    it(`does nothing for ${what}`, () => {
      const { problems } = plan(request);
      expect(problems).to.have.length(1);
      expect(problems[0]).to.match(words);
    });
  }

  it('needs no secret of an excluded service, and resumes with objects it already created', () => {
    expect(plan({ except: ['shop_web'], knownSecrets: new Set() }).problems).to.deep.equal([]);
    const taken = { ...none, volumes: ['data'] };
    expect(plan({ new: { ...fresh, taken }, made: taken }).problems).to.deep.equal([]);
  });

  it('names the images that services refer to by digest', () => {
    const names = new ImageNames(images);
    const asked: [reference: string, name: string][] = [
      [`nginx:1@${digest('1')}`, 'nginx:1'],
      [`nginx:1@${digest('2')}`, 'nginx:1-bbbbbbbbbbbb'],
      [`docker.io/library/nginx:2@${digest('2')}`, 'nginx:2'],
      [`localhost:5000/shop@${digest('3')}`, 'localhost:5000/shop:latest'],
      [`redis:7@${digest('4')}`, `redis:7@${digest('4')}`],
      ['redis', 'redis'],
    ];
    for (const [reference, name] of asked) expect(names.nameFor(reference), reference).to.equal(name);
    expect(names.nameFor('nginx:1', digest('b')), 'of a container whose tag moved on').to.equal(
      'nginx:1-bbbbbbbbbbbb',
    );
    expect(names.given).to.deep.equal([
      { id: digest('b'), name: 'nginx:1-bbbbbbbbbbbb' },
      { id: digest('b'), name: 'nginx:2' },
      { id: digest('c'), name: 'localhost:5000/shop:latest' },
    ]);
  });

  it("makes a service spec idle, and maps its references to another engine's IDs", () => {
    const rested = atRest(web);
    expect(rested).to.deep.equal({
      ...web,
      Mode: { Replicated: { Replicas: 0 } },
      EndpointSpec: { Ports: [] },
    });
    const global = atRest(atRest({ ...web, Mode: { Global: {} } }));
    expect(global.TaskTemplate.Placement?.Constraints).to.deep.equal([
      'node.id == old',
      'node.role==manager',
      'node.id==resting',
    ]);
    const ids = new Map(Object.entries({ s1: 's9', c1: 'c9', n1: 'n9', old: 'new' }));
    const { TaskTemplate } = withIds(web, ids);
    expect(TaskTemplate.ContainerSpec?.Secrets).to.deep.equal([{ SecretID: 's9', SecretName: 'password' }]);
    expect(TaskTemplate.ContainerSpec?.Configs).to.deep.equal([{ ConfigID: 'c9', ConfigName: 'page' }]);
    expect(TaskTemplate.Networks).to.deep.equal([{ Target: 'n9' }]);
    expect(TaskTemplate.Placement?.Constraints?.[0]).to.equal('node.id == new');
  });

  it('recreates a container with its anonymous volumes and its references to other containers', () => {
    const mounts = [
      { Type: 'volume', Name: 'v1', Source: '/x', Destination: '/data', RW: true },
      { Type: 'volume', Name: 'v2', Source: '/y', Destination: '/more', RW: false },
      { Type: 'volume', Name: 'v3', Source: '/z', Destination: '/named', RW: true },
      { Type: 'bind', Source: '/srv', Destination: '/srv', RW: true },
    ];
    const shown = container({
      name: 'db',
      mounts,
      host: {
        Binds: ['/srv:/srv'],
        Mounts: [{ Type: 'volume', Target: '/named' }],
        PidMode: `container:${id('9')}`,
        VolumesFrom: ['other'],
      },
    });
    expect(containerBody(shown, 'nginx:1', () => 'neighbour')).to.deep.equal({
      Image: 'nginx:1',
      Labels: {},
      HostConfig: {
        NetworkMode: 'front',
        PidMode: 'container:neighbour',
        IpcMode: '',
        RestartPolicy: { Name: 'always', MaximumRetryCount: 0 },
        Binds: ['/srv:/srv', 'v1:/data', 'v2:/more:ro'],
        Mounts: [{ Type: 'volume', Target: '/named', Source: 'v3' }],
      },
      NetworkingConfig: { EndpointsConfig: { front: { Aliases: ['db'] } } },
    });
  });

  it("finds a secret's mount in a container, but only on a tmpfs", () => {
    const lines = [
      '900 880 0:300 /abc /run/secrets/my\\040key ro,relatime - tmpfs tmpfs rw',
      '901 880 8:1 /def /run/secrets/other ro - ext4 /dev/sda1 rw',
    ].join('\n');
    expect(secretPlace(lines, 'abc')).to.deep.equal({
      path: '/run/secrets/my key',
      device: (256 << 12) | 44,
    });
    expect(secretPlace(lines, 'def')).to.equal(undefined);
  });

  it('copies a volume while it is in use, and then the changed files', async () => {
    const folder = mkdtempSync('/dev/shm/enxame-volume-');
    const [from, to] = [join(folder, 'from'), join(folder, 'to')];
    const copy = { name: 'data', from, to, stateFile: join(folder, 'state') };
    try {
      for (const each of [from, to, join(from, 'log')]) mkdirSync(each);
      chmodSync(from, 0o2750);
      writeFileSync(join(from, 'kept'), 'kept', { mode: 0o640 });
      utimesSync(join(from, 'kept'), 1000, 1000);
      linkSync(join(from, 'kept'), join(from, 'link'));
      writeFileSync(join(from, 'log/1'), 'one');
      writeFileSync(join(from, 'sparse'), '');
      truncateSync(join(from, 'sparse'), 1e8);
      writeFileSync(join(to, 'of the image'), '');
      await copyAll(copy);
      expect(readdirSync(to).sort()).to.deep.equal(['kept', 'link', 'log', 'sparse']);
      writeFileSync(join(from, 'log/2'), 'two');
      rmSync(join(from, 'log/1'));
      renameSync(join(from, 'log'), join(from, 'logs'));
      // Twice, as after an interrupted run.
      for (const _ of [1, 2]) await copyChanges(copy);
      expect(existsSync(join(to, 'log'))).to.equal(false);
      expect(readdirSync(join(to, 'logs'))).to.deep.equal(['2']);
      const kept = statSync(join(to, 'kept'));
      expect([kept.mode & 0o777, kept.mtimeMs, kept.nlink]).to.deep.equal([0o640, 1_000_000, 2]);
      expect(statSync(to).mode & 0o7777).to.equal(0o2750);
      expect(readFileSync(join(to, 'link'), 'utf8')).to.equal('kept');
      expect(statSync(join(to, 'sparse')).blocks).to.be.lessThan(100);
      expect(execFileSync('diff', ['-r', from, to]).toString()).to.equal('');
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
