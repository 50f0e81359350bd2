import { expect } from 'chai';
import { interruptionsBetween, type Look } from './failover-watch.js';

describe('an upgrade beside a volume with a standby', () => {
  const look = (ID: string, lostSince = 'yesterday', State = 'running'): Look => ({
    tasks: [
      {
        ID,
        ServiceID: 'db',
        DesiredState: 'running',
        Status: { State },
        Spec: { ContainerSpec: { Mounts: [{ Source: 'data' }] } },
      },
    ],
    promotions: [{ from: 'n1', to: 'n2', lostSince }],
  });
  const table: [what: string, after: Look, lines: string[]][] = [
    ['ignores an earlier failover', look('t1'), []],
    ['ignores a run that has completed', look('t1', 'yesterday', 'complete'), []],
    ['reports a task that was replaced', look('t2'), ['  a task that uses data was stopped']],
    [
      'reports a failover',
      look('t2', 'noon'),
      ['  data failed over from n1 to n2, without the writes since noon'],
    ],
    [
      'does not take silence for success',
      { tasks: undefined, promotions: [] },
      ['  no manager listed the tasks, so it is unknown whether the services with a standby kept running'],
    ],
  ];
  for (const [what, after, lines] of table)
    it(what, () => {
      expect(interruptionsBetween([['data']], look('t1'), after)).to.deep.equal(lines);
    });
});
