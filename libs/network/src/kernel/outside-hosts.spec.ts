import type { OutsideHost } from '#libs/model';
import { expect } from 'chai';
import { OutsideHosts } from './outside-hosts.js';

describe('the addresses of outside servers', () => {
  const minuteMs = 60_000;
  function world(named: OutsideHost[]) {
    const state = { nowMs: 0, lookups: 0, answer: ['10.0.1.5'] as string[] | undefined };
    const hosts = new OutsideHosts({
      named: () => named,
      nowMs: () => state.nowMs,
      async lookUp() {
        state.lookups++;
        if (state.answer === undefined) throw new Error('no answer');
        return state.answer;
      },
    });
    const after = async (ms: number): Promise<string[]> => {
      state.nowMs += ms;
      await hosts.refresh();
      return hosts.addresses().map(({ address }) => address);
    };
    return { state, hosts, after };
  }

  it('follow a name, and keep its last answer while the lookup fails', async () => {
    const named = ['s3.test', 'fd00::9'].map((host) => ({ host, what: 'a server' }));
    const { state, after } = world(named);
    expect(await after(0)).to.deep.equal(['10.0.1.5', 'fd00::9']);
    state.answer = ['10.0.2.5'];
    expect(await after(minuteMs)).to.deep.equal(['10.0.1.5', 'fd00::9']);
    expect(await after(5 * minuteMs)).to.deep.equal(['10.0.2.5', 'fd00::9']);
    state.answer = undefined;
    expect(await after(5 * minuteMs)).to.deep.equal(['10.0.2.5', 'fd00::9']);
    expect(state.lookups).to.equal(3);
    named.length = 0;
    expect(await after(0)).to.deep.equal([]);
  });

  it('include a registry for a day after its last use, without further lookups', async () => {
    const { state, hosts, after } = world([]);
    await Promise.all([1, 2].map(() => hosts.contact({ host: 'registry.test', what: 'a registry' })));
    expect(await after(23 * 60 * minuteMs)).to.deep.equal(['10.0.1.5']);
    expect(await after(2 * 60 * minuteMs)).to.deep.equal([]);
    expect(state.lookups).to.equal(1);
  });
});
