import { expect } from 'chai';
import { clusterSnapshotsOf, stateTags, type StateSnapshot } from './cluster-snapshots.js';
import { expiredStates, stateCandidates, type StateChoice } from './state-lines.js';

const dayMs = 86_400_000;

/** `a-1` was restored from `a`. Each state is `WRITER` or `WRITER@DAY`, and its ID is its position. */
function statesOf(...written: string[]): StateSnapshot[] {
  const snapshots = written.map((text, index) => {
    const [writer = '', day = '0'] = text.split('@');
    const [clusterId = '', copy] = writer.split('-');
    const services = Number(writer !== 'empty' && copy !== 'emptied');
    const ancestors = copy === undefined ? [] : [clusterId];
    const tags = stateTags({ clusterId, writer, ancestors, sequence: index + 1, services, images: [] });
    return { id: `${index}`, atMs: Number(day) * dayMs + index, tags, files: 1, bytes: 1, addedBytes: 1 };
  });
  return clusterSnapshotsOf(snapshots.sort((a, b) => a.atMs - b.atMs)).states;
}

describe('the lines of states at a target', () => {
  const days = (writer: string, count: number): string[] =>
    Array.from({ length: count }, (_, day) => `${writer}@${day}`);
  const cases: [string, string[], StateChoice, string][] = [
    ['give the newest of the only cluster with services', ['a', 'a', 'empty'], {}, '1'],
    ['give the last written, whatever the clock said', ['a@3', 'a@0'], {}, '1'],
    ['leave the choice between two clusters', ['a', 'b'], {}, '0,1'],
    ['leave it between a cluster and its copy, even an emptied one', ['a', 'a-emptied'], {}, '0,1'],
    ['leave it after the clock of the copy has jumped', ['a', 'a-1@300'], {}, '0,1'],
    ['give the copy once it has outlived the original for eight days', ['a', ...days('a-1', 8)], {}, '8'],
    ['leave the choice if the original still writes', [...days('a-1', 8), 'a@8'], {}, '7,8'],
    ['follow --cluster', ['a', 'b'], { cluster: 'b' }, '1'],
    ['follow --line', ['a', 'a-1'], { line: 'a' }, '0'],
    ['follow --at', ['a', 'a', 'a-1@1'], { limitMs: 0 }, '0'],
    ['give nothing that does not match', ['a'], { cluster: 'c' }, ''],
  ];
  for (const [title, written, choice, expected] of cases)
    it(title, () => {
      const ids = stateCandidates(statesOf(...written), choice).map(({ id }) => id);
      expect(ids.join()).to.equal(expected);
    });

  it("count a state of format 5 as the original cluster's", () => {
    const tags = ['state', 'cluster=0123456789abcdef', 'services=1'];
    const { states } = clusterSnapshotsOf([{ id: 'old', atMs: 1, tags, files: 1, bytes: 1, addedBytes: 1 }]);
    expect(stateCandidates(states, { line: '0123456789ab' })).to.have.length(1);
  });

  it('expire separately, and never lose their newest state to a clock that was ahead', () => {
    const states = statesOf('a', 'a-1', 'a-1', 'a-1@9', 'a-1');
    expect(expiredStates({ states, images: [] }, 'a-1', { last: 1 })).to.have.members(['1', '2']);
  });
});
