import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { expect } from 'chai';
import { leaseMs, type LeaseTerms } from '#libs/leases';
import { CutOffPause, isAnyReachable } from './cut-off-pause.js';

describe('the pause of a home whose lease nobody renews', () => {
  const lease = { id: 'lease', volumes: ['data'], standbyId: 'copy' } as LeaseTerms;

  /** Returns the seconds at which the pause began and ended. `events` happen at the second that is their key. */
  async function pauseOf(
    isReachable: boolean,
    events: Record<number, (pause: CutOffPause) => void> = {},
    untilMs = leaseMs,
  ) {
    let nowMs = 0;
    const [times, sleepers]: [number[], { atMs: number; wake(): void }[]] = [[], []];
    const pause = new CutOffPause({
      leases: () => [lease],
      leftMs: () => untilMs - nowMs,
      reachesAnyPeer: async () => isReachable,
      freeze: (_volumes, work) => (times.push(nowMs / 1_000), work().then(() => times.push(nowMs / 1_000))),
      sleep: (ms) => new Promise((wake) => sleepers.push({ atMs: nowMs + ms, wake })),
      log: () => undefined,
    });
    pause.asked(lease);
    for (; nowMs < 40_000; nowMs += 100) {
      events[nowMs / 1_000]?.(pause);
      for (const { atMs, wake } of sleepers) if (atMs === nowMs) wake();
      await setImmediate();
    }
    return times;
  }

  const renew = (pause: CutOffPause): void => pause.renewed(lease.id);

  it('begins at once if no other machine answers, and lasts until the writers have been killed', async () => {
    expect(await pauseOf(false)).to.deep.equal([1, 31]);
  });

  it('ends with a renewal', async () => {
    expect(await pauseOf(false, { 7: renew })).to.deep.equal([1, 7]);
  });

  it('waits for half of the lease while another machine answers, as in an election or an upgrade', async () => {
    expect([await pauseOf(true, { 14: renew }), await pauseOf(true)]).to.deep.equal([[], [15, 31]]);
  });

  it('begins when the witness refuses', async () => {
    expect(await pauseOf(true, { 3: (pause) => pause.refused(lease.id) })).to.deep.equal([3, 31]);
  });

  it('spares a machine that shuts down, and a lease whose deadline has not begun', async () => {
    expect([
      await pauseOf(false, { 0: (pause) => pause.stop() }),
      await pauseOf(false, {}, Infinity),
    ]).to.deep.equal([[], []]);
  });

  it('counts a machine as reachable whether or not its daemon listens', async () => {
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
    const whileListening = await isAnyReachable([address]);
    await once(server.close(), 'close');
    expect([whileListening, await isAnyReachable([address])]).to.deep.equal([true, true]);
  });
});
