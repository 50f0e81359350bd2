/**
 * Tests layers from sources other than the registry, images for other platforms, and registries that send Retry-After.
 */
import { expect } from 'chai';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { digestOf } from '../content/digest.js';
import { choosePlatform, fitsPlatform } from '../content/platform.js';
import { platformOf } from '../content/parse-platform.js';
import { composeManifest, mediaTypes, parseManifest, type Manifest } from '../content/manifest.js';
import { buildImage, type BuiltImage } from '../testing/image-builder.js';
import { startMemoryRegistry } from '../testing/memory-registry.js';
import { openStore, type OpenedStore } from '../testing/opened-store.js';
import { startScriptedRegistry, type ScriptedServer } from '../testing/registry-server.js';
import { tar } from '../testing/tar-builder.js';
import { retryAfterMsOf } from './errors.js';

type Script = (request: IncomingMessage, response: ServerResponse) => boolean;

const image = buildImage({ layers: [[{ name: 'a', content: 'one' }], [{ name: 'b', content: 'two' }]] });
const [first = Buffer.alloc(0), second = Buffer.alloc(0)] = image.layers;

/** Returns the same image with modified layer descriptors. */
function redescribed(change: (layer: Manifest['layers'][number], i: number) => object): BuiltImage {
  const { config, layers } = parseManifest(image.manifest) as Manifest;
  const manifest = composeManifest(
    config,
    layers.map((layer, i) => ({ ...layer, ...change(layer, i) })),
  );
  return { ...image, manifest, manifestDigest: digestOf(manifest) };
}

let opened: OpenedStore;
let servers: { close(): Promise<void> }[];

beforeEach(async () => {
  servers = [];
  opened = await openStore({ registry: { retryDelayMs: 1, attemptsMax: 3, idleTimeoutMs: 5000 } });
});
afterEach(async () => {
  for (const server of servers) await server.close();
  await opened.end();
});

async function registryOf(built: BuiltImage, script?: Script): Promise<ScriptedServer> {
  const server = await startScriptedRegistry(built, script);
  servers.push(server);
  return server;
}

async function refusal(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => 'it was not refused',
    (error: Error) => error.message,
  );
}

describe('foreign layers', () => {
  const foreignType = 'application/vnd.docker.image.rootfs.foreign.diff.tar.gzip';

  it("are fetched from their manifest's URLs without credentials, and are not pushed", async () => {
    const asked: string[] = [];
    const owner = createServer((request, response) => {
      asked.push(`${request.url} ${request.headers.authorization ?? 'nobody'}`);
      response.end(second);
    });
    await new Promise<void>((fulfil) => owner.listen(0, '127.0.0.1', fulfil));
    servers.push({ close: async () => void owner.close() });
    const url = `http://127.0.0.1:${(owner.address() as AddressInfo).port}/owned`;
    const urls = ['ftp://127.0.0.1/no', 'no url', url];
    const built = redescribed((_layer, i) => (i === 1 ? { mediaType: foreignType, urls } : {}));
    const registry = await registryOf(built, (request, response) => {
      if (request.headers.authorization !== undefined) return false;
      response.writeHead(401, { 'www-authenticate': 'Basic realm="r"' }).end();
      return true;
    });
    const auth = { username: 'me', password: 'mine' };
    const pulled = await opened.store.pull(`${registry.host}/x:1`, { auth });
    expect([pulled.id, asked]).to.deep.equal([image.configDigest, ['/owned nobody']]);
    expect(registry.requests.some((line) => line.includes(digestOf(second)))).to.equal(false);

    const target = await startMemoryRegistry();
    servers.push(target);
    await opened.store.tag(pulled.id, `${target.host}/y:1`);
    const lines: (string | undefined)[] = [];
    await opened.store.push(`${target.host}/y:1`, { progress: ({ status }) => lines.push(status) });
    expect(target.manifests.get('y:1')?.bytes.equals(built.manifest)).to.equal(true);
    expect([...target.blobs.keys()].toSorted()).to.deep.equal(
      [`y@${digestOf(first)}`, `y@${image.configDigest}`].toSorted(),
    );
    expect(lines).to.include('Skipped foreign layer');
  });

  it('are fetched from the registry if their URLs are unreachable or serve other content', async () => {
    const liar = await registryOf(image, (_request, response) => {
      response.end(Buffer.alloc(second.length));
      return true;
    });
    const urls = ['http://127.0.0.1:1/gone', `${liar.url}/other`];
    const registry = await registryOf(redescribed(() => ({ mediaType: foreignType, urls })));
    expect((await opened.store.pull(`${registry.host}/x:1`, {})).id).to.equal(image.configDigest);
  });

  it("are the only layers that are fetched from a manifest's URLs", async () => {
    const elsewhere = await registryOf(image);
    const registry = await registryOf(redescribed(() => ({ urls: [`${elsewhere.url}/x`] })));
    await opened.store.pull(`${registry.host}/x:1`, {});
    expect(elsewhere.requests).to.deep.equal([]);
  });
});

