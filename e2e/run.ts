/**
 * What `npm test` runs after set-up: static checks, unit and simulation tests, then the end-to-end tests on real
 * clusters. The last line is `N passed, N failed`. Arguments choose parts: `node dist/e2e/run.js unit`.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
const node = process.execPath;

interface Totals {
  passes: number;
  failures: number;
  pending: number;
}

interface FileTotals extends Totals {
  /** Title and first line of the error. */
  firstFailure?: string;
  ms: number;
}

const filesRunAgainMax = 3;
let mochaRuns = 0;
/** Files that needed their second run, with what had failed. */
const unsteady: string[] = [];
/** What failed for good. Repeated at the end: a log is often read from there, or cut. */
const failures: string[] = [];

type Output = 'shown' | 'shown at the end';

/** They measure what they do, or look at the whole machine: nothing runs beside them. */
const aloneFiles = ['failover', 'leftovers', 'survival', 'traffic'].map((name) => `dist/e2e/${name}.e2e.js`);
/** A cluster waits as well as works: three keep two processors busy. */
const filesBesideEachOther = 3;
/** They take minutes and begin first, so that none of them is the last one running. */
const longFiles = ['machines', 'up', 'upgrade', 'migrate', 'clients', 'buildkit', 'engine', 'package'].map(
  (name) => `dist/e2e/${name}.e2e.js`,
);

/** In emulated machines of their own, with a kernel of their own. */
const containersOnV2 = 'dist/e2e/cgroup-v2.e2e.js';
const clusterOnV2 = 'dist/e2e/cluster-v2.e2e.js';

/** Raft in simulated worlds, which take a minute. */
const simulation = 'dist/libs/sim/src/simulation.spec.js';

const parts: Record<string, (output: Output) => Promise<Totals>> = {
  types: (output) => check('types', [node, ...typesCommand], output),
  'script-types': (output) => check('script-types', [node, typesCommand[0]!, '-p', 'deploy'], output),
  lint: (output) => check('lint', [node, 'node_modules/oxlint/bin/oxlint', '--deny-warnings'], output),
  format: (output) => check('format', [node, 'node_modules/@biomejs/biome/bin/biome', 'format', '.'], output),
  unit: (output) =>
    mocha({
      files: ['dist/apps/**/*.spec.js', 'dist/libs/**/*.spec.js', 'dist/e2e/**/*.spec.js'],
      except: simulation,
      timeoutMs: 20_000,
      output,
    }),
  simulation: (output) =>
    mocha({ files: [simulation], timeoutMs: 20_000, output, environment: simulationSeed() }),
  v2: (output) => mocha({ files: [containersOnV2], timeoutMs: 120_000, output }),
  'v2-cluster': (output) => mocha({ files: [clusterOnV2], timeoutMs: 120_000, output }),
  e2e: (output) => {
    const names = readdirSync(join(root, 'dist/e2e')).filter((file) => file.endsWith('.e2e.js'));
    const files = names
      .map((file) => `dist/e2e/${file}`)
      .filter((file) => ![containersOnV2, clusterOnV2].includes(file));
    return mocha({ files, timeoutMs: 120_000, output, alone: aloneFiles });
  },
};

const typesCommand = [
  'node_modules/@typescript/native/bin/tsc',
  '-p',
  '.',
  '--noEmit',
  '--incremental',
  'false',
];

/**
 * Stages, each of lanes beside each other, each of parts one after the other. A lane takes one processor: an emulated machine has
 * one, and so have unit tests and the simulation.
 */
const wholeRun: readonly (readonly (readonly string[])[])[] = [
  [['types'], ['lint', 'script-types'], ['format']],
  [
    ['unit', 'simulation'],
    ['v2', 'v2-cluster'],
  ],
  [['e2e']],
];

