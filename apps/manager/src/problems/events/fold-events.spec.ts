import { expect } from 'chai';
import { EventFolder } from './fold-events.js';

describe('folding events', () => {
  it("merges a volume's backups, but not its moves there and back", () => {
    const folder = new EventFolder(10);
    for (const message of ['backed up', 'backed up', 'on a', 'on b', 'on a'])
      folder.add({ id: '', atMs: 0, kind: 'volume', name: 'data', level: 'info', message });
    expect(folder.events.map(({ count }) => count)).to.deep.equal([2, 1, 1, 1]);
  });

  it('keeps different problems of one check apart, each with its own time', () => {
    const folder = new EventFolder(10);
    const problem = {
      id: '',
      kind: 'problem',
      name: 'data',
      level: 'problem',
      problemKey: 'standby/volume/data',
    } as const;
    folder.add({ ...problem, atMs: 3, message: 'It is late.' });
    folder.add({ ...problem, atMs: 2, message: 'It is late.' });
    folder.add({ ...problem, atMs: 1, message: 'It can take over.' });
    expect(
      folder.events.map(({ latest, count, firstAtMs }) => [latest.message, count, firstAtMs]),
    ).to.deep.equal([
      ['It is late.', 2, 2],
      ['It can take over.', 1, 1],
    ]);
  });
});
