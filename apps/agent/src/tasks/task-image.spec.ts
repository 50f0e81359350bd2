import { expect } from 'chai';
import { unpinnedImageOf } from './task-image.js';

describe("the digest behind a task's tag", () => {
  const [ofOther, ofApp] = ['a', 'b'].map((digit) => `sha256:${digit.repeat(64)}`);
  const images = { find: () => ({ repoDigests: [`other@${ofOther}`, `app@${ofApp}`] }) as never };
  const imageOf = (reference: string) => unpinnedImageOf(images, { id: 'id', reference });

  it("is the one of the tag's own repository", () => {
    for (const reference of ['app', 'app:1', 'docker.io/library/app:1'])
      expect(imageOf(reference)).to.deep.equal({ id: 'id', digest: ofApp });
    expect(imageOf('unknown:1')).to.equal(undefined);
  });

  it('is left out if the spec has a digest or an ID', () => {
    for (const id of [ofApp!, 'b'.repeat(64)]) expect(imageOf(id)).to.equal(undefined);
    expect(imageOf(`app:1@${ofApp}`)).to.equal(undefined);
  });
});
