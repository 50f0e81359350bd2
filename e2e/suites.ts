/** Which tests each test command runs, in what order, and which of them may be repeated or skipped. */
import { readdirSync } from 'node:fs';
import { basename } from 'node:path';

/** Paths below `dist/e2e`, by name: `first-use` is `cluster/first-use.e2e.js`. */
export function findEndToEndFiles(): Map<string, string> {
  const files = new Map<string, string>();
  for (const path of readdirSync(new URL('.', import.meta.url), {
    recursive: true,
    encoding: 'utf8',
  }).sort()) {
    if (!path.endsWith('.e2e.js')) continue;
    const name = basename(path, '.e2e.js');
    if (files.has(name)) throw new Error(`two end-to-end files are named ${name}`);
    files.set(name, path);
  }
  return files;
}

export interface Suite {
  /** Stages run one after the other. The lanes of a stage run in parallel, and each takes about one processor. */
  stages: readonly (readonly (readonly string[])[])[];
  environment?: Record<string, string>;
}

const checks = ['lint', 'promises', 'script-types', 'dashboard-types', 'format', 'c-format'];

const quick = [
  ['system-libs', 'e2e-main', 'simulation', 'unit-others'],
  [...checks, 'unit-manager', 'leader-simulations'],
  ['system-network', 'system-apps', 'unit-sessions'],
];

export const suites: Readonly<Record<string, Suite>> = {
  verify: { stages: [[['unit-others'], ['unit-manager'], [...checks, 'unit-sessions']]] },
  quick: { stages: [quick] },
  slow: { stages: [[['e2e-rest']]] },
  release: {
    stages: [quick, [['e2e-rest']], [['v2', 'v2-network', 'v2-cluster'], ['e2e-release']]],
    environment: { ENXAME_TEST_ARM64: '1', ENXAME_TEST_RELEASE: '1' },
  },
};

/** These files test the paths that every user takes. */
export const mainFiles = ['first-use', 'managers'];

/**
 * Only `npm run test:release` runs these files, unless their `coveredPaths` have changed. Few changes affect them, or a
 * quicker file tests the same behaviour.
 */
export const releaseFiles = [
  'api-versions',
  'backup-faults',
  'backup-restores',
  'backup-targets',
  'beside-node',
  'build-sources',
  'buildkit',
  'certificates',
  'ci-pipeline',
  'clients',
  'container-options',
  'dashboard',
  'dns-failover',
  'example-shop',
  'failover-upgrade',
  'generic-resources',
  'host-settings',
  'image-cleanup',
  'journal',
  'large-requests',
  'leftovers',
  'logins',
  'machines',
  'manager-loss',
  'metrics',
  'migrate',
  'network-drivers',
  'npm-tarball',
  'oci-validation',
  'on-call',
  'package',
  'plugins',
  'podman',
  'postgresql-recipes',
  'previews',
  'quorum-alerts',
  'readme',
  'reboot-alerts',
  'release',
  'rhel-like',
  'self-test',
  'server-traits',
  'standby-full-disk',
  'stock-failover',
  'stock-server',
  'take-over',
  'telemetry',
  'total-loss',
  'ubuntu-like',
  'up',
  'user-namespaces',
];

/**
 * The paths that a release-only file covers, as prefixes. `npm run test:slow` adds the files whose paths have changed
 * most. A file is missing here if it needs the release's set-up.
 */
export const coveredPaths: Readonly<Record<string, readonly string[]>> = {
  'api-versions': ['libs/docker-api/', 'apps/agent/src/engine/front-door/'],
  'backup-faults': ['libs/restic/', 'apps/agent/src/engine/volume-backups/'],
  'backup-restores': ['apps/manager/src/data/volume-backups/', 'apps/manager/src/data/transfers/'],
  'backup-targets': ['libs/restic/', 'apps/cli/src/cluster/backup-target'],
  'build-sources': ['apps/agent/src/engine/build/'],
  buildkit: ['apps/agent/src/engine/buildkit/'],
  certificates: ['libs/pki/', 'apps/manager/src/cluster/rotation/'],
  'container-options': ['apps/agent/src/engine/containers/request/', 'libs/runtime/src/plan/'],
  dashboard: ['apps/dashboard/', 'apps/manager/src/access/dashboard/'],
  'dns-failover': ['apps/manager/src/traffic/failover/'],
  'example-shop': ['apps/cli/src/deploy/', 'apps/manager/src/releases/deployments/', 'deploy/examples/'],
  'generic-resources': ['libs/scheduler/'],
  'host-settings': ['libs/network/src/kernel/firewall', 'libs/network/src/kernel/sysctls'],
  'image-cleanup': ['apps/agent/src/engine/images/'],
  journal: ['apps/agent/src/log-drivers/'],
  logins: ['apps/manager/src/access/logins/', 'apps/agent/src/gateway/site-login'],
  'large-requests': ['apps/manager/src/api/'],
  leftovers: ['apps/cli/src/leftovers', 'libs/runtime/native/'],
  machines: ['apps/agent/src/node/', 'apps/agent/src/swarm/', 'libs/network/src/kernel/'],
  'manager-loss': ['apps/manager/src/data/backup/', 'apps/manager/src/cluster/membership/'],
  'network-drivers': ['apps/agent/src/engine/networks/'],
  'on-call': ['libs/status/', 'apps/manager/src/problems/why/'],
  plugins: ['apps/agent/src/engine/plugins/'],
  previews: [
    'apps/manager/src/releases/previews/',
    'libs/model/src/previews',
    'libs/compose/src/convert/preview',
  ],
  'quorum-alerts': ['apps/manager/src/problems/alerts/'],
  'self-test': ['apps/agent/src/self-test/'],
  'stock-server': ['deploy/package/', 'libs/runtime/src/sandbox/'],
  'take-over': ['apps/cli/src/cluster/'],
  telemetry: ['libs/telemetry/'],
  'total-loss': ['apps/manager/src/data/backup/', 'apps/manager/src/data/volume-backups/'],
  up: ['apps/cli/src/machines/'],
  'user-namespaces': ['libs/runtime/src/sandbox/'],
};

