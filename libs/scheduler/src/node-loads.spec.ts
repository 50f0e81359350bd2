import type { AppliedChange, Change, NodeId, RevisionId, ServiceId, TaskId, TaskState } from '#libs/model';
import { applyChanges, StoreState } from '#libs/store';
import { expect } from 'chai';
import fc from 'fast-check';
import { NodeLoads } from './node-loads.js';
import { schedule } from './schedule.js';

const nodes = ['n1', 'n2', 'n3'] as NodeId[];
const services = ['web', 'db'] as ServiceId[];
const states: readonly TaskState[] = ['pending', 'assigned', 'running', 'failed'];

function node(id: NodeId, memoryBytes: number): Change {
  return {
    op: 'put',
    table: 'nodes',
    object: {
      id,
      index: nodes.indexOf(id) + 1,
      spec: { Role: 'worker', Availability: 'active' },
      description: {
        hostname: id,
        platform: { os: 'linux', architecture: 'x86_64' },
        resources: { nanoCpus: 4e9, memoryBytes },
        engine: { version: '', labels: {} },
      },
      status: { state: 'ready', message: '', address: '' },
    },
  };
}

function service(id: ServiceId, hostPort: number): Change[] {
  const revisionId = `${id}-1` as RevisionId;
  const template = { Resources: { Reservations: { MemoryBytes: 10, NanoCPUs: 5 } } };
  const spec = {
    Name: id,
    TaskTemplate: template,
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: hostPort, PublishMode: 'host' as const }] },
  };
  const revision = {
    id: revisionId,
    serviceId: id,
    serviceName: id,
    serviceLabels: {},
    taskTemplate: template,
  };
  return [
    { op: 'put', table: 'revisions', object: revision },
    { op: 'put', table: 'services', object: { id, spec, revisionId } },
  ];
}

/** Maps numbers to changes of a cluster; none where the change would not be valid. */
function step(view: StoreState, [verb, a, b, c]: readonly number[]): Change[] {
  const nodeId = nodes[a! % nodes.length]!;
  const serviceId = services[b! % services.length]!;
  const taskId = `t${c! % 6}` as TaskId;
  const task = view.tasks.get(taskId);
  switch (verb) {
    case 0:
      return view.nodes.get(nodeId) === undefined
        ? [node(nodeId, 100 + b!)]
        : [{ op: 'delete', table: 'nodes', id: nodeId }];
    case 1: {
      const known = view.services.get(serviceId);
      if (known === undefined)
        return view.revisions.get(`${serviceId}-1`) === undefined ? service(serviceId, 80) : [];
      const EndpointSpec = { Ports: [{ PublishedPort: 80 + c!, PublishMode: 'host' as const }] };
      return [
        { op: 'patch', table: 'services', id: serviceId, fields: { spec: { ...known.spec, EndpointSpec } } },
      ];
    }
    case 2:
      return view.services.get(serviceId) === undefined
        ? []
        : [{ op: 'delete', table: 'services', id: serviceId }];
    case 3:
      if (task !== undefined) return [{ op: 'delete', table: 'tasks', id: taskId }];
      // A task is never created before its revision.
      if (view.revisions.get(`${serviceId}-1`) === undefined) return [];
      return [
        {
          op: 'put',
          table: 'tasks',
          object: {
            id: taskId,
            serviceId,
            revisionId: `${serviceId}-1` as RevisionId,
            slot: 1,
            nodeId,
            networks: [],
            ...(c! % 2 === 0 ? { genericResources: { gpu: [`gpu-${b}`], ssd: a! } } : {}),
            desiredState: 'running',
            cause: 'create',
            status: { state: states[a! % states.length]!, atMs: b!, message: '' },
          },
        },
      ];
    case 4: {
      if (task === undefined) return [];
      const status = { state: states[a! % states.length]!, atMs: b!, message: '' };
      return [{ op: 'patch', table: 'tasks', id: taskId, fields: { status } }];
    }
    default:
      return task === undefined
        ? []
        : [{ op: 'patch', table: 'tasks', id: taskId, fields: { desiredState: 'shutdown' } }];
  }
}

function inverse(applied: readonly AppliedChange[]): AppliedChange[] {
  return applied
    .toReversed()
    .map(({ table, id, before, after }) => ({ table, id, before: after, after: before }) as AppliedChange);
}

/** More pending tasks than can be placed, because each needs a host port. */
const waiting = services.flatMap((serviceId) =>
  [2, 3].map(
    (slot): Change => ({
      op: 'put',
      table: 'tasks',
      object: {
        id: `${serviceId}-${slot}` as TaskId,
        serviceId,
        revisionId: `${serviceId}-1` as RevisionId,
        slot,
        networks: [],
        desiredState: 'running',
        cause: 'create',
        status: { state: 'pending', atMs: 0, message: '' },
      },
    }),
  ),
);

describe('the loads of nodes', () => {
  it('give the same placements and explanations with and without the caches of earlier runs', () => {
    const number = fc.nat({ max: 11 });
    const steps = fc.array(fc.tuple(fc.nat({ max: 5 }), number, number, number), { minLength: 30 });
    let kept = 0;
    fc.assert(
      fc.property(steps, (drawn) => {
        let view = applyChanges(StoreState.empty(), waiting, { index: 1, atMs: 0 }).state;
        const loads = NodeLoads.measure(view);
        for (const [index, numbers] of drawn.entries()) {
          const { state, applied } = applyChanges(view, step(view, numbers), {
            index: index + 2,
            atMs: index,
          });
          view = state;
          loads.follow(view, applied);
          kept += loads.refusals.size;
          expect(schedule(view, { nowMs: 0, loads })).to.deep.equal(schedule(view, { nowMs: 0 }));
        }
      }),
      { seed: 8, numRuns: 200 },
    );
    expect(kept).to.be.above(1_000);
  });

  it('are the same when updated incrementally, measured from scratch, or after a change is undone', () => {
    const number = fc.nat({ max: 11 });
    const steps = fc.array(fc.tuple(fc.nat({ max: 5 }), number, number, number), { maxLength: 40 });
    fc.assert(
      fc.property(steps, (drawn) => {
        let view = StoreState.empty();
        const loads = NodeLoads.measure(view);
        for (const [index, numbers] of drawn.entries()) {
          const changes = step(view, numbers);
          const { state, applied } = applyChanges(view, changes, { index: index + 1, atMs: index });
          loads.follow(state, applied);
          expect(loads.all()).to.deep.equal(NodeLoads.measure(state).all());
          loads.follow(view, inverse(applied));
          expect(loads.all()).to.deep.equal(NodeLoads.measure(view).all());
          loads.follow(state, applied);
          view = state;
        }
      }),
      { seed: 7, numRuns: 300 },
    );
  });
});
