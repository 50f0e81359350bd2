import { expect } from 'chai';
import { FeatureTable, type Change, type ObjectMeta } from '#libs/model';
import { decodeSnapshot, encodeSnapshot } from './snapshot.js';
import type { StoreState } from './state.js';
import { applyChanges, viewOf, withChanges } from './view.js';

interface Pet extends ObjectMeta {
  id: string;
  name: string;
  owner?: string;
  toys?: { name: string }[];
}

const pets = new FeatureTable<Pet, 'name', 'owner'>({
  name: 'zoo/pet' as never,
  unique: { name: (pet) => pet.name },
  indexes: { owner: (pet) => pet.owner },
});

const apply = (state: StoreState, ...changes: Change[]): StoreState =>
  withChanges(state, changes, { index: state.index + 1, atMs: 5 });
const bytesOf = (state: StoreState): string => Buffer.concat([...encodeSnapshot(state)]).toString();
const ids = (rows: Iterable<{ id: string }>): string[] => Array.from(rows, ({ id }) => id);

describe("store: a feature's table", () => {
  const two = apply(
    viewOf({}),
    pets.put({ id: 'b', name: 'rex', owner: 'ana' }),
    pets.put({ id: 'a', name: 'tom', owner: 'ana' }),
  );

  it('is empty before its first row', () => {
    expect(ids(pets.rows(viewOf({})).all())).to.deep.equal([]);
  });

  it('finds rows by id, unique key and index, also after a snapshot', () => {
    for (const state of [two, decodeSnapshot(encodeSnapshot(two))]) {
      expect(ids(pets.rows(state).all())).to.deep.equal(['a', 'b']);
      expect(pets.find(state, 'name', 'rex')?.id).to.equal('b');
      expect(ids(pets.where(state, 'owner', 'ana'))).to.deep.equal(['a', 'b']);
    }
  });

  it('replaces single items of a list, and keeps the others', () => {
    const toys = [{ name: 'ball' }, { name: 'bone' }, { name: 'rope' }];
    const before = apply(viewOf({}), pets.put({ id: 'a', name: 'rex', toys }));
    const patch = pets.patch(pets.rows(before).get('a')!, { name: 'max' });
    const after = apply(before, Object.assign(patch, { items: { toys: { 1: { name: 'stick' } } } }));
    expect(pets.find(after, 'name', 'max')!.toys).to.deep.equal(toys.with(1, { name: 'stick' }));
    expect(pets.rows(before).get('a')!.toys).to.deep.equal(toys);
  });

  it('keeps its indexes current, and earlier views as they were', () => {
    const rex = pets.find(two, 'name', 'rex')!;
    const later = apply(two, pets.patch(rex, { name: 'max', owner: undefined }), pets.delete('a'));
    expect(pets.find(later, 'name', 'rex')).to.equal(undefined);
    expect(pets.find(later, 'name', 'max')).to.not.have.property('owner');
    expect(pets.where(later, 'owner', 'ana')).to.deep.equal([]);
    expect(ids(pets.where(two, 'owner', 'ana'))).to.deep.equal(['a', 'b']);
    expect(() => apply(later, pets.patch(rex, { name: 'late' }))).to.throw('update out of sequence');
  });

  it('refuses a repeated unique key', () => {
    const message = 'a pet with name rex already exists';
    expect(() => apply(two, pets.put({ id: 'c', name: 'rex' }))).to.throw(message);
    expect(() => apply(two, pets.patch(pets.find(two, 'name', 'tom')!, { name: 'rex' }))).to.throw(message);
  });

  it('selects its own changes from a log entry', () => {
    const other = { op: 'put', table: 'zoo/cage', object: { id: 'a' } } as const;
    const { applied } = applyChanges(two, [other, pets.delete('a')], { index: 9, atMs: 0 });
    expect(pets.changesIn({ changes: applied }).map(({ before }) => before?.name)).to.deep.equal(['tom']);
  });
});

describe('store: data of a later version', () => {
  for (const table of ['certificates', 'managers', '__proto__', 'later/thing']) {
    it(`keeps the unknown table ${table} through apply and snapshots`, () => {
      const changes = [
        { op: 'put', table, object: { id: 'x', deep: { list: [1, 2] } } },
        { op: 'put', table, object: { id: 'gone' } },
        { op: 'patch', table, id: 'x', fields: { more: true } },
        { op: 'delete', table, id: 'gone' },
      ] as Change[];
      const state = apply(viewOf({}), ...changes);
      const restored = decodeSnapshot(encodeSnapshot(state));
      expect([...restored.table(table as 'a/b').all()]).to.deep.equal([
        { id: 'x', deep: { list: [1, 2] }, more: true, version: 2, createdAtMs: 5, updatedAtMs: 5 },
      ]);
      expect(restored.managers()).to.deep.equal([]);
      expect(bytesOf(restored)).to.equal(bytesOf(state));
    });
  }

  it('writes the same snapshot whichever table came first', () => {
    const [one, other] = ['a/x', 'b/x'].map((table) => ({ op: 'put', table, object: { id: '1' } }) as Change);
    expect(bytesOf(apply(viewOf({}), one!, other!))).to.equal(bytesOf(apply(viewOf({}), other!, one!)));
  });

  it("keeps unknown fields of Swarm's objects when others are patched", () => {
    const object = { id: 's', spec: { Name: 'one' }, later: { a: 1 } };
    const patch = { op: 'patch', table: 'secrets', id: 's', fields: { spec: { Name: 'two' } } };
    const state = apply(viewOf({}), ...([{ op: 'put', table: 'secrets', object }, patch] as Change[]));
    expect(decodeSnapshot(encodeSnapshot(state)).secretByName('two')).to.deep.include({ later: { a: 1 } });
  });
});
