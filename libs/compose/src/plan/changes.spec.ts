import type { ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { giversFirst } from './changes.js';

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
