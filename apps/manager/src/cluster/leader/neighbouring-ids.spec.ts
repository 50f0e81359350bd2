import { idLength, type TaskId } from '#libs/model';
import { expect } from 'chai';
import { createHash } from 'node:crypto';
import { idSource } from '../random.js';
import { neighbouringIds } from './neighbouring-ids.js';

function idsOf(count: number, change: typeof neighbouringIds): TaskId[] {
  let draws = 0;
  const bytes = (outputLength: number) =>
    createHash('shake256', { outputLength }).update(String(draws++)).digest();
  const newId = change(idSource({ bytes }));
  return Array.from({ length: count }, () => newId<TaskId>());
}

describe('the ids of one pass', () => {
  const plain = idsOf(1_056, (newId) => newId);
  const ids = idsOf(1_056, neighbouringIds);

  it('are fully random while there are few', () => {
    expect(ids.slice(0, 32)).to.deep.equal(plain.slice(0, 32));
  });

  it('share a prefix in groups once there are many, and stay random after the prefix', () => {
    expect(new Set(ids.slice(32).map((id) => id.slice(0, 3))).size).to.equal(4);
    expect(ids.map((id) => id.slice(3))).to.deep.equal(plain.map((id) => id.slice(3)));
    expect(new Set(ids.map(({ length }) => length))).to.deep.equal(new Set([idLength]));
  });
});
