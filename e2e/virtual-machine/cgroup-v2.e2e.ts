/**
 * Runs the container tests again on Debian's kernel, with only cgroup v2 and with AppArmor. The kernel boots under
 * emulation, with the same build of the launcher, library and spec files.
 */
import { expect } from 'chai';
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bootMachine } from './boot.js';
import { npmPackageFiles, packInitramfs } from './initramfs.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const kernelLink = join(root, 'build/tools/bin/vmlinuz-cloud');
const appArmorParser = join(root, 'build/tools/bin/apparmor_parser');
const runc = join(root, 'build/tools/bin/runc');
const bootTimeoutMs = 1_500_000;

/** Every spec that touches a cgroup or starts a container. Two lists, for the two processors of the machine. */
const specs = [
  'cgroup/cgroup.system.spec.js',
  'limits.system.spec.js',
  'user-namespaces.system.spec.js',
  'sandbox/app-armor.system.spec.js',
  'container-runtime.system.spec.js',
  'container/lifecycle.system.spec.js',
  'container/fences.system.spec.js',
  'launcher/launcher.system.spec.js',
  'launcher/shim.system.spec.js',
];
const commandSpecs = ['oci/cgroups.system.spec.js', 'oci/app-armor.system.spec.js'];

/**
 * Containers are stored on a disk, because this kernel has no ID-mapped mounts for in-memory files. The disk uses the
 * BFQ scheduler, which supports I/O weights.
 */
const diskScript = `truncate -s 900M /run/disk && losetup /dev/loop0 /run/disk
echo bfq > /sys/block/loop0/queue/scheduler
mke2fs -F /dev/loop0 > /dev/null && mount -t ext4 /dev/loop0 /tmp`;

/** What mocha's json-stream reporter says of one test. */
type Report = [
  'pass' | 'fail',
  { fullTitle: string; file: string; duration?: number; err?: string; stack?: string },
];

interface SpecRun {
  passed: string[];
  failed: string[];
  ms: number;
}

const specFolder = 'dist/libs/runtime/src/';

function guestScript(): string {
  const node = realpathSync(process.execPath);
  const mocha = `env PATH=${dirname(node)}:$PATH ${node} node_modules/mocha/bin/mocha.js --no-config --reporter json-stream --timeout 180000`;
  const run = (files: string[]): string => `${mocha} ${files.map((file) => specFolder + file).join(' ')}`;
  return `#!/bin/sh
exec > /dev/ttyS1 2>&1
echo "kernel $(uname -r)"
echo "controllers $(cat /sys/fs/cgroup/cgroup.controllers)"
echo "hierarchies $(grep -c ' - cgroup ' /proc/self/mountinfo)"
mount -t securityfs securityfs /sys/kernel/security
${diskScript}
cd /enxame
${run(commandSpecs)} > /run/commands &
${run(specs)}
first=$?
wait $!
second=$?
cat /run/commands
echo "ended $first $second"
`;
}

describe('containers on cgroup v2 alone', function () {
  this.timeout(bootTimeoutMs + 10_000);
  const runs = new Map(
    [...specs, ...commandSpecs].map((spec): [string, SpecRun] => [spec, { passed: [], failed: [], ms: 0 }]),
  );
  const facts: Record<string, string> = {};
  let folder: string;

  before(async function () {
    if (!existsSync(kernelLink) || !existsSync(appArmorParser)) {
      console.log(
        '    skipped: no kernel to boot, or none to load its profiles (set-up for tests brings one)',
      );
      this.skip();
    }
    folder = mkdtempSync(join(tmpdir(), 'enxame-v2-'));
    const kernel = realpathSync(kernelLink);
    const version = basename(kernel).slice('vmlinuz-'.length);
    const modules = join(dirname(kernel), '../lib/modules', version, 'kernel');
    const initramfs = packInitramfs({
      folder,
      programs: [
        process.execPath,
        '/usr/bin/nsenter',
        '/usr/bin/flock',
        '/usr/sbin/ip',
        appArmorParser,
        runc,
      ],
      modules: [
        'fs/overlayfs/overlay.ko',
        'drivers/net/veth.ko',
        'drivers/net/macvlan.ko',
        'drivers/net/ipvlan/ipvlan.ko',
        'drivers/block/loop.ko',
        'block/bfq.ko',
      ].map((path) => join(modules, path)),
      files: [
        { from: appArmorParser, to: '/usr/sbin/apparmor_parser' },
        { from: join(root, 'build/tools/apparmor_parser/etc/apparmor.d'), to: '/etc/apparmor.d' },
        { from: runc, to: '/usr/bin/runc' },
        ...[
          'package.json',
          'dist/libs',
          'libs/runtime/native/build/enxame-launcher',
          'libs/runtime/native/build/enxame-runtime',
          'dist/programs/runtime-translator.cjs',
        ].map((path) => ({ from: join(root, path), to: join('/enxame', path) })),
        ...npmPackageFiles(root, ['mocha', 'chai']),
      ],
      script: guestScript(),
    });
    await bootMachine({
      kernel,
      initramfs,
      memoryMegabytes: 2048,
      consoleFile: join(folder, 'console.log'),
      timeoutMs: bootTimeoutMs,
      onLine: (line) => {
        const [word = '', rest = ''] = line.split(/ (.*)/);
        if (line.startsWith('["pass",') || line.startsWith('["fail",')) note(JSON.parse(line) as Report);
        else if (!line.startsWith('["')) facts[word] = rest;
      },
    });
    function note([outcome, test]: Report): void {
      const run = runs.get(test.file.split(specFolder)[1] ?? '');
      if (run === undefined) return;
      run.ms += test.duration ?? 0;
      if (outcome === 'pass') run.passed.push(test.fullTitle);
      else run.failed.push(`${test.fullTitle}: ${test.err ?? ''}`);
    }
  });
  after(() => {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });

  it('boots a kernel with every controller that limits use, and no hierarchy of version 1', () => {
    expect(facts.controllers?.split(' ')).to.include.members(['cpu', 'cpuset', 'io', 'memory', 'pids']);
    expect(facts.hierarchies).to.equal('0');
  });

  it('ends the tests without a failure', () => {
    expect(facts.ended, `exit codes of mocha, which said ${JSON.stringify(facts)}`).to.equal('0 0');
  });

  for (const spec of runs.keys()) {
    it(`passes ${spec.replace('.system.spec.js', '')}`, () => {
      const run = runs.get(spec);
      expect(run?.failed).to.deep.equal([]);
      // Expect nearly all tests in the file to pass. Those for cgroup v1 are skipped.
      const source = readFileSync(join(root, 'libs/runtime/src', spec.replace('.js', '.ts')), 'utf8');
      const written = source.match(/^\s+it\(/gm)?.length ?? 0;
      expect(run?.passed.length).to.be.greaterThan(written * 0.8);
      console.log(
        `      ${run?.passed.length} tests of ${spec} on ${facts.kernel}, ${Math.round((run?.ms ?? 0) / 1000)} s`,
      );
    });
  }
});
