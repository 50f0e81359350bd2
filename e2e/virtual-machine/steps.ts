/** Runs shell commands in an emulated machine that has Debian's kernel, only cgroup v2, Enxame and the docker CLI. */
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bootMachine } from './boot.js';
import { npmPackageFiles, packInitramfs } from './initramfs.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const kernelLink = join(root, 'build/tools/bin/vmlinuz-cloud');
const appArmorParser = join(root, 'build/tools/bin/apparmor_parser');
const bootTimeoutMs = 1_500_000;
const nativePrograms = [
  'libs/images/native/build/enxame-unpack',
  'libs/network/native/build/enxame-ports',
  'libs/network/native/build/enxame-probe',
  'libs/runtime/native/build/enxame-launcher',
];

/** In the output, `|` stands for a line break. */
export type Step = [name: string, command: string, output: RegExp];

function guestScript(version: string, steps: readonly Step[], setUp: string): string {
  const asked = steps.map(
    ([name, command]) => `echo "${name}= $( (${command}) 2>&1 | tr '\\n' '|' | sed 's/|$//')"`,
  );
  return `#!/bin/sh
exec > /dev/ttyS1 2>&1
depmod -b / ${version}
mkdir -p /sbin /var/lib/enxame /root && ln -sf /bin/modprobe /sbin/modprobe
for module in loop ext4; do modprobe $module; done
truncate -s 900M /run/disk && losetup /dev/loop0 /run/disk
mke2fs -F /dev/loop0 > /dev/null && mount -t ext4 /dev/loop0 /var/lib/enxame
export HOME=/root NODE=${realpathSync(process.execPath)} DOCKER_HOST=unix:///run/enxame/v2/node-1.sock DOCKER_CLI_HINTS=false
cd /enxame
${setUp}
${asked.join('\n')}
`;
}

/** Adds one test for each step to the suite. The steps run in order, after the shell command `setUp`. */
export function testInMachine(
  suite: Mocha.Suite,
  steps: readonly Step[],
  setUp = '',
  { kernelOptions = '', hasAppArmor = false } = {},
): void {
  suite.timeout(bootTimeoutMs + 10_000);
  const answers = new Map<string, string>();
  const others: string[] = [];
  let folder: string;

  before(async function () {
    if (!existsSync(kernelLink)) {
      console.log('    skipped: no kernel to boot (set-up for tests brings one)');
      this.skip();
    }
    folder = mkdtempSync(join(tmpdir(), 'enxame-cluster-v2-'));
    const kernel = realpathSync(kernelLink);
    const version = basename(kernel).slice('vmlinuz-'.length);
    const modules = join(dirname(kernel), '../lib/modules', version);
    const programs = ['ip', 'bridge', 'nft', 'conntrack', 'sysctl', 'nsenter', 'ss', 'wg', 'tar'].map(pathOf);
    if (hasAppArmor) programs.push(appArmorParser);
    const initramfs = packInitramfs({
      folder,
      programs: [process.execPath, ...programs, ...nativePrograms.map((path) => join(root, path))],
      modules: [],
      files: [
        { from: modules, to: join('/lib/modules', version) },
        { from: realpathSync(pathOf('docker')), to: '/usr/bin/docker' },
        ...(hasAppArmor ? [{ from: realpathSync(appArmorParser), to: '/usr/sbin/apparmor_parser' }] : []),
        ...npmPackageFiles(root, ['mocha', 'chai', 'dns-packet']),
        ...['package.json', 'dist/libs', 'dist/programs', 'build/demo', ...nativePrograms].map((path) => ({
          from: join(root, path),
          to: join('/enxame', path),
        })),
      ],
      script: guestScript(version, steps, setUp),
    });
    await bootMachine({
      kernel,
      initramfs,
      memoryMegabytes: 4096,
      kernelOptions,
      consoleFile: join(folder, 'console.log'),
      timeoutMs: bootTimeoutMs,
      onLine: (line) => {
        const [name = '', answer] = line.split(/= ?(.*)/);
        if (answer !== undefined && steps.some(([asked]) => asked === name)) answers.set(name, answer);
        else others.push(line);
      },
    });
  });
  after(() => {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });

  for (const [name, , expected] of steps) {
    it(name, () => expect(answers.get(name) ?? others.join('\n')).to.match(expected));
  }
}

function pathOf(program: string): string {
  const PATH = [process.env.PATH, '/usr/sbin', '/sbin'].join(delimiter);
  return execFileSync('sh', ['-c', 'command -v "$0"', program], { encoding: 'utf8', env: { PATH } }).trim();
}
