import { expect } from 'chai';
import type { NodeId, Revision } from '#libs/model';
import { viewOf } from '#libs/store';
import { ImageLocations } from './image-locations.js';
import { removableImages } from './removable-images.js';

describe('images that a node may remove', () => {
  const digest = (digit: string): string => `sha256:${digit.repeat(64)}`;
  const revision = (id: string, ContainerSpec: object): Revision =>
    ({ id, serviceId: 'web', taskTemplate: { ContainerSpec } }) as Revision;
  const view = viewOf({
    revisions: [
      revision('current', {
        Image: 'docker.io/library/shop:3',
        Mounts: [{ Type: 'image', Source: 'assets' }],
      }),
      revision('previous', { Image: `shop:2@${digest('2')}` }),
    ],
  });

  it('are those that no kept revision names', () => {
    const names = [['shop:1'], [`shop@${digest('2')}`], ['shop:3'], ['assets:latest']];
    const images = names.map((references, at) => ({
      id: digest(String(at + 5)),
      references,
      isInRegistry: true,
    }));
    expect(removableImages(view, new ImageLocations(), 'a' as NodeId, images)).to.deep.equal([digest('5')]);
  });

  it('never include the last copy, even when all its holders ask at once', () => {
    const image = { id: digest('1'), references: [], isInRegistry: false };
    const locations = new ImageLocations();
    const holders = ['b', 'a', 'c'] as NodeId[];
    for (const id of holders) locations.set(id, [image]);
    expect(holders.filter((id) => removableImages(view, locations, id, [image]).length === 0)).to.deep.equal([
      'a',
    ]);
  });
});