/** The exit code. */
async function runCommand(
  command: readonly string[],
  output: Output,
  environment: Record<string, string> = {},
): Promise<number | null> {
  const [program, ...args] = command;
  const [stdout, stderr] =
    output === 'shown' ? (['inherit', 'inherit'] as const) : (['pipe', 'pipe'] as const);
  const child = spawn(program as string, args, {
    cwd: root,
    stdio: ['ignore', stdout, stderr],
    env: {
      ...process.env,
      PATH: `${join(root, 'build/tools/bin')}${delimiter}${process.env.PATH ?? ''}${delimiter}/usr/sbin:/sbin`,
      // Fresh worlds of the Raft simulation, besides the fixed ones.
      ENXAME_SIM_SECONDS: process.env.ENXAME_SIM_SECONDS ?? '60',
      ...environment,
    },
  });
  const said = [child.stdout, child.stderr].map((stream) => (stream ? text(stream) : ''));
  const [code] = (await once(child, 'close')) as [number | null];
  process.stdout.write((await Promise.all(said)).join(''));
  return code;
}

/**
 * Worlds that are new for every state of the Raft library, and the same for everybody who tests that state: a red run
 * elsewhere can be run again here. Other worlds are a `npm run sim` away.
 */
function simulationSeed(): Record<string, string> {
  const tree = spawnSync('git', ['rev-parse', 'HEAD:libs/raft/src'], { cwd: root, encoding: 'utf8' });
  const seed = Number.parseInt(tree.stdout?.slice(0, 7) ?? '', 16);
  return Number.isNaN(seed) ? {} : { ENXAME_SIM_SEED: String(seed) };
}

/** A static check counts as one test. */
async function check(name: string, command: readonly string[], output: Output): Promise<Totals> {
  const passed = (await runCommand(command, output)) === 0;
  console.log(`${passed ? 'passed' : 'FAILED'}: ${name}`);
  if (!passed) failures.push(name);
  return { passes: passed ? 1 : 0, failures: passed ? 0 : 1, pending: 0 };
}

interface MochaRun {
  files: readonly string[];
  /** A file that another part runs. */
  except?: string;
  /** The others are run beside each other, each in a process of its own. Absent: all in one process. */
  alone?: readonly string[];
  timeoutMs: number;
  output: Output;
  environment?: Record<string, string>;
}

/** Counts by file, or nothing from a runner that died before its end. */
async function runMocha(run: MochaRun): Promise<Record<string, FileTotals> | undefined> {
  const totalsFile = join(root, 'build', `test-totals-${++mochaRuns}.json`);
  rmSync(totalsFile, { force: true });
  const options = ['--no-config', '--enable-source-maps', '--exit', '--timeout', String(run.timeoutMs)];
  const reporter = ['--reporter', 'e2e/harness/count-reporter.cjs'];
  const except = run.except === undefined ? [] : ['--ignore', run.except];
  const command = [node, 'node_modules/mocha/bin/mocha.js', ...options, ...reporter, ...except, ...run.files];
  await runCommand(command, run.output, { ENXAME_TEST_TOTALS: totalsFile, ...run.environment });
  if (!existsSync(totalsFile)) return undefined;
  const totals = JSON.parse(readFileSync(totalsFile, 'utf8')) as Record<string, FileTotals>;
  rmSync(totalsFile);
  return totals;
}

/** Each file by itself, some at a time; what one said is shown when it has ended. */
async function runBesideEachOther(
  run: MochaRun,
  alone: readonly string[],
): Promise<Record<string, FileTotals> | undefined> {
  const byFile: Record<string, FileTotals> = {};
  const waiting = [
    ...longFiles.filter((file) => run.files.includes(file)),
    ...run.files.filter((file) => ![...alone, ...longFiles].includes(file)),
  ];
  let hasDied = false;
  const take = async (files: string[], output: Output): Promise<void> => {
    for (let file = files.shift(); file !== undefined; file = files.shift()) {
      const totals = await runMocha({ ...run, files: [file], output });
      if (totals === undefined) hasDied = true;
      Object.assign(byFile, totals);
    }
  };
  await Promise.all(Array.from({ length: filesBesideEachOther }, () => take(waiting, 'shown at the end')));
  await take(
    run.files.filter((file) => alone.includes(file)),
    run.output,
  );
  return hasDied ? undefined : byFile;
}

