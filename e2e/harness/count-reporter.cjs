/**
 * Mocha's spec reporter, which also writes each file's counts, first failure, skipped tests and duration to the file
 * named by ENXAME_TEST_TOTALS. It writes nothing if the run does not finish.
 */
const { writeFileSync } = require('node:fs');
const { relative } = require('node:path');
const { inspect } = require('node:util');
const Mocha = require('mocha');

/** Chai shortens values to "[ Array(1) ]", which explains nothing when only the end of a log is kept. */
function summaryOf(error) {
  const [message] = String(error?.message ?? error).split('\n');
  if (error?.actual === undefined) return message;
  const actual = typeof error.actual === 'string' ? error.actual : inspect(error.actual, { depth: 4 });
  return `${message} (actual: ${actual.replace(/\s+/g, ' ').slice(0, 400)})`;
}

module.exports = class CountReporter extends Mocha.reporters.Spec {
  constructor(runner, options) {
    super(runner, options);
    const files = {};
    const countsOf = (test) => {
      const file = relative(process.cwd(), test.file ?? test.parent?.file ?? '');
      return (files[file] ??= { passes: 0, failures: 0, skipped: [], ms: 0 });
    };
    let startedAt = 0;
    runner.on('suite', (suite) => {
      if (suite.parent?.root) startedAt = performance.now();
    });
    runner.on('suite end', (suite) => {
      if (suite.parent?.root) countsOf(suite).ms += performance.now() - startedAt;
    });
    runner.on('pass', (test) => (countsOf(test).passes += 1));
    runner.on('pending', (test) => countsOf(test).skipped.push(test.fullTitle()));
    runner.on('fail', (test, error) => {
      const counts = countsOf(test);
      counts.failures += 1;
      counts.firstFailure ??= `${test.fullTitle()}: ${summaryOf(error)}`;
    });
    runner.once('end', () => writeFileSync(process.env.ENXAME_TEST_TOTALS, JSON.stringify(files)));
  }
};
