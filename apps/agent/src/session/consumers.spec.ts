import { setImmediate as turn } from 'node:timers/promises';
import { expect } from 'chai';
import type { AssignmentDelta, FeatureItem } from '#libs/model';
import { AssignmentSet } from './assignment-set.js';
import { Consumers, type Consumer } from './consumers.js';

interface Call {
  ids: string[];
  resolve(): void;
  reject(error: Error): void;
}

function consumerOf(kind: FeatureItem['kind']): Consumer & { calls: Call[] } {
  const calls: Call[] = [];
  return {
    name: kind,
    kinds: [kind],
    calls,
    apply: (set) =>
      new Promise((resolve, reject) => calls.push({ ids: [...set.items(kind).keys()], resolve, reject })),
  };
}

describe('consumers of assignments', () => {
  function node() {
    const set = new AssignmentSet();
    const [routes, jobs] = [consumerOf('a/route'), consumerOf('b/job')];
    const acknowledged: number[] = [];
    const consumers = new Consumers({
      set,
      consumers: [routes, jobs],
      applied: (generation) => acknowledged.push(generation),
      log: () => undefined,
      retryDelayMs: 0,
    });
    const send = (delta: Partial<AssignmentDelta>): void =>
      consumers.update(
        set.apply({
          generation: set.generation + 1,
          complete: false,
          put: [],
          changes: [],
          remove: [],
          ...delta,
        }),
      );
    return { routes, jobs, acknowledged, send };
  }
  const route = { kind: 'a/route', id: 'r' } as const;
  const job = { kind: 'b/job', id: 'j' } as const;

  it('acknowledges a generation only when every consumer has applied it', async () => {
    const { routes, jobs, acknowledged, send } = node();
    send({ put: [route, job] });
    send({ put: [{ kind: 'later/unknown', id: 'x' }] });
    routes.calls[0]!.resolve();
    await turn();
    expect(acknowledged).to.deep.equal([]);
    jobs.calls[0]!.resolve();
    await turn();
    expect(acknowledged).to.deep.equal([1, 2]);
    expect([routes.calls.length, jobs.calls.length]).to.deep.equal([1, 1]);
  });

  it('acknowledges despite a failing consumer that sends no traffic, and still calls it again', async () => {
    const { jobs, acknowledged, send } = node();
    jobs.sendsNoTraffic = true;
    send({ put: [job] });
    jobs.calls[0]!.reject(new Error('busy'));
    while (jobs.calls.length < 2) await turn();
    expect(acknowledged).to.deep.equal([1]);
  });

  it('calls a failed consumer again, and acknowledges nothing until it succeeds', async () => {
    const { routes, acknowledged, send } = node();
    send({ put: [route] });
    routes.calls[0]!.reject(new Error('busy'));
    while (routes.calls.length < 2) await turn();
    expect(acknowledged).to.deep.equal([]);
    routes.calls[1]!.resolve();
    await turn();
    expect(acknowledged).to.deep.equal([1]);
  });

  it('calls a consumer whose items are missing from a complete set', () => {
    const { routes, send } = node();
    send({ put: [route] });
    send({ complete: true, put: [job] });
    expect(routes.calls.map(({ ids }) => ids)).to.deep.equal([['r'], []]);
  });
});
