import { expect } from 'chai';
import { checkedRequest } from '../engine/containers/create-route.js';
import { errorOfExit, failureOfStart } from './failures.js';

describe('the failure of a start', () => {
  it('has a kind of its own for a refused mount', async () => {
    const places = {} as Parameters<typeof checkedRequest>[0];
    const body = { Image: 'demo:1', HostConfig: { Mounts: [{ Type: 'volume', Target: 'relative' }] } };
    const error = await checkedRequest(places, body).catch((cause: unknown) => cause);
    expect(String(error)).to.contain('absolute');
    expect(failureOfStart(error)?.kind).to.equal('volume');
  });
});

describe('a task that exits with code 0', () => {
  const exit = { exitCode: 0, oomKilled: false, finishedAtMs: 1 };

  it('has failed if it is a job that was told to stop', () =>
    expect(errorOfExit({ exit, wasStopped: true }, { isOneOff: true })).to.equal(
      'task: non-zero exit (0): stopped before it had finished',
    ));

  it('is complete otherwise', () => {
    expect(errorOfExit({ exit }, { isOneOff: true })).to.equal(undefined);
    expect(errorOfExit({ exit, wasStopped: true }, {})).to.equal(undefined);
  });
});
