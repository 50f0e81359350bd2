import { ApiError, type ApiClient } from '#libs/api-client';
import { expect } from 'chai';
import { checkImages } from './missing-images.js';

describe('the images of an undo', () => {
  const json = (_method: string, path: string, options?: object) => {
    if (path.includes('hidden')) return Promise.reject(new ApiError(403, 'needs the deployer role'));
    if (options !== undefined) return Promise.resolve({ copies: path.includes('on-node') ? 1 : 0 });
    return path.includes('in-registry') ? Promise.resolve({}) : Promise.reject(new ApiError(404, 'unknown'));
  };
  const check = (image: string, stopsFirst: boolean) =>
    checkImages({ json } as unknown as ApiClient, 'shop', [{ service: 'shop_web', image, stopsFirst }]);

  it('may be on a node or in a registry', async () => {
    expect([await check('on-node', true), await check('in-registry', true)]).to.deep.equal([[], []]);
  });

  it('do not stop an operator, who may not look at them', async () => {
    expect(await check('hidden', true)).to.deep.equal([
      'this token may not check that the earlier images still exist',
    ]);
  });

  it('cause a warning if they are missing, and a refusal if that would cost what serves', async () => {
    const fact =
      'service shop_web needs the image gone, which no connected node has and which cannot be pulled: unknown';
    expect(await check('gone', false)).to.include(fact);
    expect(await check('gone', true).catch(String)).to.include(`${fact}\nNothing was changed`);
  });
});
