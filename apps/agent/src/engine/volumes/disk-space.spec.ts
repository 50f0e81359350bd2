import { expect } from 'chai';
import { tmpdir } from 'node:os';
import { requireSpace, spareBytes } from './disk-space.js';

describe('a disk without room for a copy', () => {
  it('says how much to free', async () => {
    const bytes = (await spareBytes(tmpdir())) + 500e9;
    const message = await requireSpace(tmpdir(), bytes, 'copy').catch((error: Error) => error.message);
    expect(message).to.match(/left\. Free at least (4[6-9]\d|50\d)(\.\d)? ?Gi?B$/);
  });
});
