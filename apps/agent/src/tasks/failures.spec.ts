import { expect } from 'chai';
import { checkedRequest } from '../engine/containers/create-route.js';
import { failureOfStart } from './failures.js';

describe('the failure of a start', () => {
  it('has a kind of its own for a refused mount', () => {
    const places = {} as Parameters<typeof checkedRequest>[0];
    const body = { Image: 'demo:1', HostConfig: { Mounts: [{ Type: 'volume', Target: 'relative' }] } };
    expect(() => checkedRequest(places, body))
      .to.throw(/absolute/)
      .that.satisfies((error: unknown) => failureOfStart(error)?.kind === 'volume');
  });
});
