import { ResticError, type Repository, type StateSnapshot } from '#libs/restic';
import { expect } from 'chai';
import type { Writable } from 'node:stream';
import { readChosenState } from './target-backups.js';

describe('reading the state that a restore has chosen', () => {
  const states = ['own', 'other', 'own', 'own'].map(
    (writer, index) =>
      ({
        id: `${index}`,
        writer,
        clusterId: writer,
        ancestors: [],
        services: 1,
        atMs: (index + 1) * 1_000,
      }) as unknown as StateSnapshot,
  );

  function read(damaged: string[], kind: ResticError['kind'] = 'damaged'): Promise<string> {
    const dump = async (id: string, _path: string, destination: Writable): Promise<void> => {
      if (damaged.includes(id)) throw new ResticError(kind, '/backups');
      await new Promise((resolve) => destination.end(id, () => setImmediate(resolve)));
    };
    const repository = { location: '/backups', dump } as Repository;
    return readChosenState({ repository, states }, states.at(-1)!).then(String, String);
  }

  it('names the last moment at which its line has a whole state, if it is damaged', async () => {
    expect(await read([])).to.equal('3');
    expect(await read(['3'])).to.contain('--line own --at 1970-01-01T00:00:03.999Z');
    expect(await read(['3', '2'])).to.contain('--line own --at 1970-01-01T00:00:02.999Z');
    expect(await read(['3', '2', '0'])).to.contain('nor can any earlier one');
  });

  it('does not mistake an unreachable target for damage', async () => {
    expect(await read(['3'], 'unreachable')).to.contain('cannot reach');
  });
});
