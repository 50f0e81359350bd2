import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buildImage, ociLayout } from '../testing/image-builder.js';
import {
  knownRegistries,
  startKnownRegistry,
  user,
  type KnownRegistry,
} from '../testing/known-registries.js';
import { openStore, type OpenedStore } from '../testing/opened-store.js';

const image = buildImage({
  layers: [[{ name: 'a', content: 'one' }], [{ name: 'noise', content: randomBytes(600_000) }]],
});

for (const [name, rules] of Object.entries(knownRegistries)) {
  describe(`registries as ${name}`, () => {
    let registry: KnownRegistry;
    let opened: OpenedStore;
    const lines: string[] = [];

    before(async () => {
      registry = await startKnownRegistry(rules);
      opened = await openStore();
      const annotations = { 'io.containerd.image.name': `${registry.host}/team/x:1` };
      await opened.store.load(Readable.from([ociLayout(image, annotations)]), () => undefined);
      for (const tag of ['2', '3', '4', '5'])
        await opened.store.tag(`${registry.host}/team/x:1`, `${registry.host}/team/x:${tag}`);
      await opened.store.tag(`${registry.host}/team/x:1`, `${registry.host}/other/y:1`);
    });
    after(async () => {
      await opened.end();
      await registry.close();
    });
    afterEach(() => expect(registry.offences).to.deep.equal([]));

    const push = async (repository: string): Promise<void> => {
      lines.length = 0;
      await opened.store.push(`${registry.host}/${repository}`, {
        auth: user,
        progress: ({ status }) => lines.push(status ?? ''),
      });
    };

    it('accept a pushed image', async () => {
      await push('team/x');
      expect(registry.manifests.get('team/x:5')?.bytes.equals(image.manifest)).to.equal(true);
      for (const [digest, bytes] of image.blobs) {
        if (digest === image.manifestDigest) continue;
        expect(registry.blobs.get(`team/x@${digest}`)?.equals(bytes)).to.equal(true);
      }
    });

    it('accept it under a second name, whether or not they mount layers', async () => {
      await push('other/y:1');
      expect(registry.manifests.has('other/y:1')).to.equal(true);
      expect(lines.includes('Mounted from team/x')).to.equal(rules.mounts === 'yes');
    });

    it('list all tags and serve the image', async () => {
      const tags = await opened.store.remoteTags(`${registry.host}/team/x`, { auth: user });
      expect(tags).to.deep.equal(['1', '2', '3', '4', '5']);
      const other = await openStore();
      try {
        const pulled = await other.store.pull(`${registry.host}/team/x:3`, { auth: user });
        expect(pulled.id).to.equal(image.configDigest);
      } finally {
        await other.end();
      }
    });

    it('accept a login, and an identity token if they issue one', async () => {
      const identitytoken = await opened.store.checkLogin({ server: registry.host, auth: user });
      expect(identitytoken !== '').to.equal(rules.identityTokens === true);
      if (identitytoken === '') return;
      const described = await opened.store.describeRemote(`${registry.host}/team/x@${image.manifestDigest}`, {
        identitytoken,
      });
      expect(described.digest).to.equal(image.manifestDigest);
    });
  });
}
