import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { secondWriters } from './second-writers.js';

interface User {
  nodes: string[];
  exclusive?: string;
  isReadOnly?: boolean;
  isJob?: boolean;
  state?: string;
  mount?: object;
}

function findingsOf(users: Record<string, User>): string[] {
  const all = Object.entries(users).map(([id, user]) => {
    const { nodes, exclusive, isReadOnly, isJob, state = 'running', mount } = user;
    const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data', ReadOnly: isReadOnly, ...mount }];
    const taskTemplate = { ContainerSpec: { Image: 'db', Mounts } };
    const spec = {
      Name: id,
      Labels: exclusive ? { 'enxame.volumes.exclusive': exclusive } : {},
      Mode: isJob ? { ReplicatedJob: {} } : { Replicated: { Replicas: nodes.length } },
      TaskTemplate: taskTemplate,
    };
    const task = { serviceId: id, revisionId: id, desiredState: 'running', networks: [], status: { state } };
    return {
      service: { id, revisionId: id, spec },
      revision: { id, serviceId: id, taskTemplate },
      tasks: nodes.map((nodeId, at) => ({ ...task, id: `${id}.${at}`, slot: at + 1, nodeId })),
    };
  });
  const view = viewOf({
    services: all.map(({ service }) => service) as never,
    revisions: all.map(({ revision }) => revision) as never,
    tasks: all.flatMap(({ tasks }) => tasks) as never,
  });
  return secondWriters(view).map(({ what }) => what.split(' write ')[0]!);
}

describe('the writers of an exclusive volume', () => {
  const db = { nodes: ['a'], exclusive: 'true' };
  const path = { Type: 'bind', Source: '/srv/db' };
  const nfs = { VolumeOptions: { DriverConfig: { Options: { type: 'nfs', device: ':/db' } } } };
  const cases: [title: string, users: Record<string, User>, found: string[]][] = [
    ['two replicas on one node', { db: { ...db, nodes: ['a', 'a'] } }, ['2 tasks of db']],
    ['a second service', { db, tool: { nodes: ['a'] } }, ['2 tasks of db and tool']],
    ['two services that both declare it', { db, tool: db }, ['2 tasks of db and tool']],
    ['replicas with a directory each', { db: { ...db, nodes: ['a', 'b'] } }, []],
    [
      'a host path on one node',
      { db: { ...db, mount: path }, tool: { nodes: ['a'], mount: path } },
      ['2 tasks of db and tool'],
    ],
    ['a host path on two nodes', { db: { ...db, nodes: ['a', 'b'], mount: path } }, []],
    ['a remote volume on two nodes', { db: { ...db, nodes: ['a', 'b'], mount: nfs } }, ['2 tasks of db']],
    ['a reader', { db, tool: { nodes: ['a'], isReadOnly: true } }, []],
    ['a job', { db, tool: { nodes: ['a'], isJob: true } }, []],
    ['a task that waits for its turn', { db, tool: { nodes: ['a'], state: 'ready' } }, []],
    ['sharing that is allowed', { db: { nodes: ['a', 'a'], exclusive: 'false' } }, []],
  ];
  for (const [title, users, found] of cases)
    it(`are ${found.length > 0 ? 'a' : 'no'} problem with ${title}`, () =>
      void expect(findingsOf(users)).to.deep.equal(found));
});
