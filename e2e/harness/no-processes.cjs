/**
 * Loaded into the unit tests, which must stay quick and need nothing from the machine. It fails a test that starts a process,
 * also when the code under test catches the error. Git is allowed, because the rules of the code list the files with it.
 */
const processes = require('node:child_process');
const { syncBuiltinESMExports } = require('node:module');

let refusal;

for (const name of ['exec', 'execFile', 'execFileSync', 'execSync', 'fork', 'spawn', 'spawnSync']) {
  const start = processes[name];
  processes[name] = (command, ...rest) => {
    if (command === 'git') return start(command, ...rest);
    refusal = new Error(`a unit test started ${command}: name its file *.system.spec.ts`);
    throw refusal;
  };
}
syncBuiltinESMExports();

exports.mochaHooks = {
  beforeAll() {
    // Mocha removes the limit, and the tests of parsers create many thousands of errors.
    Error.stackTraceLimit = 10;
  },
  afterAll() {
    if (refusal) throw refusal;
  },
};
