import { volumeSource, type ContainerConfig, type LocalVolume } from '#libs/runtime';
import { expect } from 'chai';
import { sharedVolumesOf } from './writable-data.js';

describe('the shared volumes of a container', () => {
  it('are those that were created with a plugin or a device', () => {
    const volumes: Record<string, Partial<LocalVolume>> = {
      plain: {},
      plugin: { driver: 'store' },
      nfs: { options: { type: 'nfs', device: ':/export', o: 'addr=10.0.0.9' } },
      bound: { options: { type: 'none', device: '/mnt/shared', o: 'bind' } },
    };
    const mounts = Object.entries(volumes).map(([name, fields]) => {
      const source = `/var/lib/enxame/volumes/${name}/_data`;
      const volume = { name, source, labels: {}, createdAtMs: 0, anonymous: false, ...fields };
      return { type: 'volume', name, ...volumeSource(volume) };
    });
    expect(sharedVolumesOf({ config: { mounts } as ContainerConfig })).to.deep.equal([
      'plugin',
      'nfs',
      'bound',
    ]);
  });
});
