/**
 * `docker run` and services create containers through the same code, so equivalent options must look the same from
 * inside. The test starts one container each way with every option at once, and each prints what it sees.
 */
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, TestCluster } from '../harness/cluster.js';

interface Option {
  /** Options that are the same for both commands. */
  both?: string[];
  run?: string[];
  service?: string[];
  /** A shell command to run in the container. `shows` is its expected output. */
  fact: string;
  shows: string | RegExp;
}

const mount = (...words: string[]): string[] => ['--mount', words.join(',')];
const tmpfsVolume = ['volume-driver=local', 'volume-opt=type=tmpfs', 'volume-opt=device=tmpfs'];
/** Settings for which services have no option, so they are passed in a label. */
const byLabel = {
  Devices: [{ PathOnHost: '/dev/null', PathInContainer: '/dev/nothing', CgroupPermissions: 'rwm' }],
  SecurityOpt: ['no-new-privileges'],
  ShmSize: 1 << 20,
};

const options: Record<string, Option> = {
  workdir: { both: ['--workdir', '/srv'], fact: 'pwd', shows: '/srv' },
  user: { both: ['--user', '1000'], fact: 'id -u', shows: '1000' },
  groups: { run: ['--group-add', '29'], service: ['--group', '29'], fact: 'id -G', shows: '1000 29' },
  environment: { both: ['--env', 'A=b=c'], fact: 'echo $A', shows: 'b=c' },
  hostname: { both: ['--hostname', 'box'], fact: 'hostname', shows: 'box' },
  'a host': {
    run: ['--add-host', 'db:10.9.8.7'],
    service: ['--host', 'db:10.9.8.7'],
    fact: 'grep -w db /etc/hosts | tr "\\t" " "',
    shows: '10.9.8.7 db',
  },
  'host-gateway': {
    run: ['--add-host', 'up:host-gateway'],
    service: ['--host', 'up:host-gateway'],
    fact: 'grep -w up /etc/hosts | tr "\\t" " "',
    shows: /^169\.254\.\d+\.\d+ up$/,
  },
  'name servers': {
    both: ['--dns', '10.9.9.9', '--dns-search', 'corp.lan', '--dns-option', 'ndots:3'],
    fact: 'grep -o -m 1 10.9.9.9 /etc/resolv.conf; grep -E "^(search|options) " /etc/resolv.conf',
    shows: '10.9.9.9\nsearch corp.lan\noptions ndots:3',
  },
  init: { both: ['--init'], fact: 'cat /proc/1/comm', shows: /init/ },
  'a capability more': {
    both: ['--cap-add', 'SYS_TIME', '--cap-drop', 'MKNOD'],
    fact: 'grep CapBnd /proc/self/status | cut -f 2',
    shows: '00000000a20425fb',
  },
  ulimits: { both: ['--ulimit', 'nofile=100:200'], fact: 'ulimit -Sn; ulimit -Hn', shows: '100\n200' },
  sysctls: {
    both: ['--sysctl', 'net.ipv4.ip_default_ttl=42'],
    fact: 'cat /proc/sys/net/ipv4/ip_default_ttl',
    shows: '42',
  },
  'a root that is read-only': {
    both: ['--read-only'],
    fact: 'grep " / " /proc/mounts | cut -d " " -f 4 | cut -d , -f 1',
    shows: 'ro',
  },
  'a limit of processes': {
    run: ['--pids-limit', '50'],
    service: ['--limit-pids', '50'],
    fact: 'cat /sys/fs/cgroup/pids/pids.max /sys/fs/cgroup/pids.max 2>/dev/null',
    shows: '50',
  },
  'a limit of memory': {
    run: ['--memory', '256m'],
    service: ['--limit-memory', '256m'],
    fact: 'cat /sys/fs/cgroup/memory/memory.limit_in_bytes /sys/fs/cgroup/memory.max 2>/dev/null',
    shows: String(256 << 20),
  },
  // Programs look for the container's ID there. With cgroup v2, the container has its own cgroup namespace, as with
  // Docker.
  'its id among its cgroups': {
    fact: 'grep -E ":memory:|^0::" /proc/self/cgroup | head -n 1 | sed -E "s/[0-9a-f]{64}/ID/"',
    shows: /:memory:\/.*\/ID$|^0::\/$/,
  },
  'a limit of CPUs': {
    run: ['--cpus', '0.5'],
    service: ['--limit-cpu', '0.5'],
    fact: 'cat /sys/fs/cgroup/cpu/cpu.cfs_quota_us /sys/fs/cgroup/cpu.max 2>/dev/null',
    shows: /^50000/,
  },
  'an OOM score': {
    both: ['--oom-score-adj', '100'],
    fact: 'cat /proc/self/oom_score_adj',
    shows: '100',
  },
  'a tmpfs with options': {
    both: mount('type=tmpfs', 'dst=/quick', 'tmpfs-size=1m', 'tmpfs-mode=1750'),
    fact: 'grep " /quick " /proc/mounts',
    shows: /size=1024k,mode=1750/,
  },
  'a volume with driver options': {
    both: mount('type=volume', 'src=small', 'dst=/small', ...tmpfsVolume, 'volume-opt=o=size=2m'),
    fact: 'grep " /small " /proc/mounts',
    shows: /^tmpfs .*size=2048k/,
  },
  'a volume that is a folder of the node': {
    both: mount(
      'type=volume',
      'src=bound',
      'dst=/bound',
      'volume-opt=type=none',
      'volume-opt=device=/usr/lib',
      'volume-opt=o=bind',
    ),
    fact: 'ls /bound/os-release',
    shows: '/bound/os-release',
  },
  'a folder of a volume': {
    both: mount('type=volume', 'src=data', 'dst=/part', 'volume-subpath=inner'),
    fact: 'ls /part',
    shows: 'file',
  },
  'the files of an image, its own to change': {
    both: mount('type=image', `src=${busyboxImage}`, 'dst=/box'),
    fact: 'ls /box/bin/busybox; grep " /box " /proc/mounts | grep -o "overlay rw"',
    shows: '/box/bin/busybox\noverlay rw',
  },
  'a folder of an image, read-only': {
    both: mount('type=image', `src=${busyboxImage}`, 'dst=/tools', 'image-subpath=bin', 'readonly'),
    fact: 'ls /tools/busybox; touch /tools/new 2>&1 | grep -o Read-only',
    shows: '/tools/busybox\nRead-only',
  },
  "the engine's volumes": {
    both: mount('type=bind', 'src=/var/lib/docker/volumes', 'dst=/volumes', 'readonly'),
    fact: 'grep " /volumes " /proc/self/mountinfo | cut -d " " -f 4',
    shows: /\/node-1\/volumes$/,
  },
  'a device, shared memory and privileges': {
    run: ['--device', '/dev/null:/dev/nothing', '--security-opt', 'no-new-privileges', '--shm-size', '1m'],
    service: ['--container-label', `com.enxame.host-config=${JSON.stringify(byLabel)}`],
    fact: 'ls /dev/nothing; grep NoNewPrivs /proc/self/status | cut -f 2; df -k /dev/shm | tail -1 | awk "{print \\$2}"',
    shows: '/dev/nothing\n1\n1024',
  },
};

