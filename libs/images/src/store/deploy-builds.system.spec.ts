import type { ImageId } from '#libs/model';
import { expect } from 'chai';
import { Readable } from 'node:stream';
import { buildImage, dockerArchive } from '../testing/image-builder.js';
import { openStore, type OpenedStore } from '../testing/opened-store.js';

describe('the builds of "enxame deploy"', () => {
  let opened: OpenedStore;
  before(async () => void (opened = await openStore()));
  after(() => opened.end());

  it('count as such only while no user has named them', async () => {
    const { store } = opened;
    const small = buildImage({ layers: [[{ name: 'a', content: 'one' }]] });
    await store.load(Readable.from([dockerArchive(small, ['base:1'])]), () => undefined);
    const deploy = (id: string, tag: string) => store.tag(id, tag, { forDeploy: true });
    const stories: Record<string, (id: ImageId, tag: string) => Promise<unknown>> = {
      deployed: deploy,
      'deployed under two names': (id, tag) => deploy(id, tag).then(() => deploy(id, `other-${tag}`)),
      'built by hand': (id, tag) => store.tag(id, tag),
      'built by hand first': (id, tag) => store.tag(id, tag).then(() => deploy(id, tag)),
      'built by hand later': (id, tag) => deploy(id, tag).then(() => store.tag(id, tag)),
      'tagged elsewhere': (id, tag) => deploy(id, tag).then(() => store.tag(id, `keep-${tag}`)),
      'tagged, and deployed again': (id, tag) =>
        deploy(id, tag)
          .then(() => store.tag(id, `${tag}-keep`))
          .then(() => deploy(id, `${tag}-next`)),
      loaded: (id, tag) =>
        deploy(id, tag).then(async () => store.load(await store.save([tag]), () => undefined)),
    };
    const ids = new Map<string, ImageId>();
    const work = store.work();
    for (const [name, story] of Object.entries(stories)) {
      const step = { parent: small.configDigest as string as ImageId, config: {}, createdAtMs: 1 };
      ids.set(name, await work.addImage({ ...step, createdBy: name, buildKey: name }));
      await story(ids.get(name)!, `web:${ids.size}`);
    }
    await work.end();
    // A Dockerfile that has only FROM gives the base image itself.
    await deploy('base:1', 'same:1');
    await store.markDeployCopy(ids.get('built by hand')!);
    const builds = store.list().flatMap(({ id, isDeployBuild }) => (isDeployBuild ? id : []));
    expect(builds).to.have.members([ids.get('deployed'), ids.get('deployed under two names')]);
    expect(store.heldTags().get('web:1')?.source).to.equal('user');
  });
});
