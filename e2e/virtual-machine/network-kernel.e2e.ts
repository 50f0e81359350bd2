/** The network specs that need WireGuard or flow tables, which no other kernel of these tests has. */
import { testInMachine } from './steps.js';

const kernelSpecs = ['encrypted-networks', 'node-links', 'flow-table', 'unreachable-by-links']
  .map((name) => `dist/libs/network/src/kernel/${name}.system.spec.js`)
  .join(' ');

describe("networks on Debian's kernel", function () {
  testInMachine(this, [
    [
      'encrypts what goes between nodes, and has a flow table',
      `$NODE node_modules/mocha/bin/mocha.js --no-config --exit ${kernelSpecs} | grep -E 'passing|pending|Error'`,
      /^ *21 passing \(\w+\)$/,
    ],
    [
      'holds connections to a sleeping service, with modules that load on demand',
      `$NODE node_modules/mocha/bin/mocha.js --no-config --exit dist/libs/network/src/kernel/waking.system.spec.js -g gets.a.held.connection | grep -E 'passing|pending|Error'`,
      /^ *3 passing \(\w+\)$/,
    ],
  ]);
});