/** More would not fit the time that CI has. */
export const changedFilesMax = 2;

/** Each of these files boots an emulated machine, and runs as a separate part. */
export const separateFiles = {
  v2: 'cgroup-v2',
  'v2-network': 'network-kernel',
  'v2-cluster': 'cluster-v2',
};

/** These files measure time or inspect the whole machine, so nothing else runs at the same time. */
export const aloneFiles = ['failover', 'leftovers', 'survival', 'traffic'];

/**
 * These files run one at a time. The first nodes of all local clusters share the machine's network, and a node that
 * turns on IPv6 forwarding drops forwarded packets that are not its own.
 */
export const ipv6Files = ['fuzz', 'local-networks', 'network-drivers', 'overlay-networks'];

/** These files take more than a minute. They start first, so that none of them is the last one running. */
export const longFiles = [
  'stock-server',
  'dns-failover',
  'automatic-failover',
  'readme',
  'up',
  'formats',
  'volume-backups',
  'dashboard',
  'total-loss',
  'deploy',
  'previews',
  'backup-restores',
  'machines',
  'on-call',
  'migrate',
  'clients',
  'buildkit',
  'package',
  'backup-faults',
  'standbys',
  'failover-upgrade',
  'example-shop',
  'data-churn',
  'snapshots',
  'manager-loss',
  'rollouts',
  'backup-targets',
  'commands',
  'https',
  'upgrade',
  'volumes',
  'gateway',
  'quorum-alerts',
];

/**
 * These files may be run again after a failure. A file that looks for lost requests, lost data or a gap in access
 * control never belongs here, because such a fault may show only once.
 */
export const repeatableFiles = [
  'api-versions',
  'build',
  'build-sources',
  'buildkit',
  'clients',
  'container-options',
  'engine',
  'first-use',
  'generic-resources',
  'host-settings',
  'images',
  'journal',
  'local-networks',
  'metrics',
  'network-drivers',
  'oci-validation',
  'package',
  'plugins',
  'podman',
  'readme',
  'self-test',
  'status',
  'telemetry',
];

/** If more files than this fail, a slow machine is not the cause, and none is repeated. */
const repeatedFilesMax = 3;

/** The end-to-end files that get a second run. Unit tests and the simulation never do. */
export function filesToRepeat<File extends { name: string }>(failed: readonly File[]): File[] {
  if (failed.length > repeatedFilesMax) return [];
  return failed.filter(({ name }) => repeatableFiles.includes(name));
}

/**
 * Tests that need something of the host's kernel, by the end of their file's name and a part of their title. The emulated
 * machines of `npm run test:release` run them. Any other skip is a failure: it usually means that a tool is missing.
 */
export const expectedSkips: readonly (readonly [file: string, title: string])[] = [
  // WireGuard
  ['/encrypted-networks.system.spec.js', ''],
  ['/node-links.system.spec.js', ''],
  ['/unreachable-by-links.system.spec.js', ''],
  // Other kernel modules
  ['/flow-table.system.spec.js', ''],
  ['/launcher.system.spec.js', 'ipvlan'],
  ['/app-armor.system.spec.js', ''],
  // The version of cgroups that the host does not have
  ['/limits.system.spec.js', 'nested cgroups in the container'],
  ['/launcher.system.spec.js', 'with cgroup v2'],
  ['/launcher-cgroup-v1.system.spec.js', ''],
  ['/cgroup.system.spec.js', ''],
  ['/lifecycle.system.spec.js', 'when the OOM killer is disabled'],
  // Only for crun, which runs the same tests for comparison
  ['/owners-and-clocks.system.spec.js', 'sets the clocks'],
];

export function isExpectedSkip({ file, title }: { file: string; title: string }): boolean {
  return expectedSkips.some(([end, part]) => file.endsWith(end) && title.includes(part));
}
