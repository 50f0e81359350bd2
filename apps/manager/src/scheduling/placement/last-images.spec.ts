import type { HeldImage, NodeId } from '#libs/model';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { lastImagesOn } from './last-images.js';

type Held = Partial<HeldImage> | 'none' | 'silent';

describe('the images that would be lost with a node', () => {
  /** The service is created while n1 is the only node. */
  function lostWithN1(replicas: number, held: Record<string, Held>): Promise<string> {
    const world = new World({ prepareMs: () => 1, startMs: () => 1, stopMs: () => 1, lifeMs: () => 1 });
    const n1 = world.addNode('n1');
    world.createService({
      Name: 'app',
      Mode: { Replicated: { Replicas: replicas } },
      TaskTemplate: { ContainerSpec: { Image: 'app:1' } },
    });
    world.runFor(10_000);
    world.addNode('n2');
    const call = async (nodeId: NodeId) => {
      const own = held[nodeId]!;
      const image = { reference: 'app:1', digest: 'a', isInRegistry: false, namedAtMs: 1 };
      return {
        status: own === 'silent' ? 500 : 200,
        body: typeof own === 'string' ? [] : [{ ...image, ...own }],
      };
    };
    const { view } = world;
    return lastImagesOn(
      { view, engines: { call }, signal: new AbortController().signal },
      view.nodes.get(n1)!,
    ).then(
      (images) => images.map(({ service, image }) => `${service} ${image}`).join(),
      ({ message }: Error) => message,
    );
  }

  const cases: [what: string, replicas: number, n1: Held, n2: Held, lost: string][] = [
    ['only that node has it', 0, {}, 'none', 'app app:1'],
    ['the other node has an older one', 0, {}, { digest: 'b', namedAtMs: 0 }, 'app app:1'],
    ['the other node does not answer', 0, {}, 'silent', 'app app:1'],
    ['the other node has it too', 0, {}, { namedAtMs: 0 }, ''],
    ['the other node has a newer one', 0, {}, { digest: 'b', namedAtMs: 2 }, ''],
    ['a registry has it', 0, { isInRegistry: true }, 'none', ''],
    ['a moving task takes it along', 1, {}, 'none', ''],
    ['that node does not answer', 0, 'silent', 'none', 'node n1 did not say which images it has'],
  ];
  for (const [what, replicas, n1, n2, lost] of cases)
    it(`are "${lost}" if ${what}`, async () => expect(await lostWithN1(replicas, { n1, n2 })).to.equal(lost));
});
