import { expect } from 'chai';
import { OnlyManagerDown, requireOnlyManagerUp } from './find-cluster.js';
import { factsIn } from './machine-facts.js';

describe("a cluster's only manager", () => {
  const info = (LocalNodeState: string): string =>
    `info=${JSON.stringify({ Swarm: { LocalNodeState, NodeAddr: '10.0.1.11', RemoteManagers: [{ Addr: '10.0.1.11:2377' }] } })}`;
  const cases: [what: string, answer: string, isDown: boolean][] = [
    ['is stopped', 'advertised=10.0.1.11\nmanagers=10.0.1.11:2377', true],
    ['is stopped, with IPv6', 'advertised=fd00::1\nmanagers=[fd00::1]:2377', true],
    ['runs only its agent', info('active'), true],
    ['works', `${info('active')}\nnodes=[]`, false],
    ['is locked', info('locked'), false],
    ['is one of two managers', 'advertised=10.0.1.11\nmanagers=10.0.1.11:2377 10.0.1.12:2377', false],
    ['is a worker', 'advertised=10.0.1.12\nmanagers=10.0.1.11:2377', false],
    ['is in no cluster', 'name=m1', false],
  ];
  for (const [what, answer, isDown] of cases) {
    it(`is ${isDown ? '' : 'not '}found down on a machine that ${what}`, () => {
      const check = (): void => requireOnlyManagerUp([factsIn('m1', answer)]);
      if (isDown) expect(check).to.throw(OnlyManagerDown);
      else expect(check).to.not.throw();
    });
  }
});