/**
 * These tests drive a real kernel and real clusters on a machine whose speed nobody promises. So a file with a failure
 * is run once more by itself, and that run counts; what had failed is told at the end. More than a few such files are no
 * accident, and none of them gets that chance. Nor does the simulation: a world that failed once fails always.
 */
async function mocha(run: MochaRun): Promise<Totals> {
  const byFile = run.alone === undefined ? await runMocha(run) : await runBesideEachOther(run, run.alone);
  if (!byFile) {
    failures.push(`a process of ${run.files.join(', ')} died`);
    return { passes: 0, failures: 1, pending: 0 };
  }
  const failed = Object.entries(byFile).filter(([, totals]) => totals.failures > 0);
  const isSimulated = failed.some(([file]) => file.startsWith('dist/libs/sim/'));
  if (failed.length <= filesRunAgainMax && !isSimulated) {
    for (const [file, { firstFailure }] of failed) {
      console.log(`\n== once more: ${file}`);
      const again = (await runMocha({ ...run, files: [file] }))?.[file];
      if (!again) continue;
      byFile[file] = again;
      if (again.failures === 0) unsteady.push(`${file}: ${firstFailure}`);
    }
  }
  printSlowest(byFile);
  const sum: Totals = { passes: 0, failures: 0, pending: 0 };
  for (const [file, totals] of Object.entries(byFile)) {
    add(sum, totals);
    if (totals.failures > 0) failures.push(`${file}: ${totals.firstFailure}`);
  }
  return sum;
}

function printSlowest(byFile: Record<string, FileTotals>): void {
  const slowest = Object.entries(byFile).sort(([, a], [, b]) => b.ms - a.ms);
  const shown = slowest.slice(0, 8).map(([file, { ms }]) => `${basename(file)} ${(ms / 1000).toFixed(0)} s`);
  if (slowest.length > 1) console.log(`slowest: ${shown.join(', ')}`);
}

function add(sum: Totals, more: Totals): void {
  sum.passes += more.passes;
  sum.failures += more.failures;
  sum.pending += more.pending;
}

function tell(heading: string, lines: readonly string[]): void {
  if (lines.length > 0) console.log(`\n${heading}:\n${lines.map((line) => `  ${line}`).join('\n')}`);
}

async function runPart(name: string, output: Output): Promise<Totals> {
  const startedAt = performance.now();
  const totals = await (parts[name] as (typeof parts)[string])(output);
  console.log(`== ${name}: ${((performance.now() - startedAt) / 1000).toFixed(1)} s`);
  return totals;
}

/** Only the first lane is shown as it goes; what the others said follows at their ends. */
async function runStage(lanes: readonly (readonly string[])[]): Promise<void> {
  console.log(`\n== ${lanes.flat().join(', ')}`);
  const running = lanes.map(async (lane, place) => {
    for (const name of lane) add(sum, await runPart(name, place === 0 ? 'shown' : 'shown at the end'));
  });
  await Promise.all(running);
}

const names = process.argv.slice(2);
const unknown = names.find((name) => !(name in parts));
if (unknown !== undefined) {
  console.error(`unknown part "${unknown}"; parts are ${Object.keys(parts).join(', ')}`);
  process.exit(2);
}
const sum: Totals = { passes: 0, failures: 0, pending: 0 };
for (const stage of names.length > 0 ? names.map((name) => [[name]]) : wholeRun) await runStage(stage);
tell('UNSTEADY: failed, and passed when run once more', unsteady);
tell('FAILED', failures);
if (sum.pending > 0) console.log(`${sum.pending} skipped (each says why above)`);
console.log(`${sum.passes} passed, ${sum.failures} failed`);
process.exit(sum.failures === 0 && sum.passes > 0 ? 0 : 1);
