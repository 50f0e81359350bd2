import { expect } from 'chai';
import { hasNetworkMount } from './network-paths.js';

describe('a path on a network file system', () => {
  const mounts = '/dev/sda1 / ext4 rw 0 0\nnas:/a /mnt/my\\040nas nfs4 rw 0 0\n';

  it('is at, below or above its mount point', () => {
    const paths = ['/mnt/my nas', '/mnt/my nas/uploads', '/mnt', '/', '/mnt/my nas2', '/var/data'];
    expect(paths.map((path) => hasNetworkMount(mounts, path))).to.deep.equal([
      true,
      true,
      true,
      true,
      false,
      false,
    ]);
  });
});
