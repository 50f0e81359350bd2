/**
 * Containers with remapped IDs: they notice no difference, and the node is safe from their root. The same file also
 * runs in a virtual machine, on cgroup v2 alone and an older kernel.
 */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { chmodSync, existsSync, lstatSync, readFileSync, statSync } from 'node:fs';
import { chown, copyFile, mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ContainerId } from '#libs/model';
import type { ContainerConfig, ContainerMount } from './contract.js';
import { runtimeOfSuite } from './testing/runtime-fixture.js';

const firstUid = 300_000;
const firstGid = 400_000;
const userNamespace = {
  uids: [{ first: firstUid, count: 65_536 }],
  gids: [{ first: firstGid, count: 65_536 }],
};

describe('user namespaces', function () {
  this.timeout(60_000);
  const fixture = runtimeOfSuite();

  const mapped = (script: string, change: Partial<ContainerConfig> = {}): ContainerConfig =>
    fixture.shell(script, { userNamespace, ...change });
  const outputOf = async (config: ContainerConfig): Promise<string> => (await fixture.result(config)).output;
  const pidOf = (id: ContainerId): number => fixture.runtime.get(id)?.pid ?? 0;

  async function folder(name: string, uid = 0): Promise<string> {
    const path = join(fixture.folder, name);
    await mkdir(path);
    await chown(path, uid, uid);
    return path;
  }
  const bind = (source: string): ContainerMount => ({
    type: 'bind',
    source,
    target: '/v',
    readOnly: false,
    recursive: true,
  });
  const volume = (source: string): ContainerMount => ({
    type: 'volume',
    name: 'shared',
    source,
    target: '/v',
    readOnly: false,
    copyUp: false,
  });

  it('root in the container is unprivileged on the node, and owns the container’s files', async () => {
    const id = await fixture.start(
      mapped(`id -u; id -g; cat /proc/self/uid_map | tr -s " "
        stat -c %u:%g:%a / /etc/passwd /etc/hosts /dev /dev/null /dev/pts/ptmx /dev/shm /tmp
        touch /made; echo more >> /etc/hosts; exec sleep 60`),
    );
    const owners = [
      '/:755',
      'file:644',
      'hosts:644',
      'dev:755',
      'null:666',
      'ptmx:666',
      'shm:1777',
      'tmp:755',
    ];
    const expected = [
      '0',
      '0',
      ` 0 ${firstUid} 65536`,
      ...owners.map((text) => `0:0:${text.split(':')[1]}`),
      '',
    ];
    await eventually(
      'its words',
      async () => (await fixture.output(id)).split('\n').length === expected.length,
    );
    expect(await fixture.output(id)).to.equal(expected.join('\n'));
    const status = readFileSync(`/proc/${pidOf(id)}/status`, 'utf8');
    expect(/^Uid:\t(\d+)/m.exec(status)?.[1]).to.equal(String(firstUid));
    expect(/^Gid:\t(\d+)/m.exec(status)?.[1]).to.equal(String(firstGid));
    // Files on disk have the container's own IDs, whatever its IDs on the node are.
    await eventually('a file', () => Promise.resolve(existsSync(join(fixture.runtime.upperDir(id), 'made'))));
    expect(statSync(join(fixture.runtime.upperDir(id), 'made')).uid).to.equal(0);
  });

  it('a user has the same home, groups, output, terminal and devices as without remapping', async () => {
    const script = `id -u; id -G; touch ~/made 2>&1; echo by name > /dev/stdout; echo x > /dev/null; tty
      head -c 3 /dev/zero | wc -c; test -r /dev/tty && echo terminal; ulimit -n`;
    const user = { user: 'ana', env: ['HOME=/tmp'], ulimits: [{ name: 'nofile', soft: 2_000, hard: 3_000 }] };
    const both: string[] = [];
    for (const tty of [false, true]) {
      const plain = await outputOf(fixture.shell(script, { ...user, tty }));
      expect(plain).to.contain('1000');
      both.push(plain);
      expect(await outputOf(mapped(script, { ...user, tty }))).to.equal(plain);
    }
    expect(both[1]).to.contain('/dev/pts/0');
  });

  it('execs use the same ID mapping, also with a terminal', async () => {
    const id = await fixture.start(mapped('exec sleep 60'));
    const script = ['/bin/sh', '-c', 'id -u; echo by name > /dev/stdout; touch /tmp/x && stat -c %u /tmp/x'];
    expect(await fixture.exec(id, script)).to.equal('0\nby name\n0\n[0]');
    await fixture.exec(id, ['/bin/chmod', '777', '/tmp']);
    await fixture.exec(id, ['/bin/rm', '/tmp/x']);
    expect(await fixture.exec(id, script, { user: '1000' })).to.equal('1000\nby name\n1000\n[0]');
    const onTerminal = ['/bin/sh', '-c', 'id -u; stat -c %u $(tty)'];
    expect(await fixture.exec(id, onTerminal, { user: 'ana', tty: true })).to.equal('1000\r\n1000\r\n[0]');
  });

  it('a volume shows the same owners to every container, while a bind keeps the node’s owners', async () => {
    const shared = await folder('shared', 1_000);
    const write = 'stat -c %u /v; touch /v/$(id -u)-$NAME; stat -c %u /v/*';
    const mounts = [volume(shared)];
    expect(await outputOf(mapped(write, { mounts, env: ['NAME=a'] }))).to.equal('1000\n0\n');
    expect(await outputOf(fixture.shell(write, { mounts, env: ['NAME=b'] }))).to.equal('1000\n0\n0\n');
    expect((await readdir(shared)).map((name) => statSync(join(shared, name)).uid)).to.deep.equal([0, 0]);
    expect(await outputOf(mapped('stat -c %u /v; touch /v/c 2>&1', { mounts: [bind(shared)] }))).to.equal(
      '65534\ntouch: /v/c: Permission denied\n',
    );
    const own = await folder('own', firstUid);
    expect(await outputOf(mapped('stat -c %u /v; touch /v/c 2>&1', { mounts: [bind(own)] }))).to.equal('0\n');
    expect(statSync(join(own, 'c')).uid).to.equal(firstUid);
  });

  it('a container restarts on its own files, also without remapping, and they keep the IDs that it set', async () => {
    const config = mapped(
      'test -e /made && stat -c %u:%g /made; touch /made; chown 5:6 /made; chmod 4755 /made',
    );
    await fixture.result(config);
    const owner = await fixture.runtime.withRoot(config.id, 'whole', async (root) => {
      const { uid, gid, mode } = lstatSync(join(root, 'made'));
      return [uid, gid, mode & 0o7777];
    });
    expect(owner).to.deep.equal([5, 6, 0o4755]);
    await fixture.runtime.run(config.id);
    await fixture.runtime.wait(config.id);
    expect(await fixture.output(config.id)).to.equal('5:6\n');
  });

  it('shares namespaces with other remapped containers', async () => {
    const first = await fixture.start(mapped('touch /dev/shm/mine; hostname first; exec sleep 60'));
    await eventually('its last command', async () =>
      readFileSync(`/proc/${pidOf(first)}/cmdline`, 'utf8').startsWith('sleep'),
    );
    const inside = (namespaces: ContainerConfig['namespaces']): Promise<string> =>
      outputOf(
        mapped(
          'ls /dev/shm; ps | grep -c "slee[p]"; ip link set lo down 2>&1; cat /proc/self/uid_map | tr -s " "',
          {
            namespaces: namespaces ?? {},
            security: { ...fixture.config({ argv: [] }).security, capabilitiesAdd: ['NET_ADMIN'] },
          },
        ),
      );
    const maps = ` 0 ${firstUid} 65536\n`;
    expect(await inside({ network: { container: first } })).to.equal(`0\n${maps}`);
    expect(await inside({ pid: { container: first } })).to.equal(`1\n${maps}`);
    expect(await inside({ ipc: { container: first } })).to.equal(`mine\n0\n${maps}`);
  });

  it('files of the node’s root and setuid programs stay out of reach', async () => {
    const secrets = await folder('secrets');
    await writeFile(join(secrets, 'secret'), 'of root', { mode: 0o600 });
    await copyFile('/bin/busybox', join(secrets, 'crontab'));
    chmodSync(join(secrets, 'crontab'), 0o4755);
    const script = `cat /v/secret 2>&1; echo x >> /v/secret; chown 0 /v/secret 2>&1
      mknod /tmp/disk b 8 0 2>&1; ls /proc/1/root/v 2>&1 | wc -l`;
    const output = await outputOf(mapped(`(${script}) 2>&1`, { mounts: [bind(secrets)] }));
    expect(output).to.equal(
      [
        "cat: can't open '/v/secret': Permission denied",
        "/bin/sh: can't create /v/secret: Permission denied",
        'chown: /v/secret: Operation not permitted',
        'mknod: /tmp/disk: Operation not permitted',
        '2',
        '',
      ].join('\n'),
    );
    expect(readFileSync(join(secrets, 'secret'), 'utf8')).to.equal('of root');
    // On the node this program would run as root.
    const asUser = { mounts: [bind(secrets)], user: 'ana' };
    expect(await outputOf(fixture.shell('/v/crontab -l 2>&1', asUser))).to.not.contain('must be suid');
    expect(await outputOf(mapped('/v/crontab -l 2>&1', asUser))).to.contain('must be suid');
  });

  it('a container keeps its exclusive IDs until it is removed, across agent restarts', async () => {
    const shared = await folder('of-many');
    const own = (script: string): ContainerConfig =>
      fixture.shell(`${script}; exec sleep 60`, {
        namespaces: { user: { count: 1_001 } },
        mounts: [volume(shared)],
      });
    const firstIdOf = (id: ContainerId): number =>
      fixture.runtime.get(id)?.config.userNamespace?.uids[0]?.first ?? 0;
    const first = await fixture.start(own('echo one > /v/one; chown 1000 /v/one; chmod 600 /v/one'));
    await eventually('its file', () =>
      Promise.resolve(lstatSync(join(shared, 'one'), { throwIfNoEntry: false })?.uid === 1_000),
    );
    const second = await fixture.start(own('true'));
    await fixture.restart();
    const third = await fixture.start(own('true'));
    const ids = [first, second, third].map(firstIdOf);
    expect(ids).to.deep.equal([0, 1_001, 2_002].map((offset) => 2 ** 31 + offset));
    expect(await fixture.exec(third, ['cat', '/v/one'], { user: '1000' })).to.equal('one\n[0]');
    const status = readFileSync(`/proc/${pidOf(second)}/status`, 'utf8');
    expect(/^Uid:\t(\d+)/m.exec(status)?.[1]).to.equal(String(ids[1]));
    await fixture.runtime.stop(second, { graceMs: 0 });
    expect(firstIdOf(await fixture.start(own('true')))).to.equal(2 ** 31 + 3_003);
    await fixture.runtime.remove(second);
    expect(firstIdOf(await fixture.start(own('true')))).to.equal(ids[1]);
  });
});
