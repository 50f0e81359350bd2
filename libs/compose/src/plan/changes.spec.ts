import type { ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { giversFirst, jobWriterLines, takeoverConsequences } from './changes.js';

describe('the order in which changes are checked', () => {
  const specOf = (Name: string, mounts: boolean, isExclusive = false): ServiceSpec => ({
    Name,
    Labels: { 'enxame.volumes.exclusive': String(isExclusive) },
    TaskTemplate: {
      ContainerSpec: { Image: 'a', Mounts: mounts ? [{ Type: 'volume', Source: 'd', Target: '/d' }] : [] },
    },
  });

  for (const [isExclusive, staysWriter, expected] of [
    [true, false, 'worker,db'],
    [true, true, 'db,worker'],
    [false, false, 'db,worker'],
  ] as const)
    it(`is ${expected} if db ${isExclusive ? 'claims' : 'shares'} a volume that worker ${staysWriter ? 'keeps' : 'gives up'}`, () => {
      const changes = [
        { before: specOf('db', true), after: specOf('db', true, isExclusive) },
        { before: specOf('worker', true), after: specOf('worker', staysWriter) },
      ];
      const names = giversFirst(changes, (change) => change).map(({ after }) => after.Name);
      expect(names.join()).to.equal(expected);
    });
});

describe('the consequences in a chain of 500 dependencies', function () {
  // Comparing every pair again for each service takes minutes.
  this.timeout(10_000);
  const chainOf = (partsOf: (at: number) => Partial<ServiceSpec>): ServiceSpec[] =>
    Array.from({ length: 500 }, (_, at) => ({
      Name: `s${at}`,
      Labels: at === 0 ? ({} as Record<string, string>) : { 'enxame.depends-on': `s${at - 1}` },
      TaskTemplate: { ContainerSpec: { Image: 'a' } },
      ...partsOf(at),
    }));

  it('name the services that the taker of a port waits for', () => {
    const [old, next] = [0, 499].map((owner) =>
      chainOf((at) => (at === owner ? { EndpointSpec: { Ports: [{ PublishedPort: 80 }] } } : {})),
    );
    const all = next!.map((after, at) => ({ before: old![at], after }));
    const late = Array.from({ length: 498 }, (_, at) => `s${498 - at}`).join(', ');
    expect(takeoverConsequences(all.at(-1)!, all)).to.deep.equal([
      `takes a port from s0, with downtime until it has started, which includes the wait for ${late}`,
    ]);
  });

  it('are none for jobs without data', () => {
    const all = chainOf(() => ({ Mode: { ReplicatedJob: {} } })).map((after) => ({ after }));
    expect(all.flatMap(({ after }) => jobWriterLines(after, all, []))).to.deep.equal([]);
  });
});
