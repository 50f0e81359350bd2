/**
 * The whole product on a kernel that has cgroup v2 and nothing else, on a system with little more than itself: a cluster of
 * one node in an emulated machine, driven by the docker CLI.
 */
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
const bootTimeoutMs = 1_500_000;
const nativePrograms = [
  'libs/images/native/build/enxame-unpack',
  'libs/network/native/build/enxame-ports',
  'libs/runtime/native/build/enxame-launcher',
];

/** No other kernel of these tests has WireGuard, or flow tables. */
const kernelSpecs = ['encrypted-networks', 'node-links', 'flow-table', 'unreachable-by-links']
  .map((name) => `dist/libs/network/src/kernel/${name}.spec.js`)
  .join(' ');

/** What is asked in there, in this order, and what is expected; lines come with bars in between. */
const questions: readonly [name: string, command: string, answer: RegExp][] = [
  [
    'says which cgroups it has',
    "docker info --format '{{.CgroupVersion}} {{.CgroupDriver}}'",
    /^2 cgroupfs$/,
  ],
  ['loads an image', 'docker load -q -i build/demo/enxame-demo-1.tar', /^Loaded image: enxame\/demo:1$/],
  [
    'runs a container with limits',
    'docker run -d --name first -p 8088:8080 -m 64m --memory-swap 96m --cpus 0.5 --cpu-shares 512 --pids-limit 20 enxame/demo:1',
    /^[0-9a-f]{64}$/,
  ],
  [
    'which the kernel has',
    'cd $(dirname $(find /sys/fs/cgroup/enxame -name "memory.max" | xargs grep -l 67108864)) && cat memory.max memory.swap.max cpu.max cpu.weight pids.max; cd /enxame',
    /^67108864\|33554432\|50000 100000\|59\|20$/,
  ],
  ['serves its port', 'wget -q -O - http://127.0.0.1:8088/ | grep version', /^version 1$/],
  [
    'measures what it uses',
    "docker stats --no-stream --format '{{.Name}} {{.MemUsage}} {{.PIDs}}' first",
    /^first [1-9][\d.]*[KM]iB \/ 64MiB 1$/,
  ],
  [
    'changes limits while it runs',
    'docker update -m 32m --memory-swap 32m first; find /sys/fs/cgroup/enxame -name memory.max | xargs cat | grep -c 33554432',
    /^first\|1$/,
  ],
  [
    'stops and goes on',
    "docker pause first; docker ps --format '{{.Status}}'; docker unpause first",
    /^first\|Up .*\(Paused\)\|first$/,
  ],
  [
    'imports an image',
    'mkdir -p /run/box/bin && cp /bin/busybox /run/box/bin && tar -c -C /run/box . | docker import - box',
    /^sha256:[0-9a-f]{64}$/,
  ],
  [
    'kills what takes too much memory',
    "docker run --name greedy -m 16m --memory-swap 16m box /bin/busybox tail /dev/zero; docker inspect -f '{{.State.OOMKilled}} {{.State.ExitCode}}' greedy",
    /^true 137$/,
  ],
  ['removes it', 'docker rm -f first greedy; docker ps -aq', /^first\|greedy$/],
  [
    'deploys a service',
    'docker service create -q --name web --replicas 2 --publish 8090:8080 --limit-memory 50M enxame/demo:1 2> /dev/null',
    /^[0-9a-z]{25}$/,
  ],
  ['balances its port', 'wget -q -O - http://127.0.0.1:8090/ | grep version', /^version 1$/],
  [
    'updates it',
    "docker load -q -i build/demo/enxame-demo-2.tar > /dev/null; docker service update -q --image enxame/demo:2 web; docker service ps -f desired-state=running --format '{{.Image}}' web",
    /^web\|enxame\/demo:2\|enxame\/demo:2$/,
  ],
  ['removes it, too', 'docker service rm web; sleep 5; docker ps -aq', /^web$/],
  [
    'encrypts what goes between nodes, and has a flow table',
    `$NODE node_modules/mocha/bin/mocha.js --no-config --exit ${kernelSpecs} | grep -E 'passing|pending|Error'`,
    /^ *20 passing \(\w+\)$/,
  ],
  [
    'has nothing to complain of',
    // The agent may warn that it cannot reach its manager, which can take minutes to start in the emulator.
    `cat /var/lib/enxame/v2/node-1/*.log | grep -v '"level":30' | grep -v '"level":40.*"manager":.*"code":"unavailable"' | cut -c1-300`,
    /^$/,
  ],
  [
    'leaves nothing behind',
    '$NODE dist/programs/enxame.js dev down --name v2 > /dev/null; find /sys/fs/cgroup -mindepth 1 -type d; nft list tables',
    /^$/,
  ],
];

function guestScript(version: string): string {
  const asked = questions.map(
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
$NODE dist/programs/enxame.js dev up --name v2 --workers 0 --detach > /run/up 2>&1 || cat /run/up
${asked.join('\n')}
`;
}

describe('a cluster on cgroup v2 alone', function () {
  this.timeout(bootTimeoutMs + 10_000);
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
    const programs = ['ip', 'bridge', 'nft', 'conntrack', 'sysctl', 'nsenter', 'ss', 'wg'].map(pathOf);
    const initramfs = packInitramfs({
      folder,
      programs: [process.execPath, ...programs, ...nativePrograms.map((path) => join(root, path))],
      modules: [],
      files: [
        { from: modules, to: join('/lib/modules', version) },
        { from: realpathSync(pathOf('docker')), to: '/usr/bin/docker' },
        ...npmPackageFiles(root, ['mocha', 'chai', 'dns-packet']),
        ...['package.json', 'dist/libs', 'dist/programs', 'build/demo', ...nativePrograms].map((path) => ({
          from: join(root, path),
          to: join('/enxame', path),
        })),
      ],
      script: guestScript(version),
    });
    await bootMachine({
      kernel,
      initramfs,
      memoryMegabytes: 4096,
      consoleFile: join(folder, 'console.log'),
      timeoutMs: bootTimeoutMs,
      onLine: (line) => {
        const [name = '', answer] = line.split(/= ?(.*)/);
        if (answer !== undefined && questions.some(([asked]) => asked === name)) answers.set(name, answer);
        else others.push(line);
      },
    });
  });
  after(() => {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });

  for (const [name, , expected] of questions) {
    it(name, () => expect(answers.get(name) ?? others.join('\n')).to.match(expected));
  }
});

function pathOf(program: string): string {
  const PATH = [process.env.PATH, '/usr/sbin', '/sbin'].join(delimiter);
  return execFileSync('sh', ['-c', 'command -v "$0"', program], { encoding: 'utf8', env: { PATH } }).trim();
}
