import { writerGoneAfterMs } from '#libs/model';
import { expect } from 'chai';
import { removalWarnings } from './line-rules.js';

describe('the removal of backups', () => {
  it('warns only about a line that another cluster has written recently', () => {
    const entries = ['own', 'other'].map((writerId) => ({
      id: writerId,
      writerId,
      line: `${writerId}.2`,
      host: 'a',
      atMs: 0,
      sizeBytes: 1,
    }));
    const warningsAt = (nowMs: number) =>
      removalWarnings({ entries, images: [], current: undefined }, entries, { id: 'own' }, nowMs);
    expect(warningsAt(1)).to.deep.equal([
      'another cluster, on a, has written line other.2 recently, and may still depend on it',
    ]);
    expect(warningsAt(writerGoneAfterMs)).to.deep.equal([]);
  });
});
