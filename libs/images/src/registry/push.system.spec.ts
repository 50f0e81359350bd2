import { expect } from 'chai';
import { Readable } from 'node:stream';
import { gunzipSync } from 'node:zlib';
import { digestOf } from '../content/digest.js';
import { buildImage, dockerArchive, ociLayout, type BuiltImage } from '../testing/image-builder.js';
import { startMemoryRegistry, type MemoryRegistry, type RegistryScript } from '../testing/memory-registry.js';
import { openStore, type OpenedStore } from '../testing/opened-store.js';
import type { Progress, RegistryAuth } from '../contract.js';

const packed = buildImage({ layers: [[{ name: 'a', content: 'one' }], [{ name: 'b', content: 'two!' }]] });
const plain = buildImage({ gzip: false, layers: [[{ name: 'c', content: 'three' }]] });
const shortId = (image: BuiltImage, layer: number): string =>
  JSON.parse(image.config.toString()).rootfs.diff_ids[layer].slice(7, 19);

describe('docker push', () => {
  let opened: OpenedStore;
  let registry: MemoryRegistry;
  let lines: Progress[];

  beforeEach(async () => {
    opened = await openStore();
    lines = [];
  });
  afterEach(async () => {
    await opened.end();
    await registry.close();
  });

  async function start(script?: RegistryScript): Promise<void> {
    registry = await startMemoryRegistry(script);
  }
  async function loadPacked(name = 'x'): Promise<void> {
    const annotations = { 'io.containerd.image.name': `${registry.host}/${name}:1` };
    await opened.store.load(Readable.from([ociLayout(packed, annotations)]), () => undefined);
  }
  const push = (name: string, auth?: RegistryAuth): Promise<void> =>
    opened.store.push(`${registry.host}/${name}`, { auth, progress: (line) => lines.push(line) });
  const linesOf = (id: string): (string | undefined)[] =>
    lines.filter((line) => line.id === id && line.status !== 'Pushing').map(({ status }) => status);

  it('sends every blob once, then the unchanged manifest, and reports its digest', async () => {
    await start();
    await loadPacked();
    await push('x:1');
    for (const [digest, bytes] of packed.blobs) {
      if (digest === packed.manifestDigest) continue;
      expect(registry.blobs.get(`x@${digest}`)?.equals(bytes)).to.equal(true);
    }
    expect(registry.manifests.get('x:1')).to.deep.equal({
      bytes: packed.manifest,
      mediaType: 'application/vnd.oci.image.manifest.v1+json',
    });
    expect(linesOf(shortId(packed, 0))).to.deep.equal(['Preparing', 'Pushed']);
    const size = packed.manifest.length;
    expect(lines[0]).to.deep.equal({ status: `The push refers to repository [${registry.host}/x]` });
    expect(lines.slice(-2)).to.deep.equal([
      { status: `1: digest: ${packed.manifestDigest} size: ${size}` },
      { progressDetail: {}, aux: { Tag: '1', Digest: packed.manifestDigest, Size: size } },
    ]);
    registry.requests.length = 0;
    await push('x:1');
    expect(registry.requests.filter((line) => !line.startsWith('HEAD'))).to.deep.equal([
      'PUT /v2/x/manifests/1',
    ]);
    expect(linesOf(shortId(packed, 1)).at(-1)).to.equal('Layer already exists');
  });

  it('compresses uncompressed layers under a new manifest, whose digest the image then has', async () => {
    await start();
    await opened.store.load(Readable.from([dockerArchive(plain, [`${registry.host}/p:1`])]), () => undefined);
    await push('p:1');
    const pushed = registry.manifests.get('p:1');
    const manifest = JSON.parse(pushed?.bytes.toString() ?? '');
    expect(manifest.layers[0].mediaType).to.equal('application/vnd.oci.image.layer.v1.tar+gzip');
    const layer = registry.blobs.get(`p@${manifest.layers[0].digest}`) ?? Buffer.alloc(0);
    expect(gunzipSync(layer).equals(plain.layers[0] ?? Buffer.alloc(0))).to.equal(true);
    const digest = digestOf(pushed?.bytes ?? Buffer.alloc(0));
    expect(opened.store.list()[0]?.repoDigests).to.include(`${registry.host}/p@${digest}`);
    expect(opened.store.resolve(`${registry.host}/p:1`)).to.deep.include({ digest, origin: 'registry' });
    const other = await openStore();
    const image = await other.store.pull(`${registry.host}/p:1`, {});
    expect(image.id).to.equal(plain.configDigest);
    await other.end();
  });

  it('pushes all tags of a repository when none is named', async () => {
    await start();
    await loadPacked();
    await opened.store.tag(`${registry.host}/x:1`, `${registry.host}/x:2`);
    await push('x');
    expect([...registry.manifests.keys()].filter((key) => !key.includes('sha256'))).to.deep.equal([
      'x:1',
      'x:2',
    ]);
  });

  it('mounts layers that another repository of the registry has', async () => {
    await start();
    await loadPacked();
    await push('x:1');
    await opened.store.tag(`${registry.host}/x:1`, `${registry.host}/team/y:1`);
    await push('team/y:1');
    expect(linesOf(shortId(packed, 0)).at(-1)).to.equal('Mounted from x');
    expect(registry.requests.filter((line) => line.startsWith('PUT /v2/team/y/blobs'))).to.deep.equal([]);
    expect(registry.blobs.has(`team/y@${digestOf(packed.layers[0] ?? Buffer.alloc(0))}`)).to.equal(true);
  });

  it('sends a layer in one stream without a range, and restarts if the stream breaks', async () => {
    const streams: object[] = [];
    await start((request, response) => {
      if (request.method !== 'PATCH') return false;
      const { 'content-range': range, 'transfer-encoding': encoding } = request.headers;
      streams.push({ range, encoding });
      if (streams.length === 1) response.destroy();
      return streams.length === 1;
    });
    await loadPacked();
    await push('x:1');
    // Two layers, one of them twice, and the configuration.
    expect(streams).to.deep.equal(Array(4).fill({ range: undefined, encoding: 'chunked' }));
    for (const digest of packed.blobs.keys()) {
      if (digest !== packed.manifestDigest) expect(registry.blobs.has(`x@${digest}`)).to.equal(true);
    }
  });

  it('requests the scopes that a push needs from the token service', async () => {
    const scopes: string[][] = [];
    await start((request, response) => {
      const url = new URL(request.url ?? '', `http://${request.headers.host}`);
      if (url.pathname === '/token') {
        scopes.push(url.searchParams.getAll('scope'));
        response.end('{"token":"secret-token"}');
        return true;
      }
      if (request.headers.authorization === 'Bearer secret-token') return false;
      const realm = `http://${request.headers.host}/token`;
      response
        .writeHead(401, { 'www-authenticate': `Bearer realm="${realm}",service="reg",scope="other"` })
        .end();
      return true;
    });
    await loadPacked();
    await push('x:1', { username: 'me', password: 'mine' });
    expect(scopes.every(([first]) => first === 'repository:x:pull,push')).to.equal(true);
    expect(registry.manifests.has('x:1')).to.equal(true);
  });

  const refusedCredentials: [challenge: 'Basic' | 'Bearer', status: number, body: string, words: string][] = [
    ['Basic', 401, '', 'no basic auth credentials'],
    ['Bearer', 401, '{"errors":[{"code":"UNAUTHORIZED","message":"who?"}]}', 'unauthorized: who?'],
    ['Bearer', 401, '{"details":"wrong password"}', 'unauthorized: wrong password'],
    ['Bearer', 401, '{"error":"no"}', 'unauthorized: authentication required'],
    ['Bearer', 200, '{"key":"x"}', 'authorization server did not include a token in the response'],
  ];
  for (const [challenge, status, body, words] of refusedCredentials) {
    it(`reports why authentication failed: ${words}`, async () => {
      await start((request, response) => {
        if (request.url?.startsWith('/token')) response.writeHead(status).end(body);
        else {
          const realm = `http://${request.headers.host}/token`;
          response.writeHead(401, { 'www-authenticate': `${challenge} realm="${realm}"` }).end();
        }
        return true;
      });
      await loadPacked();
      expect(await push('x:1').catch((error: Error) => error.message)).to.equal(words);
    });
  }

  const refusals: [what: string, status: number, body: string, message: RegExp][] = [
    ['401', 401, '', /^unauthorized: authentication required$/],
    ['403', 403, '{"errors":[{"code":"DENIED","message":"not yours"}]}', /^denied: not yours$/],
    ['500', 500, '', /received unexpected HTTP status: 500/],
    ['429', 429, '', /toomanyrequests/],
  ];
  for (const [what, status, body, message] of refusals) {
    it(`reports a ${what} refusal with the registry's message, and pushes no manifest`, async () => {
      await start((request, response) => {
        if (request.method !== 'POST') return false;
        response.writeHead(status).end(body);
        return true;
      });
      await loadPacked();
      const words = await push('x:1').catch((error: Error) => error.message);
      expect(words).to.match(message);
      expect(registry.manifests.size).to.equal(0);
      expect(opened.store.resolve(`${registry.host}/x:1`)?.origin).to.equal('local');
    });
  }

  it('reports a tag that does not exist locally', async () => {
    await start();
    const words = await push('nothing:1').catch((error: Error) => error.message);
    expect(words).to.equal(`An image does not exist locally with the tag: ${registry.host}/nothing`);
  });

  it('tries mirrors first for Docker Hub images, and for no others', async () => {
    await start();
    await loadPacked('library/demo');
    await push('library/demo:1');
    const other = await openStore({
      registry: {
        mirrors: ['http://127.0.0.1:1', `http://${registry.host}/`],
        retryDelayMs: 1,
        attemptsMax: 1,
      },
    });
    try {
      const image = await other.store.pull('demo:1', {});
      expect([image.id, image.tags]).to.deep.equal([packed.configDigest, ['demo:1']]);
      const manifest = await other.store.readRepository('demo', { isPlugin: true }, (source) =>
        source.document('1'),
      );
      expect(manifest.toString(), 'as plugins are read').to.include(packed.configDigest);
      registry.requests.length = 0;
      await other.store.pull('127.0.0.1:1/demo:1', {}).catch(() => undefined);
      expect(registry.requests).to.deep.equal([]);
    } finally {
      await other.end();
    }
  });

  it('also uses mirrors for descriptions and tags, including mirrors with a path', async () => {
    await start((request, response) => {
      if (request.url?.startsWith('/docker/hub/v2/') !== true) return false;
      request.url = request.url.slice('/docker/hub'.length);
      if (request.url !== '/v2/library/demo/tags/list') return false;
      response.end('{"tags":["1","2"]}');
      return true;
    });
    await loadPacked('library/demo');
    await push('library/demo:1');
    const other = await openStore({ registry: { mirrors: [`http://${registry.host}/docker/hub/`] } });
    try {
      expect((await other.store.describeRemote('demo:1')).digest).to.equal(packed.manifestDigest);
      expect(await other.store.remoteTags('demo', {})).to.deep.equal(['1', '2']);
    } finally {
      await other.end();
    }
  });

  it('lists all tags of a repository, page by page', async () => {
    const tags = Array.from({ length: 1003 }, (_none, i) => `t${String(i).padStart(4, '0')}`);
    await start((request, response) => {
      const url = new URL(request.url ?? '', 'http://registry');
      if (url.pathname !== '/v2/x/tags/list') return false;
      const from = Number(url.searchParams.get('from'));
      const link = `<http://${request.headers.host}/v2/x/tags/list?from=${from + 100}>; rel="next"`;
      response.writeHead(200, from + 100 < tags.length ? { link } : {});
      response.end(JSON.stringify({ name: 'x', tags: tags.slice(from, from + 100) }));
      return true;
    });
    expect(await opened.store.remoteTags(`${registry.host}/x`, {})).to.deep.equal(tags);
    const words = await opened.store
      .remoteTags(`${registry.host}/none`, {})
      .catch((error: Error) => error.message);
    expect(words).to.match(/has no tags or does not exist/);
  });

  it('searches the catalog of a registry that has no search API', async () => {
    await start((request, response) => {
      if (!request.url?.startsWith('/v2/_catalog')) return false;
      response.end('{"repositories":["redis","team/redis-ui","nginx"]}');
      return true;
    });
    const found = await opened.store.search({ term: `${registry.host}/redis`, limit: 25 });
    expect(found.map(({ name }) => name)).to.deep.equal([
      `${registry.host}/redis`,
      `${registry.host}/team/redis-ui`,
    ]);
  });
});
