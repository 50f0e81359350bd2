import { expect } from 'chai';
import { neededStages } from './needs.js';
import { parseDockerfile } from './stages.js';

function needed(text: string): number[] {
  const { stages } = parseDockerfile(text);
  const found = neededStages(stages);
  return stages.flatMap((stage, i) => (found.has(stage) ? [i] : []));
}

describe('the stages that a build needs', () => {
  const cases: readonly [string, string, number[]][] = [
    ['one', 'FROM a', [0]],
    ['not one that nothing names', 'FROM a AS x\nFROM b AS y\nFROM c', [2]],
    ['by FROM', 'FROM a AS x\nFROM b AS y\nFROM x', [0, 2]],
    ['by COPY --from, in whatever case', 'FROM a AS x\nFROM b\nCOPY --from=X /a /b', [0, 1]],
    ['by number', 'FROM a\nFROM b\nFROM c\nCOPY --from=1 /a /b', [1, 2]],
    ['by a mount', 'FROM a AS x\nFROM b\nRUN --mount=type=bind,from=x,target=/x true', [0, 1]],
    ['through each other', 'FROM a AS x\nFROM x AS y\nFROM b AS z\nFROM c\nCOPY --from=y / /', [0, 1, 3]],
    ['all before a name that is a variable', 'ARG base=x\nFROM a AS x\nFROM b\nFROM $base', [0, 1, 2]],
    ['the last one of a name', 'FROM a AS x\nFROM b AS x\nFROM x', [1, 2]],
  ];
  for (const [title, text, expected] of cases) {
    it(title, () => expect(needed(text)).to.deep.equal(expected));
  }
  it('exclude a stage that the client replaces', () => {
    const { stages } = parseDockerfile(
      'FROM a AS x\nFROM b AS y\nFROM y\nCOPY --from=x / /\nCOPY --from=0 / /',
    );
    expect([...neededStages(stages, (name) => name === 'x')]).to.have.members(stages.slice(1));
  });
});
