import { expect } from 'chai';
import { checkedRequest } from '../engine/containers/create-route.js';
import { failureOfStart } from './failures.js';

describe('the failure of a start', () => {
  it('has a kind of its own for a refused mount', async () => {
    const places = {} as Parameters<typeof checkedRequest>[0];
    const body = { Image: 'demo:1', HostConfig: { Mounts: [{ Type: 'volume', Target: 'relative' }] } };
    const error = await checkedRequest(places, body).catch((cause: unknown) => cause);
    expect(String(error)).to.contain('absolute');
    expect(failureOfStart(error)?.kind).to.equal('volume');
  });
});
