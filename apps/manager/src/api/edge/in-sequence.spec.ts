import { EnxameError, type Change, type ClusterStore } from '#libs/model';
import { expect } from 'chai';
import { proposeInSequence } from './in-sequence.js';

describe('proposeInSequence', () => {
  const removalOf = (id: string) => ({ op: 'delete', table: 'tasks', id }) as Change;
  const missing = new EnxameError('not-found', 'task old not found');
  function storeWithoutOldTask() {
    const stored: Change[] = [];
    const propose = (changes: Change[]): Promise<number> =>
      changes.some((change) => 'id' in change && change.id === 'old')
        ? Promise.reject(missing)
        : Promise.resolve(stored.push(...changes));
    return { store: { propose } as unknown as ClusterStore, stored };
  }

  it('plans again if a task was deleted between the plan and its proposal', async () => {
    const { store, stored } = storeWithoutOldTask();
    const plans = [[removalOf('old'), removalOf('new')], [removalOf('new')]];
    await proposeInSequence(store, () => plans.shift()!);
    expect(stored).to.deep.equal([removalOf('new')]);
  });

  it('reports an object that every plan names but that does not exist', async () => {
    const { store } = storeWithoutOldTask();
    const error = await proposeInSequence(store, () => [removalOf('old')]).catch((cause: unknown) => cause);
    expect(error).to.equal(missing);
  });
});
