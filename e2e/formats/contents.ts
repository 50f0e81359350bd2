/** Fills the cluster of a format's fixture, and reads it back in the same way before it is stored and after it is opened. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { enxameMain, eventually, run, type ApiTask, type TestCluster } from '../harness/cluster.js';
import { ProjectDirectory } from '../harness/project-directory.js';

export const storedManagers = 3;
export const storedCluster = 'e2e-formats';
/** Higher than the indexes that other test clusters get, so that the fixture's addresses are free. */
const storedIndex = 14;
export const webPort = 18_470;
export const storedRow = 'a row that was backed up';
const containerPort = 18_471;
const managers = Array.from({ length: storedManagers }, (_, place) => place + 1);

/** Reserves the index. A local cluster takes the lowest free index, unless one is already reserved under its name. */
export function claimIndex(): void {
  mkdirSync('/var/lib/enxame/.index', { recursive: true });
  writeFileSync(`/var/lib/enxame/.index/${storedIndex}`, storedCluster, { flag: 'wx' });
}

/**
 * Creates every kind of object that users create with the docker CLI, each with options that must be preserved.
 * `folder` is for scratch files.
 */
export async function fill(cluster: TestCluster, folder: string): Promise<void> {
  const docker = (...args: string[]) => cluster.docker(args);
  const note = join(folder, 'note.txt');
  writeFileSync(note, 'kept over versions\n');
  // A short snapshot interval, so that the fixture has both a snapshot and log entries after it.
  await docker('swarm', 'update', '--snapshot-interval', '40', '--task-history-limit', '3');
  await cluster.loadDemo();
  await docker('tag', 'enxame/demo:1', 'registry.example:5000/team/web:stable');
  await docker('node', 'update', '--label-add', 'zone=a', 'node-2');
  await docker('network', 'create', '-d', 'overlay', '--attachable', '--label', 'tier=back', 'back');
  await docker('network', 'create', '-d', 'overlay', '--subnet', '10.77.3.0/24', '--internal', 'inner');
  await docker('network', 'create', '--subnet', '172.29.7.0/24', '--label', 'of=node-1', 'own');
  await docker('volume', 'create', '--label', 'keep=yes', 'data');
  await cluster.docker(['secret', 'create', '--label', 'for=web', 'key', '-'], { input: 'a secret' });
  await cluster.docker(['config', 'create', '--label', 'for=web', 'settings', '-'], {
    input: 'name={{.Service.Name}}\n',
  });

  const payload = [
    '--secret',
    'source=key,target=web-key,mode=0400',
    '--config',
    'source=settings,target=/web.conf',
  ];
  await cluster.serveDemo('web', {
    port: webPort,
    replicas: 3,
    options: ['--network', 'back', '--env', 'STEP=1', '--label', 'team=blue', ...payload],
  });
  await docker('service', 'update', '--detach', '--image', 'enxame/demo:2', '--env-add', 'STEP=2', 'web');
  await updated(cluster, 'web');
  const mount = ['--mount', 'type=volume,source=each,target=/each'];
  const limits = ['--limit-memory', '64M', '--constraint', 'node.labels.zone==a', '--restart-delay', '2s'];
  await docker(
    'service',
    'create',
    '--detach',
    '--name',
    'one',
    '--mode',
    'global',
    ...limits,
    ...mount,
    'enxame/demo:1',
  );
  await docker(
    'service',
    'create',
    '--detach',
    '--name',
    'off',
    '--replicas',
    '0',
    '--network',
    'inner',
    'enxame/demo:1',
  );
  await cluster.allRunning('one', 1);

  const kept = [
    '--restart',
    'unless-stopped',
    '--volume',
    'data:/data',
    '--publish',
    `${containerPort}:8080`,
  ];
  await docker(
    'run',
    '-d',
    '--name',
    'running',
    '--network',
    'own',
    '--label',
    'a=b',
    ...kept,
    'enxame/demo:1',
  );
  await docker('cp', note, 'running:/note.txt');
  await docker(
    'run',
    '-d',
    '--name',
    'attached',
    '--restart',
    'always',
    '--network',
    'back',
    'enxame/demo:1',
  );
  const ends = ['--env', 'DEMO_EXIT_AFTER=1', '--env', 'DEMO_EXIT_CODE=3'];
  await docker('run', '-d', '--name', 'ended', '--volume', 'data:/data', ...ends, 'enxame/demo:1');
  await docker('wait', 'ended');
  await docker('cp', note, 'ended:/data/note.txt');
  await docker('create', '--name', 'created', '--hostname', 'new', '--memory', '32m', 'enxame/demo:2');
  await fillFeatures(cluster);
}

