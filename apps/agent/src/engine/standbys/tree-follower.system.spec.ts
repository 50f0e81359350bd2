import { expect } from 'chai';
import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { TreeFollower } from './tree-follower.js';

describe('the sender of a standby', () => {
  it('reports its own error if it exits before it has read the description', async () => {
    const volumes = [{ name: 'data', source: tmpdir() }];
    const follower = new TreeFollower({ volumes, scratch: '/no/such/directory', reserveBytes: 0 });
    const description = Readable.from(Array.from({ length: 100 }, () => Buffer.alloc(65_536)));
    expect(await follower.readDescription(description).catch(String)).to.contain('/no/such/directory');
  });
});
