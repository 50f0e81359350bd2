/**
 * Runs a suite of `suites.ts`, single parts or end-to-end files: `node dist/e2e/run.js quick`, `node dist/e2e/run.js lint`,
 * `node dist/e2e/run.js gateway https`. The last line is `N passed, N failed`.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { inherited, root, type Output, type Results } from './runner/commands.js';
import { endToEnd, endToEndFiles, repeated } from './runner/end-to-end.js';
import { parts } from './runner/parts.js';
import { isExpectedSkip, suites, type Suite } from './suites.js';

const timesFile = join(root, 'build', 'test-times.json');
const results: Results = {};

/** Only the first lane's output is shown live. The output of the other lanes is printed when they finish. */
async function runStage(lanes: Suite['stages'][number]): Promise<void> {
  console.log(`\n== ${lanes.flat().join(', ')}`);
  const running: Promise<void>[] = [];
  const runLane = async (lane: readonly string[], output: Output, earlierLanes: Promise<unknown>) => {
    for (const name of lane) {
      const startedAt = performance.now();
      Object.assign(results, await parts[name]?.({ output, earlierLanes }));
      console.log(`== ${name}: ${((performance.now() - startedAt) / 1000).toFixed(1)} s`);
    }
  };
  for (const lane of lanes)
    running.push(runLane(lane, running.length === 0 ? 'shown' : 'shown at the end', Promise.all(running)));
  await Promise.all(running);
}

/** Keeps the latest time of every file, so that the suites add up to one profile. */
function recordTimes(): void {
  const before = existsSync(timesFile) ? (JSON.parse(readFileSync(timesFile, 'utf8')) as object) : {};
  const seconds = Object.entries(results)
    .map(([file, { ms }]): [string, number] => [file, Math.round(ms / 100) / 10])
    .sort(([, a], [, b]) => b - a);
  writeFileSync(timesFile, `${JSON.stringify({ ...before, ...Object.fromEntries(seconds) }, null, 1)}\n`);
  const slowest = seconds.slice(0, 16).map(([file, time]) => `${basename(file)} ${time.toFixed(0)} s`);
  console.log(`\nslowest: ${slowest.join(', ')} (all times are in ${timesFile})`);
}

function list(heading: string, lines: readonly string[]): void {
  if (lines.length > 0) console.log(`\n${heading}:\n${lines.map((line) => `  ${line}`).join('\n')}`);
}

/**
 * Prints the summary, and returns whether the run passed. Failures are listed again at the end, because logs are often
 * read from the end or truncated.
 */
function summarize(): boolean {
  const files = Object.entries(results);
  const skipped = files.flatMap(([file, result]) => result.skipped.map((title) => ({ file, title })));
  const unexpected = skipped.filter((skip) => !isExpectedSkip(skip));
  const passes = files.reduce((sum, [, result]) => sum + result.passes, 0);
  const failures = files.reduce((sum, [, result]) => sum + result.failures, unexpected.length);
  list('REPEATED after this failure', repeated);
  list(
    'SKIPPED, but not listed in e2e/suites.ts',
    unexpected.map(({ file, title }) => `${file}: ${title}`),
  );
  list(
    'FAILED',
    files.flatMap(([file, result]) => (result.failures > 0 ? [`${file}: ${result.firstFailure}`] : [])),
  );
  console.log(`${repeated.length} ${repeated.length === 1 ? 'file' : 'files'} repeated`);
  if (skipped.length > unexpected.length) console.log(`${skipped.length - unexpected.length} expected skips`);
  console.log(`${passes} passed, ${failures} failed`);
  return failures === 0 && passes > 0;
}

const names = process.argv.slice(2);
const isPartOrSuite = (name: string): boolean => name in parts || name in suites;
if (names.length === 0 || !names.every((name) => isPartOrSuite(name) || endToEndFiles.has(name))) {
  const choices = [...Object.keys(suites), ...Object.keys(parts), 'END-TO-END-FILE'];
  console.error(`usage: node dist/e2e/run.js ${choices.join(' | ')}`);
  process.exit(2);
}
for (const name of names.filter(isPartOrSuite)) {
  const { stages, environment } = suites[name] ?? { stages: [[[name]]] };
  Object.assign(inherited, environment);
  for (const stage of stages) await runStage(stage);
}
const files = names.filter((name) => !isPartOrSuite(name));
if (files.length > 0) Object.assign(results, await endToEnd(files, 'shown'));
recordTimes();
process.exit(summarize() ? 0 : 1);
