import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { lastReplicaRule } from './last-replica-rule.js';

const running = { state: 'running' };
const homeless = { state: 'pending', error: 'no suitable node' };
const startFirst = { UpdateConfig: { Order: 'start-first' } };

describe('a rollback beside replicas without a node', () => {
  const cases: [title: string, spec: object, perNode: number, other: object, isWarned: boolean][] = [
    ['stop-first', {}, 0, homeless, true],
    ['start-first', startFirst, 0, homeless, false],
    ['start-first with one replica per node', startFirst, 1, homeless, true],
    ['a second replica that runs', {}, 1, running, false],
  ];
  for (const [title, more, MaxReplicas, other, isWarned] of cases)
    it(`${isWarned ? 'warns' : 'does not warn'} for ${title}`, () => {
      const specOf = (Image: string) => ({
        Name: 'web',
        TaskTemplate: { ContainerSpec: { Image }, Placement: { MaxReplicas } },
        ...more,
      });
      const task = { serviceId: 's', revisionId: 'r', desiredState: 'running', networks: [] };
      const view = viewOf({
        services: [{ id: 's', revisionId: 'r', spec: specOf('web:2') }] as never,
        tasks: [running, other].map((status, slot) => ({ ...task, id: `t${slot}`, slot, status })) as never,
      });
      const input = { view, spec: specOf('web:1'), before: view.serviceByName('web'), isRollback: true };
      expect([...lastReplicaRule(input)]).to.have.length(isWarned ? 1 : 0);
    });
});
