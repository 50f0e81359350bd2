import { expect } from 'chai';
import type { ServiceId } from '#libs/model';
import { reportOf, usageBetween, type Counters, type Measured } from './stats-sampler.js';

describe("a node's stats", () => {
  const first: Counters = {
    atMs: 0,
    cpuNanoseconds: 1e9,
    memoryBytes: 5,
    receivedBytes: 100,
    sentBytes: 100,
  };

  it('turns counters into rates', () => {
    const now = { atMs: 10_000, cpuNanoseconds: 6e9, memoryBytes: 7, receivedBytes: 1100, sentBytes: 20 };
    expect(usageBetween(first, now)).to.deep.equal([500, 7, 100, 0]);
    expect(usageBetween(undefined, now)).to.deep.equal([0, 7, 0, 0]);
  });

  it('sums tasks by service, and lists single tasks only for watched services', () => {
    const task = (service: string, id: string): Measured => ({
      labels: { 'com.docker.swarm.service.id': service, 'com.docker.swarm.task.id': id },
      usage: [1, 10, 100, 1000],
    });
    const containers = [
      task('web', 'w1'),
      task('web', 'w2'),
      task('db', 'd1'),
      { ...task('', ''), labels: {} },
    ];
    expect(reportOf([900, 64, 0, 0], containers, ['db' as ServiceId])).to.deep.equal({
      node: [900, 64, 400, 4000],
      services: { web: [2, 20, 200, 2000], db: [1, 10, 100, 1000] },
      tasks: { d1: [1, 10, 100, 1000] },
    });
  });
});
