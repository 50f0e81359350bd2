import type { ImageId } from '#libs/model';
import { buildkit } from '#libs/rpc';
import { expect } from 'chai';
import { graphOf, imagesIn } from './image-graph.js';

describe('images as a build graph', () => {
  it('are decoded from the graph made for them, but not from other graphs', () => {
    const ids = ['a', 'b'].map((digit) => `sha256:${digit.repeat(64)}` as ImageId);
    const images = ids.map((image) => ({ image, platform: { os: 'linux', architecture: 'amd64' } }));
    expect(imagesIn(graphOf({ images }))).to.deep.equal(ids);
    expect(imagesIn(Buffer.alloc(0))).to.deep.equal([]);
    const { Definition, Op } = buildkit.graph;
    const op = Buffer.from(Op.encode(Op.fromPartial({ source: { identifier: 'local://context' } })).finish());
    const other = Definition.encode(Definition.fromPartial({ def: [op] })).finish();
    expect(imagesIn(Buffer.from(other))).to.deep.equal([]);
  });
});
