/** The parts that the suites are made of. */
import { spawnSync } from 'node:child_process';
import { mainFiles, releaseFiles, separateFiles } from '../suites.js';
import { filesForChanges } from './changes.js';
import { check, inherited, mocha, root, type Output, type Results } from './commands.js';
import { endToEnd, endToEndFiles } from './end-to-end.js';

export interface PartOptions {
  output: Output;
  earlierLanes: Promise<unknown>;
}

type Part = (options: PartOptions) => Promise<Results>;

const tsc = 'node_modules/@typescript/native/bin/tsc';

/** The build checks the types of everything else. */
const checks = {
  'script-types': [tsc, '-p', 'deploy'],
  'dashboard-types': [tsc, '-p', 'apps/dashboard'],
  lint: ['node_modules/oxlint/bin/oxlint', '--deny-warnings'],
  // Only this rule uses types: the linter's other type-aware rules are not followed here.
  promises: [
    'node_modules/oxlint/bin/oxlint',
    '--type-aware',
    '-A',
    'all',
    '-D',
    'typescript/no-floating-promises',
  ],
  format: ['node_modules/@biomejs/biome/bin/biome', 'format', '.'],
  'c-format': ['deploy/setup/format-c.mjs'],
};

const managerSpecs = 'dist/apps/manager/**/*.spec.js';
const leaderSimulations = 'dist/apps/manager/**/*simulation.spec.js';
/** They mostly wait for real timers. */
const sessionSpecs = 'dist/e2e/sessions/*.spec.js';
const systemSpecs = 'dist/**/*.system.spec.js';
/** They mostly wait for the kernel, in namespaces of their own. */
const networkSpecs = 'dist/libs/network/**/*.system.spec.js';
/** Raft in simulated worlds, which take about a minute. */
const raftSimulation = 'dist/libs/sim/src/simulation.spec.js';

function specs(files: string, except: readonly string[], options: readonly string[] = []): Part {
  const ignored = except.flatMap((pattern) => ['--ignore', pattern]);
  return ({ output }) =>
    mocha({ files: [files], options: [...ignored, ...options], timeoutMs: 60_000, output });
}

const withoutProcesses = ['--require', 'e2e/harness/no-processes.cjs'];

/**
 * Seeds the simulation from the git tree hash of the Raft library. Each change to the library gets new worlds, and
 * everybody who tests the same code gets the same ones, so failures can be reproduced.
 */
function freshWorlds(): Record<string, string> {
  const tree = spawnSync('git', ['rev-parse', 'HEAD:libs/raft/src'], { cwd: root, encoding: 'utf8' });
  const seed = Number.parseInt(tree.stdout?.slice(0, 7) ?? '', 16);
  return {
    ENXAME_SIM_SECONDS: process.env.ENXAME_SIM_SECONDS ?? '10',
    ...(!Number.isNaN(seed) && { ENXAME_SIM_SEED: String(seed) }),
  };
}

const listedFiles = [...mainFiles, ...releaseFiles, ...Object.values(separateFiles)];
const otherFiles = [...endToEndFiles.keys()].filter((name) => !listedFiles.includes(name));

const files =
  (names: readonly string[]): Part =>
  ({ output, earlierLanes }) =>
    endToEnd(names, output, earlierLanes);

export const parts: Readonly<Record<string, Part>> = {
  ...Object.fromEntries(
    Object.entries(checks).map(([name, args]): [string, Part] => [
      name,
      ({ output }) => check(name, args, output),
    ]),
  ),
  'unit-manager': specs(managerSpecs, [leaderSimulations, systemSpecs], withoutProcesses),
  'leader-simulations': specs(leaderSimulations, [], withoutProcesses),
  'unit-others': specs(
    'dist/**/*.spec.js',
    [managerSpecs, sessionSpecs, systemSpecs, raftSimulation],
    withoutProcesses,
  ),
  'unit-sessions': specs(sessionSpecs, [systemSpecs], withoutProcesses),
  'system-apps': specs(systemSpecs, ['dist/libs/**']),
  'system-libs': specs('dist/libs/**/*.system.spec.js', [networkSpecs]),
  'system-network': specs(networkSpecs, []),
  simulation: ({ output }) =>
    mocha({ files: [raftSimulation], timeoutMs: 20_000, output, environment: freshWorlds() }),
  'e2e-main': files(mainFiles),
  // A release runs every file anyway.
  'e2e-rest': (options) =>
    files([...otherFiles, ...('ENXAME_TEST_RELEASE' in inherited ? [] : filesForChanges())])(options),
  'e2e-release': files(releaseFiles),
  ...Object.fromEntries(Object.entries(separateFiles).map(([part, name]) => [part, files([name])])),
};
