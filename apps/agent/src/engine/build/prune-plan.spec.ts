import type { Image } from '#libs/images';
import { expect } from 'chai';
import type { KeptCache } from './cache-folders.js';
import { choiceOfBuildkit, choiceOfQuery, type PruneChoice } from './prune-choice.js';
import { planPrune } from './prune-plan.js';

const hourMs = 3_600_000;
const nowMs = 100 * hourMs;

/** Creates an image that adds a layer to its parent, which takes 10 bytes together with its blob. */
function image(id: string, parent: Image | undefined, hoursAgo: number, tags: string[] = []): Image {
  const layer = { digest: id, diffId: id, sizeBytes: 6, blobBytes: 4, mediaType: '' };
  return {
    id,
    ...(parent === undefined ? {} : { parent: parent.id }),
    tags,
    repoDigests: [],
    createdAtMs: nowMs - hoursAgo * hourMs,
    lastTaggedAtMs: 0,
    layers: [...(parent?.layers ?? []), layer],
    history: [{ created_by: `RUN ${id}` }],
  } as unknown as Image;
}

function mount(name: string, hoursAgo: number, inUse = false): KeptCache {
  const atMs = nowMs - hoursAgo * hourMs;
  return { name, id: `/${name}`, sizeBytes: 100, createdAtMs: 0, lastUsedAtMs: atMs, inUse };
}

// base <- a1 <- a2 <- app:1, and a2 <- old; base <- b1 <- b2, where a container uses b2.
const base = image('base', undefined, 90, ['base:1']);
const a1 = image('a1', base, 50);
const a2 = image('a2', a1, 49);
const app = image('app', a2, 48, ['app:1']);
const old = image('old', a2, 47);
const c1 = image('c1', base, 30);
const c2 = image('c2', c1, 2);
const held = image('held', base, 60);
const cache = {
  images: [base, a1, a2, app, old, c1, c2, held],
  isInUse: ({ id }: Image) => id === held.id,
  mounts: [mount('npm', 40), mount('apt', 1), mount('busy', 80, true)],
  freeBytes: 50,
  diskBytes: 2_000,
};
const planned = (choice: PruneChoice): string[] => planPrune(cache, choice).map(({ id }) => id);

describe('docker builder prune', () => {
  it('keeps a committed container that has no name', () => {
    const saved: Image = { ...image('saved', base, 70), isCommitted: true };
    const plan = planPrune(
      { ...cache, images: [base, saved, c1], mounts: [] },
      { accepts: () => true, keepBytes: () => 0 },
    );
    expect(plan.map(({ id }) => id)).to.deep.equal(['c1']);
  });

  it('counts unpacked layers and blobs, each unless another image has it', () => {
    const sizes = (...images: Image[]): number[] =>
      planPrune({ ...cache, images, mounts: [] }, { accepts: () => true, keepBytes: () => 0 }).map(
        ({ sizeBytes }) => sizeBytes,
      );
    const sameBlobs = { ...base, id: 'pulled', layers: c1.layers } as Image;
    const layers = c1.layers.map((layer) => ({ ...layer, digest: `packed ${layer.digest}` }));
    const otherBlobs = { ...sameBlobs, layers } as unknown as Image;
    expect([sizes(base, c1), sizes(base, c1, otherBlobs), sizes(base, c1, sameBlobs)]).to.deep.equal([
      [10],
      [4],
      [0],
    ]);
  });

  const all = ['old', 'npm', 'c2', 'c1', 'apt'];
  const table: [string, Record<string, string | string[]>, string[]][] = [
    ['everything that nothing was made of, the longest unused first', {}, all],
    ['what was not used for a time', { until: '24h' }, ['old', 'npm']],
    ['the same by its older name', { 'unused-for': '45h' }, ['old']],
    ['a kind', { type: 'exec.cachemount' }, ['npm', 'apt']],
    ['a part of an id', { id: 'p' }, ['npm', 'apt']],
    ['by what it was built on', { parent: 'a2' }, ['old']],
    ['by description', { description: 'RUN c2' }, ['c2']],
    ['nothing in use', { inuse: 'true' }, []],
    ['what is not in use', { inuse: 'false' }, all],
    ['nothing by a label: the cache has none', { label: 'a=b' }, []],
    ['everything without a label', { 'label!': 'a=b' }, all],
  ];
  for (const [what, filters, expected] of table) {
    it(`selects ${what}`, () => {
      const lists = Object.fromEntries(
        Object.entries(filters).map(([name, value]) => [name, [value].flat()]),
      );
      const query = new URLSearchParams({ filters: JSON.stringify(lists) });
      expect(planned(choiceOfQuery(query, nowMs))).to.deep.equal(expected);
    });
  }

  // 230 bytes are used: three steps of 10, two mounts of 100; 50 are free.
  const spaces: [string, string[]][] = [
    ['keep-storage=225', ['old']],
    ['reserved-space=130', ['old', 'npm']],
    ['max-used-space=130', ['old', 'npm']],
    ['max-used-space=1&reserved-space=225', ['old']],
    ['min-free-space=50', []],
    ['min-free-space=60', ['old']],
    ['min-free-space=60&max-used-space=130', ['old', 'npm']],
    ['keep-storage=1000', []],
  ];
  for (const [query, expected] of spaces) {
    it(`prunes only as much as ${query} requires`, () =>
      expect(planned(choiceOfQuery(new URLSearchParams(query), nowMs))).to.deep.equal(expected));
  }

  const refused: [string, string][] = [
    ['filters={"until":["soon"]}', 'until=soon'],
    ['filters={"until":["1h"],"unused-for":["1h"]}', 'conflicting filters'],
    ['filters={"id":["a","b"]}', "filter 'id' takes one value"],
    ['filters={"colour":["red"]}', "invalid filter 'colour'"],
    ['filters={"id":["("]}', "invalid filter 'id~=('"],
    ['keep-storage=1GB', '"keep-storage" parameter must be a number of bytes'],
  ];
  for (const [query, message] of refused) {
    it(`refuses ${query}`, () =>
      expect(() => choiceOfQuery(new URLSearchParams(query), nowMs)).to.throw(message));
  }
});

describe('docker buildx prune', () => {
  const table: [string[], bigint, string[]][] = [
    [[''], 0n, ['old', 'npm', 'c2', 'c1', 'apt']],
    [[''], BigInt(24 * hourMs) * 1_000_000n, ['old', 'npm']],
    [['type==exec.cachemount,id~=^a'], 0n, ['apt']],
    [['type==exec.cachemount', 'id==old'], 0n, ['old', 'npm', 'apt']],
    [['immutable,description=="RUN c2"'], 0n, ['c2']],
    [['type!=regular'], 0n, ['npm', 'apt']],
    [['label==a'], 0n, []],
  ];
  for (const [filter, keepDurationNano, expected] of table) {
    it(`${filter.join(' or ') || 'all'}, unused for ${keepDurationNano} ns`, () =>
      expect(planned(choiceOfBuildkit({ filter, keepDurationNano, keepBytes: 0n }, nowMs))).to.deep.equal(
        expected,
      ));
  }
  it('rejects an invalid filter', () =>
    expect(() => choiceOfBuildkit({ filter: ['id==a,,'], keepDurationNano: 0n, keepBytes: 0n }, 0)).to.throw(
      'invalid filter',
    ));
});
