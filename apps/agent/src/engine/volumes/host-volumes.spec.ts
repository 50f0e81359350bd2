import { volumeSource, type LocalVolume } from '#libs/runtime';
import { expect } from 'chai';
import { isOnHost } from './host-volumes.js';

describe('a volume with options', () => {
  const mounts = 'nas:/x /mnt/my\\040nas nfs4 rw 0 0\n/dev/sda1 / ext4 rw 0 0\n';
  const table: [type: string, device: string, isOwn: boolean][] = [
    ['none', '/srv/data', true],
    ['none', '/mnt/my nas/data', false],
    ['none', '/mnt/my nas2', true],
    ['ext4', '/dev/sdb1', true],
    ['nfs', ':/export', false],
    ['tmpfs', 'tmpfs', false],
  ];
  for (const [type, device, isOwn] of table)
    it(`${isOwn ? 'is' : 'is not'} on the node's own disks with ${device}`, () => {
      const options: Record<string, string> = { type, device, o: type === 'none' ? 'bind' : '' };
      expect(isOnHost(volumeSource({ options } as LocalVolume), () => mounts)).to.equal(isOwn);
    });
});