/** The same options in stack file syntax. `web` keeps running as long as it is healthy. */
const stackFile = `
version: "3.9"
x-idle: &idle
  image: ${busyboxImage}
  command: ["sleep", "9999"]
services:
  web:
    <<: *idle
    hostname: "{{.Service.Name}}-{{.Task.Slot}}"
    environment: { NODE: "{{.Node.Hostname}}", COUNT: 3, EMPTY: "" }
    networks: { front: { aliases: [www] }, back: }
    configs: [{ source: settings, target: /etc/shop.conf, mode: 0440, uid: "1000", gid: "29" }]
    secrets: [password, { source: password, target: /etc/other, mode: 0400 }]
    volumes: ["data:/data", { type: tmpfs, target: /quick, tmpfs: { size: 1048576 } }]
    ports: ["8090-8091:80-81", { target: 53, published: 8053, protocol: udp, mode: host }]
    extra_hosts: ["old:10.9.8.7"]
    dns: [10.9.9.9]
    ulimits: { nofile: { soft: 100, hard: 200 } }
    cap_add: [NET_ADMIN]
    labels: { of.containers: "yes" }
    stop_signal: SIGINT
    healthcheck: { test: test -e /data, interval: 1s }
    logging: { driver: json-file, options: { max-size: 1m, labels: of.containers } }
    deploy:
      labels: { of.services: "yes" }
      placement: { constraints: [node.role == manager] }
      resources: { limits: { cpus: "0.5", memory: 64M, pids: 50 } }
      update_config: { order: start-first, failure_action: rollback }
  db:
    <<: *idle
    networks: [back]
    deploy: { endpoint_mode: dnsrr, replicas: 2 }
  exporter:
    <<: *idle
    networks: [host]
    ports: [{ target: 9100, published: 9100, mode: host }]
    deploy: { mode: global }
  alone: { <<: *idle, networks: [bridge] }
configs: { settings: { file: ./settings, template_driver: golang } }
secrets: { password: { file: ./password } }
volumes: { data: { labels: { kept: "yes" } } }
networks:
  front: { ipam: { config: [{ subnet: 10.0.9.0/24 }] } }
  back: { internal: true }
  host: { external: true }
  bridge: { external: true }
`;

