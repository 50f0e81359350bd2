import type { Image } from '#libs/images';
import { expect } from 'chai';
import { sharedBytesAmong } from './shared-bytes.js';

function image(id: string, sizeBytes: number, tags: string[], parent?: Image): Image {
  const layers = [...(parent?.layers ?? []), { diffId: id, sizeBytes }];
  return { id, parent: parent?.id, tags, repoDigests: [], layers } as unknown as Image;
}

describe('the shared size of an image', () => {
  const base = image('base', 1, ['base:1']);
  const step = image('step', 10, [], base);
  const app = image('app', 100, ['app:1'], step);

  it('leaves out what only its own steps have', () => {
    const all = [base, step, app];
    expect(all.map(sharedBytesAmong(all))).to.deep.equal([1, 11, 1]);
  });

  it('includes the steps that another image is built on, even one without a name', () => {
    const all = [base, step, app, image('older', 1_000, [], step)];
    expect(all.map(sharedBytesAmong(all))).to.deep.equal([1, 11, 11, 11]);
  });
});
