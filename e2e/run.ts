/**
 * Runs a suite of `suites.ts`, or single parts: `node dist/e2e/run.js quick`, `node dist/e2e/run.js unit-libs`. The last line is
 * `N passed, N failed`.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { basename, delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import {
  aloneFiles,
  separateFiles,
  filesToRepeat,
  findEndToEndFiles,
  longFiles,
  mainFiles,
  suites,
  type Suite,
} from './suites.js';

const root = fileURLToPath(new URL('../..', import.meta.url));
const node = process.execPath;
/** With this variable, each of the thousands of Node.js processes starts 0.2 s later. Only the README's test and `makePackage` need it, for npm. */
const { NODE_EXTRA_CA_CERTS: extraCertificates, ...inherited } = process.env;

interface Totals {
  passes: number;
  failures: number;
  pending: number;
}

interface FileTotals extends Totals {
  /** Title and first line of the error. */
  firstFailure?: string;
  hasFailedAssertion?: true;
  ms: number;
}

let mochaRuns = 0;
/** Files that ran twice, with their first failure. */
const repeated: string[] = [];
/** What failed for good. Repeated at the end: a log is often read from there, or cut. */
const failures: string[] = [];

type Output = 'shown' | 'shown at the end';

/** A cluster waits as well as works: three keep two processors busy. */
const filesInParallel = 3;

const endToEndFiles = findEndToEndFiles();
const pathOf = (name: string): string => `dist/e2e/${endToEndFiles.get(name)}`;
const nameOf = (path: string): string => basename(path, '.e2e.js');

function endToEnd(
  names: readonly string[],
  output: Output,
  earlierLanes?: Promise<unknown>,
): Promise<Totals> {
  return mocha({ files: names.map(pathOf), timeoutMs: 120_000, output, isEndToEnd: true, earlierLanes });
}

/** They mostly wait for the kernel, in namespaces of their own, so they run beside the other unit tests. */
const networkSpecs = 'dist/libs/network/**/*.spec.js';

/** Raft in simulated worlds, which take about a minute. */
const simulation = 'dist/libs/sim/src/simulation.spec.js';

const parts: Record<string, (output: Output, earlierLanes: Promise<unknown>) => Promise<Totals>> = {
  types: (output) => check('types', [node, ...typesCommand], output),
  'script-types': (output) => check('script-types', [node, typesCommand[0]!, '-p', 'deploy'], output),
  'dashboard-types': (output) =>
    check('dashboard-types', [node, typesCommand[0]!, '-p', 'apps/dashboard'], output),
  lint: (output) => check('lint', [node, 'node_modules/oxlint/bin/oxlint', '--deny-warnings'], output),
  format: (output) => check('format', [node, 'node_modules/@biomejs/biome/bin/biome', 'format', '.'], output),
  'unit-apps': (output) =>
    mocha({ files: ['dist/apps/**/*.spec.js', 'dist/e2e/**/*.spec.js'], timeoutMs: 20_000, output }),
  'unit-libs': (output) =>
    mocha({
      files: ['dist/libs/**/*.spec.js'],
      except: [simulation, networkSpecs],
      timeoutMs: 20_000,
      output,
    }),
  'unit-network': (output) => mocha({ files: [networkSpecs], timeoutMs: 20_000, output }),
  simulation: (output) =>
    mocha({ files: [simulation], timeoutMs: 20_000, output, environment: simulationSeed() }),
  'e2e-main': (output) => endToEnd(mainFiles, output),
  'e2e-rest': (output, earlierLanes) => {
    const elsewhere = [...mainFiles, ...Object.values(separateFiles)];
    return endToEnd(
      [...endToEndFiles.keys()].filter((name) => !elsewhere.includes(name)),
      output,
      earlierLanes,
    );
  },
  ...Object.fromEntries(
    Object.entries(separateFiles).map(([part, name]) => [part, (output: Output) => endToEnd([name], output)]),
  ),
};

const typesCommand = [
  'node_modules/@typescript/native/bin/tsc',
  '-p',
  '.',
  '--noEmit',
  '--incremental',
  'false',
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
      ...inherited,
      ENXAME_TEST_EXTRA_CA_CERTS: extraCertificates,
      PATH: `${join(root, 'build/tools/bin')}${delimiter}${process.env.PATH ?? ''}${delimiter}/usr/sbin:/sbin`,
      // Fresh worlds of the Raft simulation, besides the fixed ones.
      ENXAME_SIM_SECONDS: process.env.ENXAME_SIM_SECONDS ?? '30',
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
  /** Files that other parts run. */
  except?: readonly string[];
  /** Each file gets its own process, and may be repeated. Otherwise all run in one process, once. */
  isEndToEnd?: true;
  /** Until these have finished, only one file runs at a time, so that each lane keeps about one processor. */
  earlierLanes?: Promise<unknown> | undefined;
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
  const except = (run.except ?? []).flatMap((files) => ['--ignore', files]);
  const command = [node, 'node_modules/mocha/bin/mocha.js', ...options, ...reporter, ...except, ...run.files];
  const downloads = extraCertificates !== undefined && run.files.includes(pathOf('readme'));
  await runCommand(command, run.output, {
    ENXAME_TEST_TOTALS: totalsFile,
    ...(downloads && { NODE_EXTRA_CA_CERTS: extraCertificates }),
    ...run.environment,
  });
  if (!existsSync(totalsFile)) return undefined;
  const totals = JSON.parse(readFileSync(totalsFile, 'utf8')) as Record<string, FileTotals>;
  rmSync(totalsFile);
  return totals;
}

