import type { Node, Service } from '#libs/model';
import { viewOf, withChanges } from '#libs/store';
import { expect } from 'chai';
import { deployments, type NewDeployment } from '../../releases/deployments/deployment-table.js';
import { builtImagesOf, builtImagesOfDeployment } from './built-images.js';

describe('the built images of a service', () => {
  const node = (id: string, { state = 'ready', architecture = 'x86_64', isManager = false } = {}): Node =>
    ({
      id,
      spec: {},
      status: { state },
      description: { hostname: id, platform: { architecture } },
      ...(isManager && { manager: {} }),
    }) as Node;
  const version = (built: string, run = built): object => ({
    Labels: { 'enxame.build': `sources@${built}` },
    TaskTemplate: {
      ContainerSpec: { Image: `web@${run}` },
      Placement: { Platforms: [{ Architecture: 'amd64' }] },
    },
  });

  it("stay for a stack's last two versions that succeeded, whatever was deployed since", () => {
    const rows = ['1', '2', '3', '3', 'bad', 'worse'].map((built, index) => ({
      id: `shop.${index + 1}`,
      stack: 'shop',
      number: index + 1,
      kind: 'deploy',
      author: 'root',
      state: /\d/.test(built) ? 'succeeded' : 'failed',
      content: { services: [{ spec: version(built) }] },
    }));
    const changes = rows.map((row) => deployments.put(row as unknown as NewDeployment));
    const view = withChanges(viewOf({}), changes, { index: 1, atMs: 0 });
    const kept = rows
      .flatMap(({ id }) => builtImagesOfDeployment(view, id))
      .map(({ reference }) => reference);
    expect(kept).to.deep.equal(['web@2', 'web@3', 'web@3']);
  });

  it('are kept on two nodes that are up and can run them, managers first', () => {
    const unfit = [node('a', { state: 'down' }), node('b', { architecture: 'aarch64' })];
    const view = viewOf({ nodes: [...unfit, node('d'), node('e'), node('f', { isManager: true })] });
    expect(builtImagesOf(view, { spec: version('2'), previousSpec: version('1') } as Service)).to.deep.equal([
      { reference: 'web@2', keepers: ['f', 'd'] },
      { reference: 'web@1', keepers: ['f', 'd'] },
    ]);
    expect(builtImagesOf(view, { spec: version('2', 'other') } as Service)).to.deep.equal([]);
  });
});