/** Commands to run inside `web`, with their expected output. */
const stackFacts: [fact: string, shows: string][] = [
  ['hostname; echo $NODE $COUNT "$EMPTY."', 'shop_web-1\nnode-1 3 .'],
  ['cat /etc/shop.conf; stat -c "%a %u %g" /etc/shop.conf', 'shop_web on node-1: secret\n440 1000 29'],
  ['stat -c "%n %a" /run/secrets/password /etc/other', '/run/secrets/password 444\n/etc/other 400'],
  ['grep -c -E " /(data|quick) " /proc/mounts', '2'],
  ['grep -w old /etc/hosts | tr "\\t" " "', '10.9.8.7 old'],
  ['ulimit -Sn; ulimit -Hn', '100\n200'],
  // The service's own names resolve to its address on the non-internal network. `tasks.db` resolves to all of db's
  // tasks, each once.
  [
    'for name in www web shop_web web.shop_front; do nslookup $name | grep -c "^Address: 10.0.9."; done',
    '1\n1\n1\n1',
  ],
  ['nslookup tasks.db | grep -c "^Address: "', '2'],
];

describe('the options of docker run, and the same of a service', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-options', 0);
  const facts = Object.values(options).map(({ fact }) => `${fact}; echo --`);
  const program = [busyboxImage, 'sh', '-c', facts.join('\n')];
  const seen = async (...words: string[]): Promise<string[]> =>
    (await cluster.docker(words)).split(/\n?--(?:\n|$)/).slice(0, facts.length);
  let ofRun: string[] = [];
  let ofService: string[] = [];

  before(async () => {
    await cluster.up();
    await loadBusybox(cluster);
    await cluster.docker([
      'run',
      '--rm',
      ...mount('type=volume', 'src=data', 'dst=/data'),
      busyboxImage,
      'sh',
      '-c',
      'mkdir /data/inner; touch /data/inner/file',
    ]);
    const words = (own: 'run' | 'service'): string[] =>
      Object.values(options).flatMap((option) => [...(option.both ?? []), ...(option[own] ?? [])]);
    ofRun = await seen('run', '--rm', ...words('run'), ...program);
    const create = ['service', 'create', '-d', '--name', 'facts', '--restart-condition', 'none'];
    await cluster.docker([...create, ...words('service'), ...program]);
    await eventually('the end of the task', 30_000, async () => {
      const [task] = await cluster.tasks('facts');
      if (task?.Status.State === 'rejected') throw new Error(task.Status.Err);
      return task?.Status.State === 'complete';
    });
    ofService = await seen('service', 'logs', '--raw', 'facts');
  });
  after(() => cluster.end());

  for (const [index, [what, { shows }]] of Object.entries(options).entries()) {
    it(`behave the same for ${what}`, () => {
      if (typeof shows === 'string') expect(ofRun[index]).to.equal(shows);
      else expect(ofRun[index]).to.match(shows);
      expect(ofService[index]).to.equal(ofRun[index]);
    });
  }

  it('deploys a stack file unmodified, changes nothing on a second deploy, and removes it completely', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'enxame-stack-'));
    const files = {
      'stack.yml': stackFile,
      settings: '{{.Service.Name}} on {{.Node.Hostname}}: {{secret "password"}}\n',
      password: 'secret',
    };
    for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text);
    const file = join(folder, 'stack.yml');
    const words = ['--detach=true', '--resolve-image', 'never', '-c', file];
    const deploy = (): Promise<string> => cluster.docker(['stack', 'deploy', ...words, 'shop']);
    const tasks = async (): Promise<string[]> =>
      (await cluster.docker(['stack', 'ps', '--format', '{{.Name}} {{.ID}} {{.CurrentState}}', 'shop']))
        .split('\n')
        .sort();
    await deploy();
    const running = await eventually('all tasks', 30_000, async () => {
      const all = await tasks();
      return all.length === 5 && all.every((task) => task.includes(' Running ')) ? all : undefined;
    });
    const names = ['--format', '{{range .Containers}}{{.Name}}{{end}}'];
    expect(await cluster.docker(['network', 'inspect', 'bridge', ...names])).to.match(/^shop_alone\.1\.\w+$/);
    const [web] = await cluster.tasks('shop_web');
    const id = String(web?.Status.ContainerStatus?.ContainerID);
    for (const [fact, shows] of stackFacts)
      expect(await cluster.docker(['exec', id, 'sh', '-c', fact]), fact).to.equal(shows);

    for (let again = 0; again < 3; again++) await deploy();
    const idsOf = (all: readonly string[]): string[] => all.map((task) => task.split(' Running')[0] ?? '');
    expect(idsOf(await tasks())).to.deep.equal(idsOf(running));

    await cluster.docker(['stack', 'rm', 'shop']);
    const ours = ['--quiet', '--filter', 'label=com.docker.stack.namespace=shop'];
    for (const kind of ['service', 'network', 'secret', 'config'])
      expect(await cluster.docker([kind, 'ls', ...ours]), kind).to.equal('');
    expect(await cluster.docker(['volume', 'ls', ...ours])).to.equal('shop_data');
    await rm(folder, { recursive: true });
  });

  it("has the node's own engine at /var/run/docker.sock, also after the agent was killed", async () => {
    const words = [
      ...mount('type=bind', 'src=/var/run/docker.sock', 'dst=/var/run/docker.sock'),
      busyboxImage,
    ];
    await cluster.docker(['service', 'create', '--name', 'keeper', ...words, 'sleep', '9999']);
    await cluster.docker(['run', '-d', '--name', 'guard', ...words, 'sleep', '9999']);
    const [task] = await cluster.tasks('keeper');
    const sockets = await Promise.all(
      [String(task?.Status.ContainerStatus?.ContainerID), 'guard'].map(async (id) => {
        const pid = await cluster.docker(['inspect', id, '--format', '{{.State.Pid}}']);
        return `/proc/${pid}/root${await cluster.docker(['exec', id, 'readlink', '-f', '/var/run/docker.sock'])}`;
      }),
    );
    const names = (): Promise<string[]> =>
      Promise.all(
        sockets.map(async (socketPath) => {
          const { body } = await cluster.ask<{ Name: string }>(1, 'GET', '/info', { socketPath });
          return body.Name;
        }),
      );
    expect(await names()).to.deep.equal(['node-1', 'node-1']);
    const agent = cluster.agentPid(1);
    process.kill(agent, 'SIGKILL');
    await eventually('another agent', 30_000, async () => cluster.agentPid(1) !== agent);
    expect(await eventually('its answers', 30_000, names)).to.deep.equal(['node-1', 'node-1']);
    const source = ['inspect', 'guard', '--format', '{{(index .Mounts 0).Source}}'];
    expect(await cluster.docker(source)).to.equal('/var/run/docker.sock');
  });

  it('sends logs to the configured server, even if it starts late, and also shows them locally', async () => {
    let received = '';
    const server = createServer((socket) => socket.on('data', (data) => (received += data.toString())));
    // Find a port that is currently free.
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    server.close();
    const to = ['--log-driver', 'syslog', '--log-opt', `syslog-address=tcp://127.0.0.1:${port}`];
    const log = [...to, '--log-opt', 'tag={{.Name}}'];
    await cluster.docker(['run', '-d', '--name', 'writer', ...log, busyboxImage, 'echo', 'from run']);
    const program = ['sh', '-c', 'echo from a service; sleep 999'];
    await cluster.docker(['service', 'create', '-d', '--name', 'writers', ...log, busyboxImage, ...program]);
    server.listen(port, '127.0.0.1');
    await eventually('both lines', 30_000, async () =>
      [/ writer\[\w+\]: from run\n/, / writers\.1\.\w+\[\w+\]: from a service\n/].every((line) =>
        line.test(received),
      ),
    );
    expect(await cluster.docker(['logs', 'writer'])).to.equal('from run');
    await cluster.docker(['service', 'rm', 'writers']);
    await cluster.docker(['rm', '-f', 'writer']);
    server.close();
  });

  it('mounts NFS and CIFS shares for both, or reports the same error for both', async () => {
    const shares = [
      ['nfs', ':/data', 'addr=127.0.0.1,soft,timeo=1,retrans=0'],
      ['cifs', '//127.0.0.1/data', 'username=anna,password=secret'],
    ];
    for (const [type, device, options] of shares) {
      const words = [`volume-opt=type=${type}`, `volume-opt=device=${device}`, `"volume-opt=o=${options}"`];
      const share = [...mount('type=volume', `src=${type}`, 'dst=/share', ...words), busyboxImage, 'true'];
      const { stderr } = await cluster.tryDocker(['run', '--rm', ...share]);
      expect(stderr).to.include(`failed to mount local volume: mount ${device}:`).and.not.include('secret');
      const create = ['service', 'create', '-d', '--name', `of-${type}`, '--restart-condition', 'none'];
      await cluster.docker([...create, ...share]);
      const failed = await eventually(`the failure of ${type}`, 30_000, async () =>
        (await cluster.tasks(`of-${type}`)).find(({ Status }) => Status.State === 'failed'),
      );
      expect(stderr).to.include(failed.Status.Err);
    }
  });

  it('rejects a task that its node cannot run, with the same message as docker run', async () => {
    const table: [string[], string][] = [
      [mount('type=bind', 'src=/no/such', 'dst=/x'), 'bind source path does not exist: /no/such'],
      [mount('type=volume', 'src=v', 'dst=x'), "invalid mount path: 'x' mount path must be absolute"],
      [['--cap-add', 'FLY'], 'unknown capability: "CAP_FLY"'],
    ];
    for (const [index, [words, message]] of table.entries()) {
      const name = `refused-${index}`;
      const run = await cluster.tryDocker(['create', ...words, busyboxImage]);
      expect(run.stderr).to.contain(message);
      await cluster.docker(['service', 'create', '-d', '--name', name, ...words, busyboxImage]);
      const reason = await eventually(`the rejection of ${name}`, 30_000, async () =>
        (await cluster.tasks(name)).find(({ Status }) => Status.State === 'rejected'),
      );
      expect(reason.Status.Err).to.contain(message);
    }
  });
});
