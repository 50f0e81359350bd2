import type { Image } from '#libs/images';
import { expect } from 'chai';
import { presentHistory } from './image-views.js';

/** Returns an image with one history step for each letter of its ID. */
function image(id: string, more: object = {}): Image {
  const history = [...id].map((letter) => ({ created_by: letter }));
  return { id, history, layers: [], tags: [], ...more } as unknown as Image;
}

describe('the history of an image', () => {
  const shown = (top: Image, ...others: Image[]): unknown[] =>
    presentHistory(top, (id) => others.find((other) => String(other.id) === id)).map((step) => [
      step['Id'],
      step['CreatedBy'],
      step['Tags'],
    ]);

  it('names the parent images that exist on this node', () => {
    const lowest = image('ab', { tags: ['base:1'] });
    const middle = image('abc', { parent: 'ab' });
    const top = image('abcd', { parent: 'abc', tags: ['top:1'] });
    expect(shown(top, middle, lowest)).to.deep.equal([
      ['abcd', 'd', ['top:1']],
      ['abc', 'c', null],
      ['ab', 'b', ['base:1']],
      ['<missing>', 'a', null],
    ]);
    expect(shown(top, lowest).slice(1, 3)).to.deep.equal([
      ['<missing>', 'c', null],
      ['<missing>', 'b', null],
    ]);
  });

  it('names no parent images for BuildKit steps, because BuildKit creates none', () => {
    const history = [{ created_by: 'a' }, { created_by: 'b', comment: 'buildkit.dockerfile.v0' }];
    expect(shown(image('ab', { history, parent: 'a' }), image('a'))).to.deep.equal([
      ['ab', 'b', []],
      ['<missing>', 'a', null],
    ]);
  });
});
