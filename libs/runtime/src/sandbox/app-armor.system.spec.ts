/** Needs a kernel with AppArmor. The virtual machine that repeats the container tests has one. */
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { externalRuntimes } from '../external-runtimes.js';
import type { ContainerConfig } from '../contract.js';
import { runtimeOfSuite } from '../testing/runtime-fixture.js';
import { defaultProfile, hasAppArmor, mayReplaceProfile, withAppArmor } from './app-armor.js';

const current = 'cat /proc/1/attr/apparmor/current /proc/self/attr/apparmor/current';
const byDefault = 'docker-default (enforce)\n';

describe('AppArmor', function () {
  this.timeout(60_000);

  before(function () {
    if (!hasAppArmor()) this.skip();
  });
  const fixture = runtimeOfSuite();

  const secured = (
    script: string,
    security: Partial<ContainerConfig['security']>,
    change: Partial<ContainerConfig> = {},
  ): ContainerConfig =>
    fixture.shell(script, { security: { ...fixture.config({ argv: [] }).security, ...security }, ...change });
  const outputOf = async (config: ContainerConfig): Promise<string> => (await fixture.result(config)).output;

  it('confines every process of a container, including its init and execs', async () => {
    const id = await fixture.start(fixture.shell('exec sleep 60', { init: true }));
    expect(fixture.runtime.get(id)?.config.security.appArmorProfile).to.equal('docker-default');
    expect(await fixture.exec(id, ['/bin/sh', '-c', current])).to.equal(`${byDefault}${byDefault}[0]`);
  });

  it('confines root of a user namespace', async () => {
    const range = [{ first: 300_000, count: 65_536 }];
    const userNamespace = { uids: range, gids: range };
    expect(await outputOf(fixture.shell(current, { userNamespace }))).to.equal(byDefault + byDefault);
  });

  it('confines containers of other runtimes', async function () {
    if (!externalRuntimes().has('runc')) this.skip();
    expect(await outputOf(fixture.shell(current, { runtime: 'runc' }))).to.equal(byDefault + byDefault);
  });

  it('lets runc stop containers where it has a profile of its own, as from AppArmor 4 on', async () => {
    const input = 'profile runc { file, capability, signal, }';
    execFileSync('apparmor_parser', ['--replace', '--skip-cache'], { input });
    const id = await fixture.start(fixture.shell('exec sleep 60'));
    const [pid] = await fixture.runtime.pids(id);
    execFileSync('sh', [
      '-ec',
      `printf 'exec runc' > /proc/self/attr/apparmor/exec; exec /bin/kill -KILL ${pid}`,
    ]);
    expect(await fixture.runtime.wait(id)).to.include({ exitCode: 137 });
  });

  it('blocks what capabilities and seccomp allow, unless the container is unconfined', async () => {
    const weak = { capabilitiesAdd: ['SYS_ADMIN'], seccomp: { mode: 'unconfined' } as const };
    const mount = 'mkdir /m; mount -t tmpfs none /m 2>&1 && echo mounted';
    expect(await outputOf(secured(mount, weak))).to.match(/denied|not permitted/);
    expect(await outputOf(secured(mount, { ...weak, appArmorProfile: 'unconfined' }))).to.equal('mounted\n');
    expect(await outputOf(secured(current, { privileged: true }))).to.equal('unconfined\nunconfined\n');
  });

  it('allows writes only to the listed parts of /proc and /sys', async () => {
    const allowed = ['/proc/1/oom_score_adj', '/proc/sys/kernel/shmmax', '/sys/fs/cgroup/a'];
    const denied = [
      '/proc/pressure/io',
      '/proc/sys/kernel/panic',
      '/proc/sys/vm/swappiness',
      '/sys/new/a',
      '/sys/fs/a',
    ];
    // A tmpfs stands in for sysfs, to have names that no kernel has yet. Opening a file changes no setting.
    const mounts = ['/sys', '/sys/new', '/sys/fs/cgroup'].map(
      (target) => ({ type: 'tmpfs', target, readOnly: false }) as const,
    );
    const script = `for f in ${[...allowed, ...denied].join(' ')}; do (: >> $f) 2>/dev/null && echo $f; done`;
    const open = { maskedPaths: [], readOnlyPaths: [] };
    const writable = async (appArmorProfile: string): Promise<string[]> =>
      (await outputOf(secured(script, { ...open, appArmorProfile }, { mounts }))).trim().split('\n');
    expect(await writable('unconfined')).to.deep.equal([...allowed, ...denied]);
    expect(await writable('docker-default')).to.deep.equal(allowed);
  });

  it('uses a custom profile of the node, and reports an unknown one', async () => {
    const profile = 'profile enxame-test { file, deny /etc/passwd r, }';
    execFileSync('apparmor_parser', ['--replace', '--skip-cache'], { input: profile });
    const script = 'cat /etc/passwd 2>&1';
    expect(await outputOf(secured(script, { appArmorProfile: 'enxame-test' }))).to.contain(
      'Permission denied',
    );
    const config = secured(script, { appArmorProfile: 'no-such' });
    const words = await outputOf(config).catch((error: unknown) => String(error));
    expect(words).to.contain('apply AppArmor profile no-such');
  });
});

describe('the default AppArmor profile', () => {
  const tools = fileURLToPath(new URL('../../../../../build/tools', import.meta.url));
  const policy = `${tools}/apparmor_parser/etc/apparmor.d`;

  it('compiles with the policy files of Debian, and without any', function () {
    if (!existsSync(policy)) this.skip();
    for (const directory of [policy, tools]) {
      const options = ['--skip-kernel-load', '--skip-cache', '--quiet', '--base', directory, '-I', directory];
      execFileSync(`${tools}/bin/apparmor_parser`, options, {
        input: defaultProfile(directory),
        stdio: 'pipe',
      });
    }
  });

  it("replaces an earlier version's, never the administrator's, and dockerd's only where it breaks containers", () => {
    const alone = { hasOwnFile: false, hasDockerd: false, stacksLabels: false };
    const machines = [
      {},
      { hasOwnFile: true, stacksLabels: true },
      { hasDockerd: true },
      { hasDockerd: true, stacksLabels: true },
    ];
    expect(machines.map((facts) => mayReplaceProfile({ ...alone, ...facts }))).to.deep.equal([
      true,
      false,
      false,
      true,
    ]);
  });
});

describe('the AppArmor profile of a new container', () => {
  const chosen = (security: object, isThere: boolean): unknown =>
    withAppArmor({ security } as ContainerConfig, isThere).security.appArmorProfile;

  it('is the default, unconfined if privileged, or the requested one, and absent without AppArmor', () => {
    expect(chosen({}, true)).to.equal('docker-default');
    expect(chosen({ privileged: true }, true)).to.equal('unconfined');
    expect(chosen({ privileged: true, appArmorProfile: 'own' }, true)).to.equal('own');
    expect(chosen({ appArmorProfile: 'own' }, false)).to.equal(undefined);
  });
});