describe('layers compressed with zstd', () => {
  /** Builds a frame with one raw block (RFC 8878, 3.1.1), which is enough for this test. */
  function zstdOf(bytes: Buffer): Buffer {
    const head = Buffer.from([0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0, 0, 0, 0, 0, 0, 0]);
    head.writeUInt32LE(bytes.length, 5);
    head.writeUIntLE((bytes.length << 3) | 1, 9, 3);
    return Buffer.concat([head, bytes]);
  }

  it('are pulled like others', async () => {
    const plain = tar([{ name: 'z', content: 'packed' }]);
    const layer = { packed: zstdOf(plain), diffId: digestOf(plain) };
    const config = Buffer.from(
      JSON.stringify({
        architecture: process.arch === 'x64' ? 'amd64' : process.arch,
        os: 'linux',
        rootfs: { type: 'layers', diff_ids: [layer.diffId] },
      }),
    );
    const manifest = composeManifest({ digest: digestOf(config), size: config.length }, [
      { digest: digestOf(layer.packed), size: layer.packed.length, mediaType: `${mediaTypes.ociLayer}+zstd` },
    ]);
    const built = {
      config,
      manifest,
      layers: [layer.packed],
      manifestDigest: digestOf(manifest),
      configDigest: digestOf(config),
      blobs: new Map([config, manifest, layer.packed].map((bytes) => [digestOf(bytes), bytes])),
    };
    const registry = await registryOf(built);
    const pulled = await opened.store.pull(`${registry.host}/x:1`, {});
    expect(pulled.layers.map(({ diffId }) => diffId)).to.deep.equal([layer.diffId]);
  });
});

describe('images for other platforms', () => {
  const other = buildImage({ layers: [[{ name: 'other' }]], config: { User: 'other' } });
  const index = Buffer.from(
    JSON.stringify({
      schemaVersion: 2,
      mediaType: mediaTypes.ociIndex,
      manifests: [
        { built: image, platform: { os: 'linux', architecture: process.arch === 'x64' ? 'amd64' : 'arm64' } },
        { built: other, platform: { os: 'linux', architecture: 's390x' } },
      ].map(({ built, platform }) => ({
        mediaType: mediaTypes.ociManifest,
        digest: built.manifestDigest,
        size: built.manifest.length,
        platform,
      })),
    }),
  );
  const both = { ...image, blobs: new Map([...image.blobs, ...other.blobs]) };
  const serving: Script = (request, response) => {
    const bytes = request.url?.endsWith('/manifests/1')
      ? index
      : request.url?.endsWith(`/manifests/${other.manifestDigest}`)
        ? other.manifest
        : undefined;
    if (bytes !== undefined) response.end(bytes);
    return bytes !== undefined;
  };

  it("are pulled on request, and distinguished from this machine's", async () => {
    const registry = await registryOf(both, serving);
    const name = `${registry.host}/x:1`;
    const platform = platformOf('linux/s390x');
    expect((await opened.store.pull(name, { platform, keepsNames: true })).id).to.equal(other.configDigest);
    expect(opened.store.find(name)).to.equal(undefined);
    expect((await opened.store.pull(name, { platform })).id).to.equal(other.configDigest);
    expect(opened.store.find(name)?.id).to.equal(other.configDigest);
    expect((await opened.store.pull(name, {})).id).to.equal(image.configDigest);
    const digest = `${registry.host}/x@${digestOf(index)}`;
    expect(await refusal(opened.store.pull(name, { platform: platformOf('linux/mips64le') }))).to.equal(
      'no matching manifest for linux/mips64le in the manifest list entries',
    );
    expect(opened.store.find(digest)?.id).to.equal(image.configDigest);
  });

  it('are selected by the requested variant', () => {
    const arm = (variant?: string) => ({ os: 'linux', architecture: 'arm', ...(variant && { variant }) });
    expect(fitsPlatform(arm('v6'), arm('v7'))).to.equal(false);
    expect(fitsPlatform(arm('v7'), arm('v7'))).to.equal(true);
    expect(fitsPlatform(arm('v7'), arm())).to.equal(true);
    const candidates = [arm('v5'), arm('v7'), arm('v6')].map((platform) => ({ platform }));
    expect(choosePlatform(candidates, arm('v6'))?.platform).to.deep.equal(arm('v6'));
  });
});

describe('a registry that sends Retry-After', () => {
  const busy = (status: number, after: string, times: number): Script => {
    let count = 0;
    return (_request, response) => {
      if (++count > times) return false;
      response.writeHead(status, { 'retry-after': after }).end();
      return true;
    };
  };

  it('is not retried before the given time', async () => {
    const answeredAtMs: number[] = [];
    const script = busy(429, '1', 1);
    const registry = await registryOf(image, (request, response) => {
      answeredAtMs.push(performance.now());
      return script(request, response);
    });
    await opened.store.pull(`${registry.host}/x:1`, {});
    // Timers may fire a little early, but this is clearly not the default first delay of 1 ms.
    expect((answeredAtMs[1] ?? 0) - (answeredAtMs[0] ?? 0)).to.be.above(900);
  });

  it('is retried immediately if the delay is 0, also for layers', async () => {
    const script = busy(503, '0', 2);
    const registry = await registryOf(
      image,
      (request, response) => request.url?.endsWith(digestOf(first)) === true && script(request, response),
    );
    expect((await opened.store.pull(`${registry.host}/x:1`, {})).id).to.equal(image.configDigest);
  });

  it('is not waited for when that would take too long', async () => {
    const registry = await registryOf(image, busy(429, '3600', 1));
    expect(await refusal(opened.store.pull(`${registry.host}/x:1`, {}))).to.equal(
      'toomanyrequests: too many requests',
    );
    expect(registry.requests.length).to.equal(1);
  });

  it('may name seconds or a date', () => {
    const nowMs = Date.UTC(2026, 0, 1);
    expect(retryAfterMsOf('120', nowMs)).to.equal(120_000);
    expect(retryAfterMsOf('Thu, 01 Jan 2026 00:00:05 GMT', nowMs)).to.equal(5000);
    expect(retryAfterMsOf('Thu, 01 Jan 2025 00:00:05 GMT', nowMs)).to.equal(0);
    for (const nothing of [undefined, '', 'soon', '-5'])
      expect(retryAfterMsOf(nothing, nowMs)).to.equal(undefined);
  });
});
