/** Tests images for tasks against a loopback registry that moves its tags, fails and stops responding. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { mediaTypes } from '../content/manifest.js';
import type { ClusterImages, ImageStore, TagClaim } from '../contract.js';
import { createImageStore } from '../image-store.js';
import { buildImage, dockerArchive, type BuiltImage } from '../testing/image-builder.js';
import { startMemoryRegistry, type MemoryRegistry } from '../testing/memory-registry.js';
import { openStore, type OpenedStore } from '../testing/opened-store.js';

const layer = (content: string) => [{ name: 'version', content }];
const [one, two] = ['one', 'two'].map((text) => buildImage({ layers: [layer(text)] })) as [
  BuiltImage,
  BuiltImage,
];
const auth = { username: 'user', password: 'secret' };

describe('images for tasks', function () {
  this.timeout(30_000);
  let registry: MemoryRegistry;
  let opened: OpenedStore;
  let store: ImageStore;
  let name: string;
  let mood: 'well' | 'silent' | 'broken' | 'no blobs';
  let waiting: ServerResponse[];
  let claims: TagClaim[];
  const cluster: ClusterImages = { locateImage: async () => ({ peers: [], claims, isManager: false }) };

  function publish(image: BuiltImage): void {
    for (const [digest, bytes] of image.blobs) registry.blobs.set(`app@${digest}`, bytes);
    for (const reference of ['latest', image.manifestDigest])
      registry.manifests.set(`app:${reference}`, {
        bytes: image.manifest,
        mediaType: mediaTypes.ociManifest,
      });
  }

  async function open(probeWaitMs: number): Promise<void> {
    opened = await openStore({ registry: { retryDelayMs: 1, probeWaitMs } });
    store = opened.store;
  }

  const forTask = async (reference = name): Promise<string> =>
    (await store.pull(reference, { cluster, forTask: true })).id;
  const load = (image: BuiltImage, tag: string) =>
    store.load(Readable.from([dockerArchive(image, [tag])]), () => undefined);
  const claimOf = (image: BuiltImage, more: Partial<TagClaim>): TagClaim => ({
    digest: image.manifestDigest,
    imageId: image.configDigest as never,
    source: 'user',
    namedAtMs: Date.now(),
    architecture: '',
    isManager: false,
    ...more,
  });

  beforeEach(async () => {
    [mood, waiting, claims] = ['well', [], []];
    registry = await startMemoryRegistry((request, response) => {
      if (mood === 'well' || (mood === 'no blobs' && !request.url?.includes('/blobs/'))) return false;
      if (mood === 'silent') waiting.push(response);
      else response.writeHead(503).end();
      return true;
    });
    name = `${registry.host}/app:latest`;
    // A long timeout, so that a busy machine is not mistaken for an unresponsive registry.
    await open(20_000);
    publish(one);
  });
  afterEach(async () => {
    await opened.end();
    await registry.close();
  });

  it('follow a tag that has moved, and fetch nothing while it has not', async () => {
    expect(await forTask()).to.equal(one.configDigest);
    registry.requests.length = 0;
    expect(await forTask()).to.equal(one.configDigest);
    expect(registry.requests.filter((line) => line.includes('/blobs/'))).to.deep.equal([]);
    publish(two);
    expect(await forTask()).to.equal(two.configDigest);
    expect(store.find(name)?.id).to.equal(two.configDigest);
  });

  for (const failure of ['broken', 'no blobs'] as const) {
    it(`stay as they are when the registry fails (${failure}), which a user's pull reports`, async () => {
      await forTask();
      publish(two);
      mood = failure;
      expect(await forTask()).to.equal(one.configDigest);
      expect(await store.pull(name, { cluster }).catch(String)).to.contain('503');
    });
  }

  it('wait only once for an unresponsive registry, and use it again when it recovers', async () => {
    await opened.end();
    await open(2_000);
    await forTask();
    publish(two);
    mood = 'silent';
    for (let start = 0; start < 5; start++) expect(await forTask()).to.equal(one.configDigest);
    // The wait may run out before the request has arrived.
    await eventually(() => waiting.length > 0);
    expect(waiting).to.have.length(1);
    mood = 'well';
    waiting[0]?.destroy();
    await eventually(async () => (await forTask()) === two.configDigest);
  });

  it("prefer the registry's tag to a worker's, also for a pull and for pinning a digest", async () => {
    claims = [claimOf(two, { isManager: false })];
    expect((await store.describeRemote(name, undefined, cluster)).digest).to.equal(one.manifestDigest);
    expect((await store.pull(name, { cluster })).id).to.equal(one.configDigest);
    expect(await forTask()).to.equal(one.configDigest);
  });

  it("fail rather than run an old image in place of a manager's build", async () => {
    await forTask();
    claims = [claimOf(two, { isManager: true })];
    expect(await forTask().catch(String)).to.contain(
      'the nodes that had the image are unreachable or have removed it',
    );
  });

  it('need no request for an ID or a digest that the node has', async () => {
    await forTask();
    registry.requests.length = 0;
    for (const reference of [
      one.configDigest,
      one.configDigest.slice(7, 19),
      `${name}@${one.manifestDigest}`,
    ])
      expect(await forTask(reference)).to.equal(one.configDigest);
    expect(registry.requests).to.deep.equal([]);
  });

  const wishes: Record<string, () => Promise<unknown>> = {
    pulls: () => store.pull(name, {}),
    'pulls by digest': () => store.pull(`${name}@${one.manifestDigest}`, {}),
    tags: () => store.tag(name, 'mine'),
    loads: () => load(one, 'mine:latest'),
  };
  for (const [verb, wish] of Object.entries(wishes)) {
    it(`are marked as fetched for a task until a user ${verb} them`, async () => {
      await forTask();
      expect(store.find(name)?.isFetchedForTask).to.equal(true);
      await wish();
      await store.remove(name, { force: true, inUse: () => ({ container: 'c', running: false }) });
      await forTask();
      expect(store.find(name)).to.not.have.property('isFetchedForTask');
    });
  }

  it("include the base of a deployment's build, which is busy during the build, until a user pulls it", async () => {
    const { id, isFetchedForTask } = await store.pull(name, { forDeploy: true });
    const work = store.work();
    work.hold(id);
    expect([isFetchedForTask, store.isBusy(id)]).to.deep.equal([true, true]);
    await work.end();
    expect(store.isBusy(id)).to.equal(false);
    await store.pull(name, {});
    expect(await store.pull(name, { forDeploy: true })).to.not.have.property('isFetchedForTask');
  });

  it('are private when pulled with credentials, as are images built on them', async () => {
    await store.pull(name, { auth });
    const built = buildImage({ layers: [layer('one'), layer('more')] });
    await load(built, 'built:latest');
    await load(two, 'open:latest');
    expect(store.privateNamesOf(one.manifestDigest)).to.include(name);
    expect(store.privateNamesOf(built.configDigest)).to.include('built:latest');
    expect(store.privateNamesOf(two.configDigest)).to.equal(undefined);
  });

  it('are read from records in format 1: pulled ones may be private, and none is marked', async () => {
    await forTask();
    await load(two, 'open:latest');
    const records = readdirSync(join(opened.dir, 'images')).map((file) => join('images', file));
    for (const file of ['names.json', ...records].map((path) => join(opened.dir, path))) {
      const added = ['source', 'namedAtMs', 'isPrivate', 'fetchedForTask'];
      const record: unknown = JSON.parse(readFileSync(file, 'utf8'));
      writeFileSync(
        file,
        JSON.stringify(record, (key, value: unknown) => (added.includes(key) ? undefined : value)),
      );
    }
    const upgraded = createImageStore({ dir: opened.dir, clock: { nowMs: Date.now } });
    await upgraded.start();
    expect([...upgraded.heldTags().values()].map(({ source }) => source)).to.deep.equal(['registry', 'user']);
    expect(
      [one, two].map(({ configDigest }) => upgraded.privateNamesOf(configDigest) !== undefined),
    ).to.deep.equal([true, false]);
    expect(upgraded.list().filter(({ isFetchedForTask }) => isFetchedForTask)).to.deep.equal([]);
    await upgraded.close();
  });
});
