/** Tests concurrent pulls of images that share a layer. */
import { eventually } from '#libs/concurrency/testing';
import type { ImageId } from '#libs/model';
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { digestOf } from '../content/digest.js';
import { mediaTypes } from '../content/manifest.js';
import { buildImage } from '../testing/image-builder.js';
import { startMemoryRegistry, type MemoryRegistry } from '../testing/memory-registry.js';
import { openStore, type OpenedStore } from '../testing/opened-store.js';
import type { Progress } from '../contract.js';

const noise = { name: 'noise', content: randomBytes(300_000) };
const images = new Map(
  ['one', 'two', 'three'].map((name) => [name, buildImage({ layers: [[noise], [{ name }]] })]),
);
const common = images.get('one')?.layers[0] ?? Buffer.alloc(0);
const half = common.length >> 1;

interface Pulling {
  lines: Progress[];
  done: Promise<ImageId>;
}

describe('pulls that share a layer', () => {
  let opened: OpenedStore;
  let registry: MemoryRegistry;
  let firstAnswer: Promise<ServerResponse>;

  const asksForCommon = ({ method, url }: IncomingMessage): boolean =>
    method === 'GET' && url?.endsWith(digestOf(common)) === true;
  const downloads = (): string[] => registry.requests.filter((line) => line.endsWith(digestOf(common)));
  const pull = (name: string, signal?: AbortSignal): Pulling => {
    const lines: Progress[] = [];
    const progress = (line: Progress): void => void lines.push(line);
    const done = opened.store
      .pull(`${registry.host}/${name}:1`, { progress, ...(signal === undefined ? {} : { signal }) })
      .then(({ id }) => id);
    done.catch(() => undefined);
    return { lines, done };
  };
  const statusesOf = ({ lines }: Pulling): (string | undefined)[] =>
    lines.filter(({ id }) => id === digestOf(common).slice(7, 19)).map(({ status }) => status);
  /** Waits until the pull reports the progress of the shared download, which is stalled halfway. */
  const joined = async (pulling: Pulling): Promise<void> => {
    await eventually(() => statusesOf(pulling).includes('Downloading'));
  };

  /** The first request for the layer gets half of its response. Each test decides how it ends. */
  beforeEach(async () => {
    opened = await openStore({ registry: { retryDelayMs: 1, attemptsMax: 1, idleTimeoutMs: 60_000 } });
    let begin: (response: ServerResponse) => void = () => undefined;
    firstAnswer = new Promise((fulfil) => (begin = fulfil));
    let asked = 0;
    registry = await startMemoryRegistry((request, response) => {
      if (!asksForCommon(request) || ++asked > 1) return false;
      response.writeHead(200, { 'content-length': common.length });
      response.write(common.subarray(0, half), () => begin(response));
      return true;
    });
    for (const [name, { blobs, manifest }] of images) {
      for (const [digest, bytes] of blobs) registry.blobs.set(`${name}@${digest}`, bytes);
      registry.manifests.set(`${name}:1`, { bytes: manifest, mediaType: mediaTypes.ociManifest });
    }
  });
  afterEach(async () => {
    await opened.end();
    await registry.close();
  });

  it('download it once, and all report its progress', async () => {
    const one = pull('one');
    const answer = await firstAnswer;
    const others = [pull('two'), pull('three')];
    await Promise.all(others.map(joined));
    answer.end(common.subarray(half));
    const ids = await Promise.all([one, ...others].map(({ done }) => done));
    expect(ids).to.deep.equal([...images.values()].map(({ configDigest }) => configDigest));
    expect(downloads().length).to.equal(1);
    for (const pulling of others) {
      expect(statusesOf(pulling)[0]).to.equal('Pulling fs layer');
      expect(statusesOf(pulling)).to.include.members(['Download complete', 'Pull complete']);
    }
  });

  it('continue the download when the pull that started it aborts', async () => {
    const leaver = new AbortController();
    const one = pull('one', leaver.signal);
    const answer = await firstAnswer;
    const two = pull('two');
    await joined(two);
    leaver.abort(new Error('gone'));
    expect(await one.done.catch((error: unknown) => error)).to.have.property('message', 'gone');
    answer.end(common.subarray(half));
    expect(await two.done).to.equal(images.get('two')?.configDigest);
    expect(downloads().length).to.equal(1);
  });

  it('download it themselves when the pull that started it fails', async () => {
    const one = pull('one');
    const answer = await firstAnswer;
    const two = pull('two');
    await joined(two);
    answer.destroy();
    expect(await one.done.catch((error: unknown) => error)).to.have.property('code', 'unavailable');
    expect(await two.done).to.equal(images.get('two')?.configDigest);
    expect(downloads()).to.deep.equal([
      `GET /v2/one/blobs/${digestOf(common)}`,
      `GET /v2/two/blobs/${digestOf(common)}`,
    ]);
  });
});