/**
 * Creates the objects that Swarm does not have: a token, a route with its certificate, an autoscaler's count, a paused
 * job with one run, volume locations and Traefik options.
 */
async function fillFeatures(cluster: TestCluster): Promise<void> {
  const post = async (route: string, body?: object): Promise<void> => {
    const { status } = await cluster.api('POST', `/enxame/v1/${route}`, body);
    if (status >= 300) throw new Error(`POST ${route} failed with status ${status}`);
  };
  const create = (name: string, ...options: string[]): Promise<string> =>
    cluster.docker([
      'service',
      'create',
      '-d',
      '--no-resolve-image',
      '--name',
      name,
      ...options,
      'enxame/demo:1',
    ]);
  await post('tokens', { name: 'ci', role: 'deployer', stacks: ['shop'] });
  await create(
    'site',
    '-l',
    'enxame.http=site.internal',
    '-l',
    'enxame.scale=1..3',
    '-l',
    'enxame.scale.down-after=1h',
  );
  await cluster.docker(['service', 'scale', '-d', 'site=2']);
  await cluster.allRunning('site', 2);
  await create(
    'leap-day',
    '-l',
    'enxame.cron=0 0 29 2 *',
    '-e',
    'DEMO_EXIT_AFTER=1',
    '-e',
    'DEMO_EXIT_CODE=0',
  );
  await post('cron/leap-day/runs');
  await eventually('the scheduled run', 60_000, async () => (await firstRun(cluster))?.state === 'succeeded');
  await post('cron/leap-day/pause');
  const mounts = ['--mount', 'source=rows,target=/rows', '--mount', 'target=/anonymous'];
  await create('db', '-l', 'enxame.volumes=pinned', ...mounts);
  await cluster.allRunning('db', 1);
  await enxame(cluster, 'gateway traefik --set entryPoints.secure.address=:443');
  await fillOperations(cluster);
}

export async function enxame(cluster: TestCluster, line: string): Promise<string> {
  const { code, stdout, stderr } = await run(process.execPath, [enxameMain, ...line.split(' ')], {
    env: cluster.dockerEnvironment(),
    timeoutMs: 120_000,
  });
  if (code !== 0) throw new Error(`enxame ${line}: ${stderr}`);
  return stdout;
}

/** An alert destination, and a volume's backup. The target is in the state directory, so the fixture contains it. */
async function fillOperations(cluster: TestCluster): Promise<void> {
  await enxame(cluster, `alert add ops --webhook http://127.0.0.1:${webPort}/ --stack shop`);
  const target = join(cluster.stateDir, 'backups');
  mkdirSync(target);
  await enxame(cluster, `backup target set ${target}`);
  const [task] = await cluster.allRunning('db', 1);
  writeFileSync(`/proc/${task?.Status.ContainerStatus?.PID}/root/rows/first`, storedRow);
  const labels = ['enxame.backup=0 0 29 2 *', 'enxame.backup.keep=10', 'enxame.backup.drill=off'];
  await cluster.docker([
    'service',
    'update',
    '-d',
    ...labels.flatMap((label) => ['--label-add', label]),
    'db',
  ]);
  await enxame(cluster, 'volume backup rows');
  await enxame(cluster, 'volume drill rows');
  await fillDeployments(cluster);
  await fillStandby(cluster);
  await enxame(cluster, 'preview enable blog --domain preview.example.test');
  await enxame(cluster, 'trust add ci --github-repository-id 1 --previews-of blog');
  await enxame(cluster, 'sso grant group:ops --role admin');
  await enxame(cluster, 'alert mute destination:ops --for 1h');
  await enxame(cluster, 'backup now');
}

