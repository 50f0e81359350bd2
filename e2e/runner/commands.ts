/** Starts the programs of a test run: static checks and mocha. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';

export const root = fileURLToPath(new URL('../../..', import.meta.url));

/** With this variable, each of the thousands of Node.js processes starts 0.2 s later. Only the README's test and `makePackage` need it, for npm. */
export const { NODE_EXTRA_CA_CERTS: extraCertificates, ...inherited } = process.env;

const tmpfsMagic = 0x0102_1994;
// Debian 13 keeps /tmp in memory and mounts it nosuid. The tests of disk I/O, snapshots and setuid programs need a disk.
if (statfsSync(tmpdir()).type === tmpfsMagic) inherited['TMPDIR'] = '/var/tmp';

// The tests start the same programs thousands of times.
inherited['NODE_COMPILE_CACHE'] ??= join(root, 'build/compile-cache');

const runId = randomUUID();

export type Output = 'shown' | 'shown at the end';

export interface FileResult {
  passes: number;
  failures: number;
  /** Full titles. */
  skipped: string[];
  /** Title and first line of the error. */
  firstFailure?: string;

  ms: number;
}

/** Keyed by the path of a test file, or the name of a static check. */
export type Results = Record<string, FileResult>;

export interface MochaRun {
  files: readonly string[];
  options?: readonly string[];
  timeoutMs: number;
  output: Output;
  environment?: Record<string, string>;
}

/** Runs Node.js with these arguments, and returns whether it succeeded. */
async function runNode(
  args: readonly string[],
  output: Output,
  environment: Record<string, string> = {},
): Promise<boolean> {
  const stream = output === 'shown' ? 'inherit' : 'pipe';
  const child = spawn(process.execPath, args, {
    cwd: root,
    stdio: ['ignore', stream, stream],
    env: {
      ...inherited,
      ENXAME_TEST_RUN: runId,
      ENXAME_TEST_EXTRA_CA_CERTS: extraCertificates,
      PATH: `${join(root, 'build/tools/bin')}${delimiter}${process.env.PATH ?? ''}${delimiter}/usr/sbin:/sbin`,
      ...environment,
    },
  });
  const printed = [child.stdout, child.stderr].map((each) => (each ? text(each) : ''));
  const [code] = (await once(child, 'close')) as [number | null];
  process.stdout.write((await Promise.all(printed)).join(''));
  return code === 0;
}

/** A static check counts as one test. */
export async function check(name: string, args: readonly string[], output: Output): Promise<Results> {
  const startedAt = performance.now();
  const hasPassed = await runNode(args, output);
  const counts = { passes: Number(hasPassed), failures: Number(!hasPassed), skipped: [] };
  return { [name]: { ...counts, firstFailure: 'see its output above', ms: performance.now() - startedAt } };
}

let mochaRuns = 0;

export async function mocha(run: MochaRun): Promise<Results> {
  mkdirSync(join(root, 'build'), { recursive: true });
  const resultsFile = join(root, 'build', `test-totals-${process.pid}-${++mochaRuns}.json`);
  const startedAt = performance.now();
  await runNode(
    [
      '--enable-source-maps',
      'node_modules/mocha/bin/mocha.js',
      '--no-config',
      '--exit',
      `--timeout=${run.timeoutMs}`,
      '--reporter=e2e/harness/count-reporter.cjs',
      ...(run.options ?? []),
      ...run.files,
    ],
    run.output,
    { ENXAME_TEST_TOTALS: resultsFile, ...run.environment },
  );
  if (!existsSync(resultsFile)) {
    const ms = performance.now() - startedAt;
    const died = { passes: 0, failures: 1, skipped: [], firstFailure: 'mocha exited before its summary', ms };
    return { [run.files[0] ?? '']: died };
  }
  const results = JSON.parse(readFileSync(resultsFile, 'utf8')) as Results;
  rmSync(resultsFile);
  return results;
}
