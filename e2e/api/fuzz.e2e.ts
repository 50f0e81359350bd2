/**
 * Sends mistyped input to the project's own parsers, through the API of a running cluster. Every request must be
 * answered without an internal error, and neither the agent nor the manager may exit or log a fault. Set `FUZZ_SEED`
 * and `FUZZ_RUNS` to explore further. Inputs name only local images.
 */
import { tarEnd, tarHeader, tarPadding } from '#libs/images';
import { describeError } from '#libs/model';
import { buildkit, ConnectionCalls } from '#libs/rpc';
import { expect } from 'chai';
import fc from 'fast-check';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { busyboxArchive, busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { TestCluster } from '../harness/cluster.js';
import { mistyped } from '../harness/mistyped.js';

const seed = Number(process.env['FUZZ_SEED'] ?? 1);
const runs = Number(process.env['FUZZ_RUNS'] ?? 25);
/** Matches the JavaScript error messages that indicate a bug in input handling. */
const bug =
  /TypeError|RangeError|URIError|SyntaxError|is not a function|is not iterable|Cannot read prop|Cannot convert|Invalid (array|string|time|typed)|URI malformed|call stack|ERR_[A-Z_]+|The (value of|argument) /;

interface Call {
  method?: string;
  path: string;
  body?: object;
  headers?: Record<string, string>;
  /** Set to 1 for the manager. The default is the worker, whose networks are in their own namespace. */
  node?: 1;
}

function tarOf(files: Record<string, string>): Buffer {
  const members = Object.entries(files).flatMap(([name, content]) => {
    const bytes = Buffer.from(content);
    const owner = { uid: 0, gid: 0, mtimeSeconds: 0 };
    const header = tarHeader({
      name,
      type: 'file',
      link: '',
      mode: 0o644,
      sizeBytes: bytes.length,
      ...owner,
    });
    return [header, bytes, tarPadding(bytes.length)];
  });
  return Buffer.concat([...members, tarEnd]);
}

const query = (values: Record<string, string>): string => new URLSearchParams(values).toString();
const container = (HostConfig: object, more: object = {}): Call => ({
  path: '/containers/create',
  body: { Image: busyboxImage, Cmd: ['true'], HostConfig: { NetworkMode: 'none', ...HostConfig }, ...more },
});
const service = (container: object, more: object = {}): Call => ({
  node: 1,
  path: '/services/create',
  body: {
    Mode: { Replicated: { Replicas: 0 } },
    TaskTemplate: { ContainerSpec: { Image: busyboxImage, ...container }, ...more },
  },
});
const list = (path: string, values: Record<string, string>): Call => ({
  method: 'GET',
  path: `${path}?${query(values)}`,
});
const logged = (Type: string, name: string, value: string): Call =>
  container({ LogConfig: { Type, Config: { [name]: value } } });

const instructions = [
  'ARG A=1 B\nENV X="${A:-y} z" Y=${B#a*}\nLABEL a=b "c d"=\'e\'',
  'COPY --chmod=u+x,go=r --chown=1:2 a* /b/\nWORKDIR /b/${X/a/b}',
  'COPY <<END /a\nhello $X\nEND\nCOPY <<-"E" /b\n\tx\n\tE',
  'EXPOSE 80/tcp 90-95/udp\nSTOPSIGNAL SIGINT\nVOLUME ["/v"]\nUSER 1:2',
  'HEALTHCHECK --interval=5s --retries=3 CMD ["a", \\\n "b"]\nSHELL ["sh", "-c"]',
  'ONBUILD RUN --mount=type=cache,target=/c,mode=0755 --network=none <<E\na\nE',
];
const dockerfiles = fc.oneof(
  mistyped(...instructions).map((rest) => `FROM scratch\n${rest}\n`),
  mistyped('# escape=`\n# check=skip=all;error=true\n', '# escape=\\\n# escape=`\n').map(
    (head) => `${head}\nFROM scratch\nENV A=1\n`,
  ),
);

const targets: Record<string, [examples: string[], call: (text: string) => Call]> = {
  'ignore files': [
    ['**/*.[a-c]\n!a?/b\n\\#x'],
    (text) => ({
      path: '/build?version=2',
      body: tarOf({ Dockerfile: 'FROM scratch\nCOPY . /', '.dockerignore': text }),
    }),
  ],
  'ACME resolvers': [
    ['10.0.0.2:5353', '[fd00::1]:53'],
    // The credentials are refused after the resolver was read, so nothing is stored.
    (resolver) => ({
      node: 1,
      method: 'PUT',
      path: '/enxame/v1/gateway/acme',
      body: {
        email: 'a@a.test',
        directory: 'https://127.0.0.1:1/',
        resolver,
        dnsProvider: 'exec',
        dnsCredentials: { '': '' },
      },
    }),
  ],
  'JSON bodies': [
    [`{"Name":"v","Labels":{"a":"b\\u00e9"},"DriverOpts":{}}`],
    (text) => ({
      path: '/volumes/create',
      body: Buffer.from(text),
      headers: { 'Content-Type': 'application/json' },
    }),
  ],
  filters: [
    ['{"name":["^/a(b|c)+$"],"label":["a=b"]}', '{"expose":{"80-90/tcp":true},"exited":["1"]}'],
    (filters) => list('/containers/json', { all: '1', filters }),
  ],
  'image filters': [
    ['{"reference":["a*/[b-c]:?"],"until":["10h"]}'],
    (filters) => list('/images/json', { filters }),
  ],
  times: [
    ['1700000000.5', '2020-01-02T03:04:05.6+01:00'],
    (since) => list('/events', { since, until: '1800' }),
  ],
  'image names': [
    ['a.example:5000/b/c:d'],
    (repo) => ({ path: `/images/${busyboxImage}/tag?${query({ repo })}` }),
  ],
  platforms: [
    ['linux/arm/v7'],
    (platform) => ({ ...container({}), path: `/containers/create?${query({ platform })}` }),
  ],
  paths: [
    ['a%20b/c'],
    (name) => ({ method: 'GET', path: `/containers/${name.replace(/[^!-~]/g, '%')}/json` }),
  ],
  volumes: [['name:/b:ro,nocopy'], (bind) => container({ Binds: [bind] })],
  'tmpfs options': [['rw,size=10m,mode=1777,uid=1'], (options) => container({ Tmpfs: { '/t': options } })],
  ports: [
    ['80/tcp', '8000-8002'],
    (port) =>
      container({ NetworkMode: 'bridge', PortBindings: { [port]: [{}], '1/udp': [{ HostPort: port }] } }),
  ],
  'security options': [
    [
      'userns=auto:size=2000,uidmapping=0:1:2',
      'seccomp={"defaultAction":"SCMP_ACT_ERRNO","syscalls":[{"names":["read"],"action":"SCMP_ACT_ALLOW","args":[{"index":0,"value":1,"op":"SCMP_CMP_EQ"}]}]}',
    ],
    (option) => container({ SecurityOpt: [option] }),
  ],
  'small container options': [
    ['0-1,3', 'c 1:3 rwm', 'a:fd00::1', 'SIGRTMIN+3', 'json-file', 'NET_ADMIN'],
    (text) =>
      [
        container({ CpusetCpus: text }),
        container({ DeviceCgroupRules: [text] }),
        container({ ExtraHosts: [text] }),
        container({}, { StopSignal: text }),
        container({ CapAdd: [text] }),
      ][text.length % 5]!,
  ],
  'log drivers': [['syslog', 'constructor'], (driver) => logged(driver, 'mode', 'blocking')],
  'log addresses': [
    ['tcp://[::1]:514', 'unix:///a'],
    (address) => logged('syslog', 'syslog-address', address),
  ],
  subnets: [
    ['10.181.0.0/24', 'fd00:181::/64'],
    (Subnet) => ({
      path: '/networks/create',
      body: { Name: 'n', EnableIPv6: Subnet.includes(':'), IPAM: { Config: [{ Subnet }] } },
    }),
  ],
  templates: [
    [
      '{{printf "%5.2f %s" 1.5 (index .Service.Labels "a") | len}}',
      '{{range $i, $e := .Service.Labels}}{{if eq $e "a"}}{{slice $i 1}}{{end}}{{end}}',
    ],
    (template) => service({ Env: [`A=${template}`] }),
  ],
  'cron expressions': [
    ['CRON_TZ=Europe/Lisbon */10 0,30 9-17/2 ? jan-jul mon', '@every 1h30m'],
    (expression) => ({ ...list('/enxame/v1/cron/next', { expression }), node: 1 }),
  ],
  constraints: [
    ['node.labels.a == b', 'node.ip!=10.0.0.0/8'],
    (rule) => service({}, { Placement: { Constraints: [rule] } }),
  ],
  'rollout labels': [
    ['steps=5%,25,50', 'step-time=1m30s', 'max-errors=0.5%'],
    (setting) => {
      const [name, value = ''] = setting.split('=');
      const call = service({});
      const Labels = { 'enxame.rollout': 'canary', [`enxame.rollout.${name}`]: value };
      return { ...call, body: { ...call.body, Labels } };
    },
  ],
  'autoscaling and start order': [
    ['0..5', 'http://localhost:8080/queue', '1m30s', 'db:healthy,migrate:completed'],
    (text) => {
      const call = service({});
      const name = ['scale', 'scale.url', 'scale.idle', 'depends-on'][text.length % 4]!;
      return { ...call, body: { ...call.body, Labels: { [`enxame.${name}`]: text } } };
    },
  ],
  routes: [
    ['*.a.test/api,b.test', 'Host(`a.test`) && !(PathRegexp(`^/(?P<x>[a-z]{2})+$`) || Query("a", "b"))'],
    (text) => {
      const call = service({});
      const traefik = { 'traefik.enable': 'true', 'traefik.http.routers.r.rule': text };
      return {
        ...call,
        body: { ...call.body, Labels: text.includes('(') ? traefik : { 'enxame.http': text } },
      };
    },
  ],
  'plugin configurations': [
    [
      '{"entrypoint":["/a"],"interface":{"types":["docker.volumedriver/1.0"],"socket":"a"},"env":[{"name":"A","value":"1"}]}',
    ],
    (config) => ({
      path: '/plugins/create?name=fuzz',
      body: tarOf({ 'config.json': config, 'rootfs/a': '' }),
    }),
  ],
};

describe(`mistyped input (seed ${seed})`, function () {
  this.timeout(120_000 + runs * 2_000);
  const cluster = new TestCluster('e2e-fuzz', 1);
  const processes = (): number[] => [cluster.agentPid(1), cluster.agentPid(2), cluster.managerPid(1)];
  let started: number[];

  before(async () => {
    await cluster.up();
    await loadBusybox(cluster, 2);
    await cluster.api('PATCH', '/enxame/v1/gateway', { traefikLabels: true });
    started = processes();
  });
  afterEach(() => {
    expect(processes(), 'agents and manager').to.deep.equal(started);
    for (const node of [1, 2]) {
      const log = readFileSync(`${cluster.stateDir}/node-${node}/daemon.log`, 'utf8');
      expect(
        log.split('\n').filter((line) => /an internal error aborted|fatal error/.test(line)),
      ).to.deep.equal([]);
    }
  });
  after(() => cluster.end());

  async function send({
    method = 'POST',
    path,
    body,
    headers,
    node,
  }: Call): Promise<{ status: number; said: string }> {
    const isJson = body !== undefined && !Buffer.isBuffer(body);
    const socketPath = cluster.socketOf(node ?? 2);
    const sent = request({
      socketPath,
      method,
      path,
      agent: false,
      headers: { ...(isJson ? { 'Content-Type': 'application/json' } : {}), ...headers },
    });
    sent.end(isJson ? JSON.stringify(body) : body);
    const [answer] = (await once(sent, 'response')) as [IncomingMessage];
    return { status: answer.statusCode ?? 0, said: await text(answer) };
  }

  /** Runs all inputs before failing, so that one run reports every kind of failure. */
  async function survives<Input>(inputs: fc.Arbitrary<Input>, call: (input: Input) => Call): Promise<void> {
    const failures: string[] = [];
    for (const input of fc.sample(inputs, { seed, numRuns: runs })) {
      const { status, said } = await send(call(input));
      if (status === 500 || bug.test(said))
        failures.push(`${JSON.stringify(input).slice(0, 200)}: ${status} ${said.slice(0, 200)}`);
      if (call(input).path === '/networks/create') await send({ method: 'DELETE', path: '/networks/n' });
      if (call(input).path.startsWith('/plugins/')) await send({ method: 'DELETE', path: '/plugins/fuzz' });
    }
    expect(failures).to.deep.equal([]);
  }

  for (const [what, [examples, call]] of Object.entries(targets))
    it(`in ${what}`, () => survives(mistyped(...examples), call));

  it('in Dockerfiles of the classic builder', () =>
    survives(dockerfiles, (Dockerfile) => ({ path: '/build', body: tarOf({ Dockerfile, a: '' }) })));

  it('in image archives', async () => {
    const archive = (await busyboxArchive()).subarray(0, 8192);
    const damage = fc.tuple(fc.nat(archive.length - 1), fc.nat(255), fc.nat(archive.length));
    await survives(damage, ([at, byte, length]) => ({
      path: '/images/load',
      body: Buffer.from(archive)
        .fill(byte, at, at + 1)
        .subarray(0, length),
    }));
  });

  it('in Dockerfiles over the gRPC connection of BuildKit', async () => {
    let Dockerfile = '';
    const contexts = createServer((_, response) => response.end(tarOf({ Dockerfile, a: '' }))).listen(
      0,
      '127.0.0.1',
    );
    await once(contexts, 'listening');
    const upgrade = request({
      socketPath: cluster.socket,
      method: 'POST',
      path: '/grpc',
      headers: { Connection: 'Upgrade', Upgrade: 'h2c' },
    }).end();
    const [, connection, head] = (await once(upgrade, 'upgrade')) as [unknown, Duplex, Buffer];
    connection.unshift(head);
    const calls = new ConnectionCalls(connection);
    const { ControlService, SolveRequest } = buildkit.control;
    const frontendAttrs = {
      context: `http://127.0.0.1:${(contexts.address() as AddressInfo).port}/context.tar`,
    };
    let builds = 0;
    const build = (text: string): Promise<string> => {
      Dockerfile = text;
      const solve = SolveRequest.fromPartial({
        ref: `fuzz-${++builds}`,
        frontend: 'dockerfile.v0',
        frontendAttrs,
      });
      return calls.unary(ControlService.solve, solve).then(() => 'built', describeError);
    };
    try {
      expect(await build('FROM scratch\nCOPY <<END /a\nhello\nEND \n')).to.include(
        'line 2: unterminated heredoc',
      );
      expect(await build('# escape=`\n# escape=`\nFROM scratch\n')).to.include('only one escape');
      for (const text of fc.sample(dockerfiles, { seed, numRuns: runs }))
        expect(await build(text), JSON.stringify(text))
          .to.not.match(bug)
          .and.not.match(/is gone|client disconnected/);
      expect(await build('FROM scratch\nCOPY a /a\n')).to.equal('built');
    } finally {
      calls.close();
      contexts.close();
    }
  });

  it('in a regular expression that would backtrack for hours', async () => {
    await send({ ...container({}), path: `/containers/create?name=${'a'.repeat(60)}b` });
    const answer = await send(list('/containers/json', { all: '1', filters: '{"name":["(a+)+$x"]}' }));
    expect(answer).to.deep.equal({ status: 200, said: '[]\n' });
  });
});
