import type { StoreEvent } from '#libs/model';
import type { StateMachine } from '#libs/raft';
import type { ReplicatedStore } from '#libs/store';
import { expect } from 'chai';
import { Latencies } from './latencies.js';

describe('latencies of a manager', () => {
  it("cover the log, the store, snapshots and scheduling, under Swarm's names", async () => {
    let nowMs = 0;
    const after = <T>(ms: number, value: T): T => {
      nowMs += ms;
      return value;
    };
    const latencies = new Latencies({ nowMs: () => nowMs });
    const log = latencies.ofLog({
      propose: async () => after(20, { index: 1, result: [] }),
      readIndex: async () => after(3, 1),
    });
    const store = latencies.ofStore({
      propose: () => log.propose(new Uint8Array()).then(({ index }) => after(10, { index })),
    } as unknown as ReplicatedStore);
    expect(await store.propose([])).to.deep.equal({ index: 1 });
    await log.readIndex();
    const failing = latencies.ofLog({
      propose: () => Promise.reject(after(5, new Error('no leader'))),
      readIndex: log.readIndex,
    });
    expect(await failing.propose(new Uint8Array()).catch(({ message }: Error) => message)).to.equal(
      'no leader',
    );

    let isTaken = false;
    const machine = latencies.ofMachine({
      snapshot: () => {
        isTaken = true;
        return [new Uint8Array(1), new Uint8Array(2)];
      },
    } as unknown as StateMachine);
    const chunks = machine.snapshot();
    expect(isTaken, 'the picture is of this moment').to.equal(true);
    for (const _ of chunks) nowMs += 100;

    const task = (state: string) => ({ createdAtMs: 1_000, status: { state } });
    const change = (before: string, now: string) => ({
      table: 'tasks',
      before: task(before),
      after: task(now),
    });
    const changes = [
      change('starting', 'running'),
      change('running', 'running'),
      change('running', 'failed'),
    ];
    latencies.scheduled({ changes } as unknown as StoreEvent, 1_300);

    const sums = Object.entries(latencies.all).map(([name, { sum, counts }]) => [
      name,
      counts.reduce((all, one) => all + one, 0),
      Math.round(sum * 1000),
    ]);
    expect(sums).to.deep.equal([
      ['swarm_raft_transaction_latency_seconds', 2, 25],
      ['swarm_raft_snapshot_latency_seconds', 1, 200],
      ['swarm_store_write_tx_latency_seconds', 1, 30],
      ['swarm_store_read_tx_latency_seconds', 1, 3],
      ['swarm_dispatcher_scheduling_delay_seconds', 1, 300],
    ]);
  });
});
