import { expect } from 'chai';
import { ClassicOutput } from './build-output.js';

describe('progress of the classic builder', () => {
  it("shows a command's stderr in red", () => {
    const lines: unknown[] = [];
    const output = new ClassicOutput((line) => lines.push(line), false);
    output.written('fine\n', 'stdout');
    output.written('bad\n', 'stderr');
    expect(lines).to.deep.equal([{ stream: 'fine\n' }, { stream: '\u001b[91mbad\n\u001b[0m' }]);
  });
});
