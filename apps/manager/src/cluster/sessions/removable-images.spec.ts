import { expect } from 'chai';
import type { NodeId, Revision, Service } from '#libs/model';
import { viewOf, withChanges } from '#libs/store';
import { deployments, type NewDeployment } from '../../releases/deployments/deployment-table.js';
import { ImageLocations } from './image-locations.js';
import { oldBuilds, removableImages } from './removable-images.js';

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
      revision('by-id', { Image: '999999999999' }),
      revision('previous', { Image: `shop:2@${digest('2')}` }),
    ],
  });

  it('are those that no kept revision names', () => {
    const names = [['shop:1'], [`shop@${digest('2')}`], ['shop:3'], ['assets:latest'], []];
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

  it("are old builds if their stack's history cannot bring them back", () => {
    const spec = (digit: string): object => ({
      Name: 'shop_web',
      Labels: { 'enxame.build': `sources@${digest(digit)}`, 'com.docker.stack.namespace': 'shop' },
      TaskTemplate: { ContainerSpec: { Image: `docker.io/library/shop_web:latest@${digest(digit)}` } },
    });
    const history = ['2', '3', '4', '5'].map((digit) =>
      deployments.put({
        id: `shop.${digit}`,
        stack: 'shop',
        number: Number(digit),
        kind: 'deploy',
        author: 'ci',
        state: 'succeeded',
        content: { services: [{ spec: spec(digit) }] },
      } as unknown as NewDeployment),
    );
    const services = [{ id: 'web', spec: spec('5') } as Service];
    const deployed = withChanges(viewOf({ services }), history, { index: 1, atMs: 0 });
    const names = {
      forgotten: [`shop_web@${digest('1')}`, digest('1')],
      'far back in the history': [`shop_web@${digest('2')}`],
      current: [`shop_web@${digest('5')}`],
      'tagged, and in the history': ['shop_web:3', `shop_web@${digest('3')}`],
      'tagged and forgotten': ['shop_web:8', `shop_web@${digest('8')}`],
      'of a removed service': ['blog_web:latest', `blog_web@${digest('9')}`],
    };
    const images = Object.entries(names).map(([id, references]) => ({ id, references, isInRegistry: false }));
    expect(oldBuilds(deployed, images)).to.deep.equal([
      'forgotten',
      'tagged and forgotten',
      'of a removed service',
    ]);
  });
});
