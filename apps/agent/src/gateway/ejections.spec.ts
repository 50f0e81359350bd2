import type { EndpointsItem } from '#libs/gateway';
import type { RevisionId, TaskId } from '#libs/model';
import { expect } from 'chai';
import { Ejections } from './ejections.js';
import { endpointsOf } from './testing/example-items.js';

describe('ejections', () => {
  const [a, b] = ['a', 'b'] as [TaskId, TaskId];
  const failAllButLast = (service: EndpointsItem, ejections = new Ejections()): string[] => {
    for (const { taskId } of service.endpoints.slice(0, -1)) ejections.failed(taskId, service, 0, 5);
    return [...ejections.ejected([service], 1)];
  };

  it('need five failures in a row', () => {
    const [ejections, service] = [new Ejections(), endpointsOf([a, b])];
    expect(ejections.failed(a, service, 0, 4)).to.equal(undefined);
    ejections.succeeded(a);
    expect(ejections.failed(a, service, 0, 4)).to.equal(undefined);
    expect(ejections.failed(a, service, 0)).to.equal('ejected');
  });

  it('last 10 s, double each time up to 5 minutes, and last 10 s again after a quiet period', () => {
    const [ejections, service] = [new Ejections(), endpointsOf([a, b])];
    let nowMs = 0;
    const secondsOut = (): number => {
      const fromMs = nowMs;
      ejections.failed(a, service, nowMs, 5);
      while (ejections.ejected([service], nowMs).has(a)) nowMs += 1_000;
      return (nowMs - fromMs) / 1_000;
    };
    expect(Array.from({ length: 7 }, secondsOut)).to.deep.equal([10, 20, 40, 80, 160, 300, 300]);
    nowMs += 300_000;
    expect(secondsOut()).to.equal(10);
  });

  it('never take more than half of the tasks, also after a scale-down', () => {
    expect(new Ejections().failed(a, endpointsOf([a]), 0, 5)).to.equal(undefined);
    expect(failAllButLast(endpointsOf(['a', 'b', 'c']))).to.deep.equal(['a']);
    const ejections = new Ejections();
    expect(failAllButLast(endpointsOf(['a', 'b', 'c', 'd']), ejections)).to.deep.equal(['a', 'b']);
    expect([...ejections.ejected([endpointsOf(['a', 'b', 'c'])], 2)]).to.deep.equal(['a']);
  });

  it("never take a canary's only task", () => {
    const traffic = { revisionId: 'new' as RevisionId, percent: 10 };
    expect(failAllButLast({ ...endpointsOf(['new1', 'a', 'b']), traffic })).to.deep.equal(['a']);
  });

  it('take the only task of a version that is known to fail', () => {
    const traffic = { revisionId: 'new' as RevisionId, percent: 50, isFailing: true } as const;
    expect(failAllButLast({ ...endpointsOf(['new1', 'a']), traffic })).to.deep.equal(['new1']);
  });

  it('end when all other tasks fail too, and begin again once one of them works', () => {
    const [ejections, service] = [new Ejections(), endpointsOf([a, b])];
    const changes = [a, b, a, b].map((task) => ejections.failed(task, service, 0, 5));
    expect(changes).to.deep.equal(['ejected', 'readmitted', undefined, undefined]);
    expect([...ejections.ejected([service], 1)]).to.deep.equal([]);
    ejections.succeeded(a);
    ejections.failed(b, service, 1);
    expect([...ejections.ejected([service], 2)]).to.deep.equal([b]);
  });
});