/** One process for each file, several at a time. A file's output is shown when it has finished. */
async function runInParallel(run: MochaRun): Promise<Record<string, FileTotals> | undefined> {
  const byFile: Record<string, FileTotals> = {};
  const [alone, long] = [aloneFiles.map(pathOf), longFiles.map(pathOf)];
  const waiting = [
    ...long.filter((file) => run.files.includes(file) && !alone.includes(file)),
    ...run.files.filter((file) => ![...alone, ...long].includes(file)),
  ];
  let hasDied = false;
  const take = async (files: string[], output: Output): Promise<void> => {
    for (let file = files.shift(); file !== undefined; file = files.shift()) {
      const totals = await runMocha({ ...run, files: [file], output });
      if (totals === undefined) hasDied = true;
      Object.assign(byFile, totals);
    }
  };
  await Promise.all(
    Array.from({ length: filesInParallel }, async (_, place) => {
      if (place > 0) await run.earlierLanes;
      await take(waiting, 'shown at the end');
    }),
  );
  await take(
    run.files.filter((file) => alone.includes(file)),
    run.output,
  );
  return hasDied ? undefined : byFile;
}

/** End-to-end tests depend on the machine's speed, so some files get a second run by themselves, and that run counts. */
async function mocha(run: MochaRun): Promise<Totals> {
  const byFile = run.isEndToEnd ? await runInParallel(run) : await runMocha(run);
  if (!byFile) {
    failures.push(`a process of ${run.files.join(', ')} died`);
    return { passes: 0, failures: 1, pending: 0 };
  }
  const failed = Object.entries(byFile)
    .filter(([, totals]) => totals.failures > 0)
    .map(([file, totals]) => ({
      ...totals,
      file,
      name: nameOf(file),
      hasFailedAssertion: totals.hasFailedAssertion === true,
    }));
  for (const { file, firstFailure } of run.isEndToEnd ? filesToRepeat(failed) : []) {
    console.log(`\n== second run: ${file}`);
    repeated.push(`${file}: ${firstFailure}`);
    byFile[file] = (await runMocha({ ...run, files: [file] }))?.[file] ?? byFile[file]!;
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
  const shown = slowest.slice(0, 16).map(([file, { ms }]) => `${basename(file)} ${(ms / 1000).toFixed(0)} s`);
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

async function runPart(name: string, output: Output, earlierLanes: Promise<unknown>): Promise<Totals> {
  const startedAt = performance.now();
  const totals = await (parts[name] as (typeof parts)[string])(output, earlierLanes);
  console.log(`== ${name}: ${((performance.now() - startedAt) / 1000).toFixed(1)} s`);
  return totals;
}

/** Only the first lane is shown as it goes; what the others said follows at their ends. */
async function runStage(lanes: readonly (readonly string[])[]): Promise<void> {
  console.log(`\n== ${lanes.flat().join(', ')}`);
  const running: Promise<void>[] = [];
  const runLane = async (
    lane: readonly string[],
    output: Output,
    earlier: Promise<unknown>,
  ): Promise<void> => {
    for (const name of lane) add(sum, await runPart(name, output, earlier));
  };
  for (const lane of lanes)
    running.push(runLane(lane, running.length === 0 ? 'shown' : 'shown at the end', Promise.all(running)));
  await Promise.all(running);
}

const names = process.argv.slice(2);
const unknown = names.find((name) => !(name in parts) && !(name in suites));
if (unknown !== undefined || names.length === 0) {
  console.error(`usage: node dist/e2e/run.js ${[...Object.keys(suites), ...Object.keys(parts)].join(' | ')}`);
  process.exit(2);
}
const sum: Totals = { passes: 0, failures: 0, pending: 0 };
const stages = names.flatMap(
  (name): Suite => (name in suites ? suites[name as keyof typeof suites] : [[[name]]]),
);
for (const stage of stages) await runStage(stage);
tell('REPEATED after this failure', repeated);
tell('FAILED', failures);
console.log(`${repeated.length} ${repeated.length === 1 ? 'file' : 'files'} repeated`);
if (sum.pending > 0) console.log(`${sum.pending} skipped (each says why above)`);
console.log(`${sum.passes} passed, ${sum.failures} failed`);
process.exit(sum.failures === 0 && sum.passes > 0 ? 0 : 1);