/** A standby that takes over by itself, so that the cluster and a node have stored a lease. */
async function fillStandby(cluster: TestCluster): Promise<void> {
  const labels = '-l enxame.standby=1m -l enxame.failover=auto';
  await cluster.docker(
    `service create -d --no-resolve-image --name ledger ${labels} --mount source=ledger,target=/ledger enxame/demo:1`.split(
      ' ',
    ),
  );
  await untilAutomatic(cluster);
}

export async function untilAutomatic(cluster: TestCluster): Promise<void> {
  await eventually('an automatic standby', 60_000, async () => {
    const { body } = await cluster.ask<{ standbys: Thing[] }>(1, 'GET', '/enxame/v1/volume-standbys');
    return body.standbys[0]?.['isAutomatic'] === true;
  });
  await cluster.allRunning('ledger', 1, 60_000);
}

/** Two deployments of one stack, so that a later version has one to undo, and one whose progress is stored by step. */
async function fillDeployments(cluster: TestCluster): Promise<void> {
  const project = new ProjectDirectory(cluster.dockerEnvironment());
  try {
    for (const version of [1, 2]) {
      project.write({ 'compose.yaml': `name: blog\nservices:\n  app:\n    image: enxame/demo:${version}\n` });
      await project.deploy('--yes', '--resolve-image', 'never', '--message', `version ${version}`);
    }
    const stopped = { image: 'enxame/demo:1', deploy: { replicas: 0 } };
    const services = Object.fromEntries(Array.from({ length: 21 }, (_, at) => [`s${at}`, stopped]));
    project.write({ 'compose.yaml': JSON.stringify({ name: 'wide', services }) });
    await project.deploy('--yes', '--resolve-image', 'never');
  } finally {
    project.remove();
  }
}

async function firstRun(cluster: TestCluster): Promise<Thing | undefined> {
  const { items } = await read<{ items?: Thing[] }>(cluster, '/enxame/v1/cron/leap-day/runs');
  return items?.find(({ trigger }) => trigger === 'manual');
}

async function updated(cluster: TestCluster, service: string): Promise<void> {
  await eventually(`the update of ${service}`, 60_000, async () => {
    const { body } = await cluster.ask<{ UpdateStatus?: { State: string } }>(
      1,
      'GET',
      `/services/${service}`,
    );
    return body.UpdateStatus?.State === 'completed';
  });
}

/** Status 404 is an answer too, because an older format lacks some of the objects. */
async function read<T>(cluster: TestCluster, path: string, node = 1): Promise<T> {
  const { status, body } = await cluster.ask<T>(node, 'GET', path);
  if (status !== 200 && status !== 404) throw new Error(`GET ${path}: ${status} ${JSON.stringify(body)}`);
  return body;
}

