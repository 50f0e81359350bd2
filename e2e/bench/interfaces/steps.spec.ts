import { expect } from 'chai';
import { wordsOf } from '../../../apps/cli/src/manual/command-tree.js';
import { createProgram } from '../../../apps/cli/src/program.js';
import { changingSteps, readingSteps, untimedCommands } from './steps.js';

describe('the benchmark of all interfaces', () => {
  it('times every command, or says why not', () => {
    const timed = [...readingSteps, ...changingSteps].filter((line) => !line.startsWith('#'));
    const missing = wordsOf(createProgram())
      .filter(({ commands }) => commands.length === 0)
      .map(({ path }) => path)
      .filter((path) => !timed.some((line) => `${line} `.includes(`${path} `)));
    expect(missing).to.have.members(Object.keys(untimedCommands));
  });
});
