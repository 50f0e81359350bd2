import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { appendFile, copyFile, mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { describeError, hostMacAddress } from '#libs/model';
import { FrameConnection } from './connection.js';
import { eventually, Fixture, unifiedCgroupRoot } from './testing/container-fixture.js';
import type { LaunchOperation } from './launch-plan.js';
import { frameTypes, u32 } from './wire.js';

const run = promisify(execFile);
const sigterm = 15;
const sigkill = 9;

/** Finds the launcher's preforked shim. */
async function waitingShim(launcher: number): Promise<number | undefined> {
  for (const name of (await readdir('/proc')).filter((entry) => /^\d+$/.test(entry))) {
    // Any process may end meanwhile.
    const read = (file: string): Promise<string> => readFile(`/proc/${name}/${file}`, 'utf8').catch(() => '');
    if (!(await read('cmdline')).startsWith('enxame-shim for the next container')) continue;
    if (new RegExp(`^PPid:\\t${launcher}$`, 'm').test(await read('status'))) return Number(name);
  }
  return undefined;
}

describe('launcher', () => {
  let fixture: Fixture;

  before(async () => {
    fixture = await Fixture.make();
  });

  after(() => fixture.remove());

  it('runs a program and records how it ended', async () => {
    const { id, shim, pid } = await fixture.launch({ argv: ['sh', '-c', 'echo out; echo err >&2; exit 7'] });
    expect(pid).to.be.greaterThan(1);
    const exit = await shim.wait();
    expect(exit).to.deep.equal({ exitCode: 7, oomKilled: false, finishedAtMs: exit.finishedAtMs });
    const log = (await fixture.log(id)).map(({ log: text, stream }) => `${stream} ${text}`).toSorted();
    expect(log).to.deep.equal(['stderr err\n', 'stdout out\n']);
    expect(await shim.status()).to.deep.equal({ phase: 'exited', exit });
  });

  it('reports and records the failed step, in the wording of Docker', async () => {
    const table = [
      { argv: ['nonsense'], message: 'exec: "nonsense": executable file not found in $PATH', exitCode: 127 },
      {
        argv: ['/no/such'],
        message: 'exec: "/no/such": stat /no/such: no such file or directory',
        exitCode: 127,
      },
      { argv: ['/etc'], message: 'exec: "/etc": permission denied', exitCode: 126 },
    ];
    for (const { argv, message, exitCode } of table) {
      const plan = await fixture.plan({ argv });
      const outcome = await fixture.client.launch(plan);
      expect(outcome).to.deep.include({ ok: false, message, exitCode });
      expect(await fixture.shim(plan.id).wait()).to.deep.include({ exitCode, error: message });
    }
    const plan = await fixture.plan({
      argv: ['true'],
      inside: [{ kind: 'mount', type: 'nonsensefs', source: 'x', target: '/mnt', flags: [], options: [] }],
    });
    expect(await fixture.client.launch(plan)).to.deep.equal({
      ok: false,
      step: 'make nonsensefs',
      errno: 19,
      message: 'make nonsensefs: no such device',
      exitCode: 128,
    });
  });

  it('gives the container its own pid, hostname, mounts and processes only', async () => {
    const { output } = await fixture.runToEnd({
      argv: ['sh', '-c', 'echo $$; hostname; ls /; ls /proc/self/fd | wc -l; cat /proc/mounts | head -1'],
    });
    const [pid, hostname, ...rest] = output.trim().split('\n');
    expect(pid).to.equal('1');
    expect(hostname).to.match(/^c\d+$/);
    expect(rest.slice(0, 7)).to.deep.equal(['bin', 'dev', 'etc', 'proc', 'root', 'sys', 'tmp']);
    /* 0, 1, 2 and the descriptor that `ls` reads the directory with, so nothing has leaked. */
    expect(rest[7]?.trim()).to.equal('4');
    expect(rest[8]).to.match(/^overlay \/ overlay /);
  });

  it('leaves no mount of the container on the node', async () => {
    const { id, shim } = await fixture.launch({ argv: ['sleep', '100'] });
    expect(await readFile('/proc/self/mounts', 'utf8')).not.to.include(fixture.path(id, 'root'));
    await shim.signal(sigkill);
    expect(await shim.wait()).to.deep.include({ exitCode: 137, signal: 9 });
  });

  it('gives an interface with its address and routes, and the node a route to it', async () => {
    const { id, shim } = await fixture.launch({
      argv: ['sh', '-c', 'ip addr show eth0; ip -6 route; ip route; sleep 100'],
      inside: [
        {
          kind: 'interface',
          hostName: 'vtest0',
          name: 'eth0',
          addresses: ['10.91.0.7', 'fd00:91::7'],
          macAddress: '02:42:0a:5b:00:07',
          mtu: 1400,
          hostAddresses: ['169.254.1.1', 'fe80::1/64'],
          routes: [
            { destination: '10.92.0.0/16', gateway: '169.254.1.1' },
            { destination: '0.0.0.0/0', gateway: '169.254.1.1' },
            { destination: '::/0', gateway: 'fe80::1' },
          ],
        },
        { kind: 'host-sysctl', name: 'net/ipv4/conf/vtest0/rp_filter', value: '2' },
      ],
    });
    const text = await eventually('the log', async () => {
      const lines = (await fixture.log(id)).map((line) => line.log).join('');
      return lines.includes('10.92') && lines.includes('default') && lines;
    });
    expect(text).to.include('inet 10.91.0.7/32').and.include('inet6 fd00:91::7/128');
    expect(text).to.include('link/ether 02:42:0a:5b:00:07');
    expect(text).to.include('mtu 1400');
    expect(text)
      .to.match(/default via 169.254.1.1 dev eth0/)
      .and.match(/default via fe80::1 dev eth0/);
    expect(text).to.match(/10.92.0.0\/16 via 169.254.1.1 dev eth0/);
    expect(await fixture.ip('route')).to.match(/10.91.0.7 dev vtest0 .*scope link/);
    expect(await fixture.ip('-6', 'route')).to.match(/fd00:91::7 dev vtest0/);
    // The kernel sets this state in the background.
    await eventually('the link is up', async () =>
      (await fixture.ip('link', 'show', 'vtest0')).includes('state UP'),
    );
    const { output } = await fixture.runToEnd({ argv: ['ip', 'link'] });
    expect(output).not.to.include('eth0');
    await shim.signal(sigkill);
    await shim.wait();
  });

  it('sets a fixed MAC address on the host end, and puts IPv4 routes in another table', async () => {
    const { shim } = await fixture.launch({
      argv: ['sleep', '100'],
      inside: [
        {
          kind: 'interface',
          hostName: 'vtest2',
          name: 'eth0',
          addresses: ['10.91.0.9', 'fd00:91::9'],
          mtu: 1500,
          routes: [],
          routeTable: 234_881_024,
        },
      ],
    });
    const found = {
      // Without a fixed MAC, the kernel would choose a new one at every start, and udevd would change it a moment
      // later.
      link: (await fixture.ip('link', 'show', 'vtest2')).includes(`link/ether ${hostMacAddress('vtest2')} `),
      main: (await fixture.ip('route')).includes('10.91.0.9'),
      table: (await fixture.ip('route', 'show', 'table', '234881024')).trim().replace(/ +/g, ' '),
      ipv6: (await fixture.ip('-6', 'route')).includes('fd00:91::9 dev vtest2'),
    };
    expect(found).to.deep.equal({
      link: true,
      main: false,
      table: '10.91.0.9 dev vtest2 proto kernel scope link',
      ipv6: true,
    });
    await shim.signal(sigkill);
    await shim.wait();
  });

  it('replaces a left-over interface of the same name', async () => {
    await fixture.ip('link', 'add', 'vtest1', 'type', 'veth');
    const { exitCode } = await fixture.runToEnd({
      argv: ['ip', 'link', 'show', 'eth0'],
      inside: [
        {
          kind: 'interface',
          hostName: 'vtest1',
          name: 'eth0',
          addresses: ['10.91.0.8'],
          mtu: 1500,
          routes: [],
        },
      ],
    });
    expect(exitCode).to.equal(0);
  });

  const kinds = [
    { kind: 'macvlan bridge', way: { gateway: '10.93.0.1' }, shown: 'default via 10.93.0.1 dev eth0' },
    { kind: 'ipvlan l2 private', way: { gateway: '10.93.0.1' }, shown: 'default via 10.93.0.1 dev eth0' },
    { kind: 'ipvlan l3 bridge', way: {}, shown: 'default dev eth0' },
  ] as const;
  for (const { kind, way, shown } of kinds) {
    it(`gives an interface that is a child of a device of the node: ${kind}`, async function () {
      await fixture.ip('link', 'add', 'vparent', 'up', 'type', 'veth', 'peer', 'name', 'vbeyond');
      try {
        // A few kernels lack one of these drivers. `e2e/virtual-machine/cgroup-v2.e2e.ts` boots a kernel that has both.
        const [driver = ''] = kind.split(' ');
        const tried = fixture.ip('link', 'add', 'link', 'vparent', 'name', 'vtried', 'type', driver);
        const refusal = await tried.then(() => '', describeError);
        if (refusal.includes('Unknown device type')) return this.skip();
        expect(refusal).to.equal('');
        await fixture.ip('link', 'del', 'vtried');
        const { output } = await fixture.runToEnd({
          argv: ['sh', '-c', 'ip addr show eth0; ip route'],
          inside: [
            {
              kind: 'interface',
              hostName: '',
              name: 'eth0',
              addresses: ['10.93.0.7/24'],
              mtu: 0,
              routes: [{ destination: '0.0.0.0/0', ...way }],
              parent: { device: 'vparent', kind },
            },
          ],
        });
        expect(output)
          .to.include('inet 10.93.0.7/24')
          .and.include(shown)
          .and.include('10.93.0.0/24 dev eth0');
      } finally {
        await fixture.ip('link', 'del', 'vparent');
      }
    });
  }

  it('moves a device of the node into the container, with another name and MAC address', async () => {
    await fixture.ip('link', 'add', 'vours', 'up', 'type', 'veth', 'peer', 'name', 'vtheirs');
    const { output } = await fixture.runToEnd({
      argv: ['sh', '-c', 'ip addr show eth0; ip route'],
      inside: [
        {
          kind: 'interface',
          hostName: '',
          name: 'eth0',
          addresses: ['10.93.0.7/24'],
          macAddress: '02:00:00:00:00:07',
          mtu: 0,
          routes: [{ destination: '0.0.0.0/0', gateway: '10.93.0.1' }],
          parent: { device: 'vtheirs', kind: 'moved' },
        },
      ],
    });
    expect(output)
      .to.include('02:00:00:00:00:07')
      .and.include('inet 10.93.0.7/24')
      .and.include('default via 10.93.0.1 dev eth0');
  });

  it('masks paths, makes paths read-only, and ignores missing ones', async () => {
    const { output } = await fixture.runToEnd({
      argv: [
        'sh',
        '-c',
        'wc -c < /proc/timer_list; ls /sys/firmware | wc -l; touch /sys/firmware/x; ' +
          'echo 0 > /proc/sys/kernel/panic; echo 1 > /dev/null && echo null works',
      ],
      inside: [
        { kind: 'mask', path: '/proc/timer_list' },
        { kind: 'mask', path: '/sys/firmware' },
        { kind: 'mask', path: '/proc/no/such/thing' },
        { kind: 'read-only-path', path: '/proc/sys' },
        { kind: 'read-only-path', path: '/proc/no-such' },
      ],
    });
    expect(output).to.equal('0\n0\nnull works\n');
  });

  it('does not skip a mask because its file system is covered', async () => {
    const plan = await fixture.plan({
      argv: ['true'],
      inside: [
        { kind: 'mount', type: 'tmpfs', source: 'tmpfs', target: '/sys', flags: [], options: [] },
        { kind: 'mask', path: '/sys/firmware' },
      ],
    });
    expect(await fixture.client.launch(plan)).to.include({
      ok: false,
      step: 'cannot protect the files in /sys: its sysfs mount was covered or moved',
    });
  });

  it('mounts no file system of the kernel through a link', async () => {
    await symlink('tmp', join(fixture.layer, 'linked'));
    const plan = await fixture.plan({
      argv: ['true'],
      inside: [
        { kind: 'mount', type: 'proc', source: 'proc', target: '/linked/proc', flags: [], options: [] },
      ],
    });
    expect(await fixture.client.launch(plan))
      .to.have.property('message')
      .that.contains('cannot mount on /linked/proc: /linked is a symbolic link');
  });

  it('never leaves the root, whatever links the image holds', async () => {
    const outside = join(fixture.folder, 'outside');
    await mkdir(outside);
    await mkdir(join(fixture.layer, 'trap'), { recursive: true });
    await symlink(outside, join(fixture.layer, 'trap/absolute'));
    await symlink('../../../../../../../../../../../..' + outside, join(fixture.layer, 'trap/relative'));
    const targets = [
      '/trap/absolute/a',
      '/trap/relative/b',
      '/../../../../../../../../../..' + outside + '/c',
      '/proc/1/root' + outside + '/d',
    ];
    for (const target of targets) {
      const plan = await fixture.plan({
        argv: ['sleep', '0'],
        inside: [{ kind: 'mount', type: 'tmpfs', source: 'tmpfs', target, flags: [], options: [] }],
      });
      const outcome = await fixture.client.launch(plan);
      for (const name of ['a', 'b', 'c', 'd']) {
        expect(existsSync(join(outside, name)), `${target}: ${JSON.stringify(outcome)}`).to.equal(false);
      }
      if (outcome.ok) await fixture.shim(plan.id).wait();
    }
    const sneaky: LaunchOperation[] = [
      { kind: 'memory-file', path: '/trap/absolute/a', data: Buffer.from('x'), mode: 0o600, uid: 0, gid: 0 },
      { kind: 'file', path: '/trap/absolute/file', data: Buffer.from('x'), mode: 0o600, uid: 0, gid: 0 },
      { kind: 'symlink', path: '/trap/relative/link', target: '/etc' },
      {
        kind: 'device',
        path: '/trap/absolute/dev',
        type: 'fifo',
        major: 0,
        minor: 0,
        mode: 0o600,
        uid: 0,
        gid: 0,
      },
    ];
    for (const operation of sneaky) {
      const plan = await fixture.plan({ argv: ['true'], inside: [operation] });
      if ((await fixture.client.launch(plan)).ok) await fixture.shim(plan.id).wait();
    }
    for (const name of ['file', 'link', 'dev']) expect(existsSync(join(outside, name))).to.equal(false);
  });

  it('provides read-only files that exist only in memory', async () => {
    const file = { kind: 'memory-file', uid: 7, gid: 8 } as const;
    const { id, output } = await fixture.runToEnd({
      argv: [
        'sh',
        '-c',
        'cat /run/secrets/one /etc/two; stat -c "%a %u %g" /etc/two; grep -c " tmpfs " /proc/mounts; (echo x > /etc/two) 2>&1',
      ],
      inside: [
        { ...file, path: '/run/secrets/one', data: Buffer.from('1\n'), mode: 0o444 },
        { ...file, path: '/etc/two', data: Buffer.from('2\n'), mode: 0o640 },
      ],
    });
    const lines = output.split('\n');
    expect(lines.slice(0, 3)).to.deep.equal(['1', '2', '640 7 8']);
    expect(Number(lines[3])).to.be.greaterThan(1);
    expect(output).to.contain('Read-only file system');
    // Only the empty mount point stays on the disk.
    expect(await readFile(join(fixture.path(id, 'upper'), 'etc/two'), 'utf8')).to.equal('');
  });

  it('binds folders and files, read-only where asked', async () => {
    const source = join(fixture.folder, 'shared');
    await mkdir(source);
    await writeFile(join(source, 'file'), 'from the node\n');
    const bind = { kind: 'bind', recursive: true, propagation: 'rprivate' } as const;
    const { output } = await fixture.runToEnd({
      argv: [
        'sh',
        '-c',
        'cat /data/file /new/place/file; echo more > /data/written; echo no > /ro/x || echo refused',
      ],
      inside: [
        { ...bind, source, target: '/data', flags: [] },
        { ...bind, source, target: '/ro', flags: ['read-only', 'nosuid'] },
        { ...bind, source: join(source, 'file'), target: '/new/place/file', flags: ['read-only'] },
      ],
    });
    expect(output).to.equal('from the node\nfrom the node\nrefused\n');
    expect(await readFile(join(source, 'written'), 'utf8')).to.equal('more\n');
    const plan = await fixture.plan({
      argv: ['true'],
      inside: [{ ...bind, source: '/no/such/source', target: '/data', flags: [] }],
    });
    expect(await fixture.client.launch(plan)).to.deep.include({
      message: 'bind source path /no/such/source: no such file or directory',
    });
  });

  it('drops ids, capabilities and privileges as the plan says', async () => {
    const kill = 1n << 5n;
    const { output } = await fixture.runToEnd({
      argv: [
        'sh',
        '-c',
        'id; grep -E "^(Cap|NoNewPrivs|Seccomp:)" /proc/self/status; ulimit -n; echo hi > /dev/stdout',
      ],
      after: [
        { kind: 'rlimit', name: 'nofile', soft: 512n, hard: 1024n },
        { kind: 'user', uid: 1000, gid: 1001, groups: [7, 8] },
        { kind: 'capabilities', bounding: kill | 1n, effective: 0n, permitted: 0n, inheritable: 0n },
        { kind: 'no-new-privileges' },
        { kind: 'seccomp', program: Buffer.from('06000000' + '0000ff7f', 'hex') },
      ],
    });
    expect(output.replaceAll('\t', ' ').trim().split('\n')).to.deep.equal([
      'uid=1000 gid=1001 groups=7,8',
      'CapInh: 0000000000000000',
      'CapPrm: 0000000000000000',
      'CapEff: 0000000000000000',
      'CapBnd: 0000000000000021',
      'CapAmb: 0000000000000000',
      'NoNewPrivs: 1',
      'Seccomp: 2',
      '512',
      'hi',
    ]);
  });

  it('loads seccomp without no_new_privs and still drops all extra capabilities', async () => {
    const chown = 1n;
    const { output } = await fixture.runToEnd({
      argv: ['grep', '-E', '^(CapPrm|CapEff|NoNewPrivs|Seccomp:)', '/proc/self/status'],
      after: [
        { kind: 'user', uid: 0, gid: 0, groups: [] },
        { kind: 'capabilities', bounding: chown, effective: chown, permitted: chown, inheritable: 0n },
        { kind: 'seccomp', program: Buffer.from('06000000' + '0000ff7f', 'hex') },
      ],
    });
    expect(output.replaceAll('\t', ' ').trim().split('\n')).to.deep.equal([
      'CapPrm: 0000000000000001',
      'CapEff: 0000000000000001',
      'NoNewPrivs: 0',
      'Seccomp: 2',
    ]);
  });

  it('waits before the exec when it is held, and starts when told', async () => {
    const { id, shim } = await fixture.launch({ argv: ['echo', 'now'], held: true });
    expect(await shim.status()).to.deep.include({ phase: 'held' });
    expect(await fixture.log(id)).to.deep.equal([]);
    const attached = await shim.attach({ stdin: false });
    let seen = '';
    attached.stdout.on('data', (chunk: Buffer) => (seen += chunk.toString()));
    expect(await shim.start()).to.deep.include({ ok: true });
    await attached.ended;
    expect(seen).to.equal('now\n');
    expect(await shim.wait()).to.deep.include({ exitCode: 0 });
  });

  it('reports a program that a held container cannot run', async () => {
    const { shim } = await fixture.launch({ argv: ['nonsense'], held: true });
    expect(await shim.start()).to.deep.include({ ok: false, exitCode: 127 });
    expect(await shim.wait()).to.deep.include({ exitCode: 127 });
  });

  it('runs an init that reaps, forwards signals and exits with the program’s code', async () => {
    const { id, shim } = await fixture.launch({
      argv: ['sh', '-c', 'trap "echo term; exit 5" TERM; echo $$; while true; do sleep 0.05; done'],
      after: [{ kind: 'init' }],
    });
    await eventually('the program runs', async () => (await fixture.log(id)).length > 0);
    await shim.signal(sigterm);
    expect(await shim.wait()).to.deep.include({ exitCode: 5 });
    expect((await fixture.log(id)).map((line) => line.log)).to.deep.equal(['2\n', 'term\n']);
  });

  it('removes any tree that a container has left, and nothing else', async () => {
    const outside = fixture.path('left', 'outside');
    const tree = fixture.path('left', 'tree');
    await mkdir(join(outside, 'kept'), { recursive: true });
    await mkdir(join(tree, 'moved-0/moved-1'), { recursive: true });
    await writeFile(join(tree, 'moved-0/moved-1/moved-2'), 'x');
    await symlink(outside, join(tree, 'moved-0/link'));
    // Deeper than the longest allowed path, and without any permissions.
    const name = 'x'.repeat(200);
    await run('sh', ['-c', `for i in $(seq 30); do mkdir -m 0 ${name}; cd -P ${name}; done`], { cwd: tree });
    await fixture.client.remove(tree);
    expect(existsSync(tree)).to.equal(false);
    expect(existsSync(join(outside, 'kept'))).to.equal(true);
    // Removing a missing directory succeeds.
    await fixture.client.remove(tree);
    await fixture.client.remove(outside);
    const file = fixture.path('left', 'a-file');
    await writeFile(file, 'x');
    const message = await fixture.client.remove(file).catch((error: Error) => error.message);
    expect(message).to.equal(`cannot remove ${file}: open ${file}: not a directory`);
  });

  it('preforks the next shim, which exits with the launcher even after SIGKILL', async () => {
    const launcher = await fixture.client.connect();
    const first = await eventually('a preforked shim', () => waitingShim(launcher.pid));
    const { shim } = await fixture.launch({ argv: ['sleep', '60'] });
    expect(await shim.status()).to.deep.include({ phase: 'running', shimPid: first });
    const second = await eventually('the next one', () => waitingShim(launcher.pid));
    process.kill(launcher.pid, 'SIGKILL');
    await eventually('its end', async () => !existsSync(`/proc/${second}`));
    expect(await shim.status()).to.deep.include({ phase: 'running' });
    await shim.signal(sigkill);
    await shim.wait();
  });

  it('replaces a launcher of another build, whose containers keep running', async () => {
    const other = join(fixture.folder, 'other-build');
    await copyFile(fixture.program, other);
    await appendFile(other, 'another');
    const before = await fixture.client.connect();
    const { shim } = await fixture.launch({ argv: ['sleep', '60'] });
    const waiting = await eventually('a preforked shim', () => waitingShim(before.pid));
    const client = fixture.newClient(other);
    // On a busy machine the old launcher answers late.
    process.kill(before.pid, 'SIGSTOP');
    const [after] = await Promise.all([
      client.connect(),
      delay(1_200).then(() => process.kill(before.pid, 'SIGCONT')),
    ]);
    expect(after.pid).to.not.equal(before.pid);
    await eventually('the end of what was there before', async () =>
      [before.pid, waiting].every((pid) => !existsSync(`/proc/${pid}`)),
    );
    expect(await client.launch(await fixture.plan({ argv: ['true'] }))).to.deep.include({ ok: true });
    expect(await shim.status()).to.deep.include({ phase: 'running' });
    // A client of the same build reuses the launcher.
    expect(await fixture.newClient(other).connect()).to.deep.equal(after);
    await shim.signal(sigkill);
    await shim.wait();
    client.close();
  });

  it('exits when an agent sends no build ID, so that the oldest agents start their own launcher', async () => {
    const { pid } = await fixture.client.connect();
    let isClosed = false;
    const connection = await FrameConnection.open(fixture.socketPath, {
      frame: () => undefined,
      closed: () => {
        isClosed = true;
      },
    });
    connection?.send(frameTypes.hello, u32(1));
    await eventually('its end', async () => isClosed && !existsSync(`/proc/${pid}`));
    // The client returns the old launcher's pid until it has seen its own connection close.
    await eventually('the next launcher', async () => (await fixture.client.connect()).pid !== pid);
  });

  it('starts as soon as the previous one has released its lock', async () => {
    const { pid } = await fixture.client.connect();
    process.kill(pid, 'SIGKILL');
    const holder = spawn('flock', [`${fixture.socketPath}.lock`, 'sh', '-c', 'echo locked; read line']);
    await once(holder.stdout, 'data');
    const log = (): Promise<string> => readFile(join(fixture.folder, 'launcher.log'), 'utf8');
    const logged = (await log()).length;
    const client = fixture.newClient();
    const refused = eventually('a refused start', async () =>
      (await log()).slice(logged).includes('already running'),
    );
    const [next] = await Promise.all([client.connect(), refused.finally(() => holder.stdin.end())]);
    expect(next.pid).to.not.equal(pid);
    client.close();
  });

  it('launches many at once', async () => {
    const ids = await Promise.all(
      Array.from({ length: 20 }, async (_, index) =>
        fixture.runToEnd({ argv: ['sh', '-c', `echo ${index}`] }),
      ),
    );
    expect(ids.map((result) => result.output)).to.deep.equal(Array.from({ length: 20 }, (_, i) => `${i}\n`));
  });

  (unifiedCgroupRoot === undefined ? describe.skip : describe)('with cgroup v2', () => {
    it('creates the process directly in its cgroup', async () => {
      const folder = join(unifiedCgroupRoot ?? '', fixture.cgroupName, 'born');
      const { pid, shim } = await fixture.launch({
        argv: ['sleep', '100'],
        parent: [
          { kind: 'cgroup-directory', path: folder },
          { kind: 'cgroup-join', path: folder, version: 2 },
        ],
      });
      expect((await readFile(join(folder, 'cgroup.procs'), 'utf8')).trim()).to.equal(String(pid));
      await writeFile(join(folder, 'cgroup.kill'), '1');
      expect(await shim.wait()).to.deep.include({ exitCode: 137 });
    });
  });
});
