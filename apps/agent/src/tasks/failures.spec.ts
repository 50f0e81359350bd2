import type { ContainerExit } from '#libs/runtime';
import { expect } from 'chai';
import { checkedRequest } from '../engine/containers/create-route.js';
import { failureOfExit, failureOfStart } from './failures.js';

describe('the failure of a start', () => {
  it('has a kind of its own for a refused mount', () => {
    const places = {} as Parameters<typeof checkedRequest>[0];
    const body = { Image: 'demo:1', HostConfig: { Mounts: [{ Type: 'volume', Target: 'relative' }] } };
    expect(() => checkedRequest(places, body))
      .to.throw(/absolute/)
      .that.satisfies((error: unknown) => failureOfStart(error)?.kind === 'volume');
  });
});

describe('the failure of a killed program', () => {
  it("is not the program's own if a lease has ended", () => {
    const exit = { exitCode: 137 } as ContainerExit;
    const kinds = [false, true].map((hasLostLease) => failureOfExit(exit, { hasLostLease })?.kind);
    expect(kinds).to.deep.equal(['exit', 'container-lost']);
  });
});
