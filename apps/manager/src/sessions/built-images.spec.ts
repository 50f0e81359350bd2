import type { Node, Service } from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { builtImagesOf } from './built-images.js';

describe('the built images of a service', () => {
  const node = (
    id: string,
    { state = 'ready', architecture = 'x86_64', features = ['built-images'], isManager = false } = {},
  ): Node =>
    ({
      id,
      spec: {},
      status: { state },
      description: { hostname: id, features, platform: { architecture } },
      ...(isManager && { manager: {} }),
    }) as Node;
  const version = (built: string, run = built): object => ({
    Labels: { 'enxame.build': `sources@${built}` },
    TaskTemplate: {
      ContainerSpec: { Image: `web@${run}` },
      Placement: { Platforms: [{ Architecture: 'amd64' }] },
    },
  });

  it('are kept on two nodes that are up and can run them, managers first', () => {
    const unfit = [
      node('a', { state: 'down' }),
      node('b', { architecture: 'aarch64' }),
      node('c', { features: [] }),
    ];
    const view = viewOf({ nodes: [...unfit, node('d'), node('e'), node('f', { isManager: true })] });
    expect(builtImagesOf(view, { spec: version('2'), previousSpec: version('1') } as Service)).to.deep.equal([
      { reference: 'web@2', keepers: ['f', 'd'] },
      { reference: 'web@1', keepers: ['f', 'd'] },
    ]);
    expect(builtImagesOf(view, { spec: version('2', 'other') } as Service)).to.deep.equal([]);
  });
});
