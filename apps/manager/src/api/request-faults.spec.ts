import { eventually } from '#libs/concurrency/testing';
import { LastResort } from '#libs/faults/testing';
import { expect } from 'chai';
import { countingIds, openTestApi, smallCluster, type TestApi } from './testing/test-api.js';

const fail = (): never => {
  throw new Error('a bug');
};

describe('a callback that throws in the manager', () => {
  const last = new LastResort();
  const secret = { Name: 'key', Data: 'eA==' };
  let api: TestApi;
  let faulty: 'request' | 'store' | undefined;

  before(async () => {
    const ids = countingIds();
    const newId: typeof ids = () => {
      if (faulty === 'request') setImmediate(fail);
      return ids();
    };
    api = await openTestApi(await smallCluster(), undefined, { faults: last.faults, newId });
    const { propose } = api.store;
    api.store.propose = (changes) => {
      // The request hangs, because the fault prevented the result that it waits for.
      if (faulty === 'request') return new Promise(() => undefined);
      if (faulty === 'store') setImmediate(fail);
      return propose.call(api.store, changes);
    };
    last.begin();
  });
  after(async () => {
    last.end();
    await api.close();
  });

  it('fails only the request that scheduled it', async () => {
    faulty = 'request';
    expect(await api.call('POST', '/secrets/create', secret)).to.deep.equal({
      status: 500,
      body: { message: 'a bug' },
    });
    faulty = undefined;
    expect((await api.call('GET', '/secrets')).status).to.equal(200);
    expect([last.ended, last.fatal]).to.deep.equal([['request: a bug'], []]);
  });

  it('exits the process if it belongs to the store, whichever request caused the write', async () => {
    faulty = 'store';
    await api.call('POST', '/secrets/create', { ...secret, Name: 'another' });
    await eventually(() => last.fatal.length > 0);
    expect(last.fatal).to.deep.equal(['a bug']);
  });
});