/** Reads everything that must be the same whichever version reports it. */
export async function look(cluster: TestCluster): Promise<Record<string, unknown>> {
  const ask = <T = Thing[]>(path: string, node = 1): Promise<T> => read<T>(cluster, path, node);
  const services = await ask('/services');
  const networks = (await ask('/networks')).filter(({ Name }) =>
    ['back', 'inner', 'own'].includes(String(Name)),
  );
  const { Volumes: volumes } = await ask<{ Volumes: Thing[] }>('/volumes');
  const containers = await Promise.all(
    ['running', 'attached', 'ended', 'created'].map((name) => ask<Container>(`/containers/${name}/json`)),
  );
  const items = async (route: string): Promise<Thing[]> =>
    (await ask<{ items: Thing[] }>(`/enxame/v1/${route}`)).items;
  return {
    destinations: (await ask<{ destinations: Thing[] }>('/enxame/v1/alerts')).destinations.map((each) =>
      pick(each, 'name', 'kind', 'stacks'),
    ),
    tokens: await items('tokens'),
    deployments: await ask<Thing>('/enxame/v1/stacks/blog/deployments'),
    longDeployments: await ask<Thing>('/enxame/v1/stacks/wide/deployments'),
    history: await items('services/web/history'),
    routes: (await items('routes')).map((each) => pick(each, 'name', 'rule', 'service')),
    gatewayCa: await ask<Thing>('/enxame/v1/gateway/ca'),
    autoscaling: (await items('autoscaling')).map((each) => pick(each, 'name', 'replicas', 'decisions')),
    run: await firstRun(cluster),
    volumeLocations: await ask<Thing>('/enxame/v1/volume-locations'),
    volumeHomes: await ask<Thing>('/enxame/v1/volume-homes'),
    jobs: (await items('cron')).map((each) => pick(each, 'pausedAt')),
    traefik: pick(await ask<Thing>('/enxame/v1/gateway/traefik'), 'options'),
    services: sorted(
      services.map((each) => pick(each, 'ID', 'CreatedAt', 'Spec', 'PreviousSpec', 'Endpoint')),
    ),
    nodes: sorted((await ask('/nodes')).map((each) => pick(each, 'ID', 'CreatedAt', 'Spec'))),
    secrets: sorted((await ask('/secrets')).map((each) => pick(each, 'ID', 'CreatedAt', 'Spec'))),
    configs: sorted((await ask('/configs')).map((each) => pick(each, 'ID', 'CreatedAt', 'Spec'))),
    networks: sorted(
      networks.map((each) =>
        pick(each, 'Id', 'Name', 'Created', 'Scope', 'Driver', 'IPAM', 'Internal', 'Labels'),
      ),
    ),
    volumes: sorted(volumes.map((each) => pick(each, 'Name', 'CreatedAt', 'Labels'))),
    images: await Promise.all(
      managers.map(async (node) =>
        sorted((await ask('/images/json', node)).map((each) => pick(each, 'Id', 'RepoTags', 'Size'))),
      ),
    ),
    containers: containers.map(({ State, Config, HostConfig, ...rest }) => ({
      ...pick(rest, 'Id', 'Name', 'Created', 'Image'),
      state: pick(State, 'Status', 'ExitCode'),
      config: pick(Config, 'Hostname', 'Env', 'Cmd', 'Entrypoint', 'Labels'),
      host: pick(HostConfig, 'Binds', 'Memory', 'RestartPolicy', 'PortBindings', 'NetworkMode'),
    })),
    files: {
      container: await cluster.docker(['cp', 'running:/note.txt', '-']).then(textInTar),
      volume: await cluster.docker(['cp', 'ended:/data/note.txt', '-']).then(textInTar),
    },
    payload: payloadOf(await cluster.allRunning('web', 3, 60_000)),
  };
}

type Thing = Record<string, unknown>;

interface Container extends Thing {
  State: Thing;
  Config: Thing;
  HostConfig: Thing;
}

function pick(thing: Thing, ...names: string[]): Thing {
  return Object.fromEntries(names.map((name) => [name, thing[name]]));
}

function sorted(things: readonly Thing[]): Thing[] {
  return things
    .map((thing) => ({ text: JSON.stringify(thing), thing }))
    .sort((a, b) => (a.text < b.text ? -1 : 1))
    .map(({ thing }) => thing);
}

/** Reads the tasks' secret and config through /proc, because the demo image has no program that prints a file. */
function payloadOf(tasks: readonly ApiTask[]): string[] {
  const files = ['/run/secrets/web-key', '/web.conf'];
  const read = tasks.map((task) =>
    files
      .map((file) => readFileSync(`/proc/${task.Status.ContainerStatus?.PID}/root${file}`, 'utf8'))
      .join('|'),
  );
  return [...new Set(read)];
}

function textInTar(archive: string): string {
  return archive.slice(512).replaceAll('\0', '').trim();
}
