import { writerGoneAfterMs } from '#libs/model';
import { imageTags } from '#libs/restic';
import { expect } from 'chai';
import { orphanedImages, removalWarnings, valueWarnings } from './line-rules.js';

describe('the removal of backups', () => {
  it('warns only about a backup line that another cluster has written to recently', () => {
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

  it('warns about the last good, a kept and the latest backup', () => {
    const entries = [0, 1, 2, 3].map((atMs) => ({
      id: `${atMs}`,
      line: 'a',
      atMs,
      sizeBytes: 1,
      isKept: atMs === 2,
    }));
    expect(valueWarnings({ entries, images: [], current: 'a' }, entries, 1)).to.deep.equal([
      'backup 1 is the last one from before the volume may have lost data',
      'backup 2 was marked to be kept for good',
      "backup 3 is this cluster's latest",
    ]);
  });

  it('spares the images of a cluster that has not stored its first state yet', () => {
    const snapshots = ['own', 'old', 'new'].map((writer) => {
      const tags = imageTags({ clusterId: 'c', writer, reference: 'web', digest: 'd' });
      return { id: writer, atMs: 0, tags, files: 1, bytes: 1, addedBytes: 1 };
    });
    const removed = ['own', 'old'].map((line) => ({ id: 'state', line, atMs: 0, sizeBytes: 1 }));
    expect(orphanedImages(snapshots, removed, 'own')).to.deep.equal(['old']);
  });
});
