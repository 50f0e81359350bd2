import { ApiError, type ApiClient } from '#libs/api-client';
import { expect } from 'chai';
import type { Deployment } from './deployments.js';
import { watchNext } from './watch.js';

describe('watching a deployment', () => {
  it('says that it goes on if the token expires', async () => {
    const api = { call: () => Promise.reject(new ApiError(401, 'the API token has expired')) };
    const running = { stack: 'shop', number: 4, version: 1 } as Deployment;
    expect(await watchNext(api as unknown as ApiClient, running, Infinity).catch(String)).to.include(
      'the API token has expired. Deployment 4 of shop goes on. Follow it with',
    );
  });
});
