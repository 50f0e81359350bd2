import type { Change, NodeId, Task, TaskState } from '#libs/model';
import {
  promotions,
  volumeHomes,
  volumeLocks,
  volumeMoves,
  type Promotion,
  type VolumeMove,
} from '#libs/orchestrator';
import { applyChanges, StoreState } from '#libs/store';
import { expect } from 'chai';
import { plainNode, plainTask, revision, web } from '../../cluster/sessions/testing/example-cluster.js';
import { isBeingReplaced, oldTaskGraceMs } from './replacement.js';

const [a, b] = ['a', 'b'].map((id) => ({ id: id as NodeId, hostname: `host-${id}` })) as [
  VolumeMove['from'],
  VolumeMove['to'],
];
const taskTemplate = {
  ContainerSpec: { Image: 'web', Mounts: [{ Type: 'volume' as const, Source: 'data', Target: '/data' }] },
};
const cluster: Change[] = [
  ...[plainNode('a', 1, 'ready'), plainNode('b', 2, 'ready'), plainNode('lost', 3, 'down')].map(
    (object): Change => ({ op: 'put', table: 'nodes', object }),
  ),
  {
    op: 'put',
    table: 'revisions',
    object: { id: revision, serviceId: web, serviceName: 'web', serviceLabels: {}, taskTemplate },
  },
  {
    op: 'put',
    table: 'services',
    object: { id: web, revisionId: revision, spec: { Name: 'web', TaskTemplate: taskTemplate } },
  },
];

let count = 0;
function old(state: TaskState, node = 'a', hasRun = true): Change {
  const task = plainTask(`t${count++}`, node, state, 'shutdown');
  if (hasRun && state !== 'running') task.status.container!.exitCode = 0;
  return { op: 'put', table: 'tasks', object: task };
}
function next(cause: Task['cause'], state: TaskState = 'ready', slot = 1): Change {
  const task = plainTask(`t${count++}`, state === 'pending' ? undefined : 'a', state, 'ready');
  if (state === 'pending') task.status.error = 'no suitable node';
  return { op: 'put', table: 'tasks', object: { ...task, cause, slot } };
}
const home = (node: VolumeMove['from']) =>
  volumeHomes.put({ id: 'data', pinnedBy: ['web'], node, hasData: true });
const move = (state: VolumeMove['state']) =>
  volumeMoves.put({
    id: 'data',
    moveId: 'm',
    from: a,
    to: b,
    replace: false,
    state,
    copiedBytes: 0,
    totalBytes: 0,
  });
const lock = (operation: 'restore' | 'promotion') =>
  volumeLocks.put({ id: 'data', operation, holderId: 'h', renewals: 0, stopsTasksOn: [a.id] });
const promotion = (cause: Promotion['cause'], state: Promotion['state'] = 'running') =>
  promotions.put({ id: 'standby', volumes: ['data'], from: a, to: b, cause, state });
const waiting = (): Change[] => [home(a), next('drain', 'pending'), old('shutdown')];

describe('a service without endpoints', () => {
  const table: [what: string, isPlanned: boolean, ...history: Change[]][] = [
    ['its task drains for an update', true, next('update'), old('running')],
    ['the new version starts', true, old('shutdown'), next('update', 'starting')],
    ['an update waits for the port of the old task', true, next('update', 'pending'), old('running')],
    ['it is updated long after a crash', true, old('failed'), next('update'), old('running')],
    ['it is global and its node is back', true, next('scale', 'ready', 0), old('running')],
    ['its node is drained', true, next('drain'), old('shutdown')],
    ['its volume moves', true, home(a), move('stopping'), next('drain', 'pending'), old('shutdown')],
    ['its volume has just moved', true, home(b), next('drain', 'pending'), old('shutdown'), move('done')],
    [
      'the move of its volume has just failed',
      true,
      home(a),
      next('drain', 'pending'),
      old('shutdown'),
      move('failed'),
    ],
    [
      'its volume moved earlier, and no node can take it',
      false,
      home(b),
      move('done'),
      next('drain', 'pending'),
      old('shutdown'),
    ],
    ['its volume is restored', false, home(a), lock('restore'), next('drain'), old('shutdown')],
    ['a user promotes its standby', true, promotion('request'), lock('promotion'), ...waiting()],
    ['its standby takes over for a drain', true, promotion('drain'), lock('promotion'), ...waiting()],
    ['it has stopped for a shutdown, and its standby catches up', true, promotion('drain'), ...waiting()],
    ['its standby has failed to take over', false, promotion('drain', 'failed'), ...waiting()],
    ['its standby waits for a restore', false, promotion('request'), lock('restore'), ...waiting()],
    ['its standby has just taken over', true, promotion('request', 'done'), lock('promotion'), ...waiting()],
    [
      'its standby replaces a lost node',
      false,
      home(a),
      promotion('failover'),
      lock('promotion'),
      next('drain', 'pending'),
      old('running', 'lost'),
    ],
    ['it was scaled to zero', false, old('running')],
    ['it is scaled up again', false, old('shutdown'), next('scale')],
    ['it is new', false, next('create')],
    ['its task crashed', false, old('failed'), next('restart')],
    ['it is updated in a crash loop', false, old('failed'), old('shutdown', 'a', false), next('update')],
    ['the new version crashed and is rolled back', false, old('shutdown'), old('failed'), next('update')],
    ['its node was lost', false, old('running', 'lost'), next('drain')],
  ];
  const viewAfter = (history: Change[]) =>
    [...cluster, ...history].reduce(
      (view, change, index) => applyChanges(view, [change], { index: index + 1, atMs: 1 }).state,
      StoreState.empty(),
    );

  it("has its old task's grace period while that task runs and another waits for it", () => {
    const histories = [
      [old('running'), next('update')],
      [old('shutdown'), next('update')],
      [old('running', 'lost'), next('drain')],
      [old('running')],
    ];
    expect(histories.map((history) => oldTaskGraceMs(viewAfter(history), web))).to.deep.equal([
      10_000,
      undefined,
      undefined,
      undefined,
    ]);
  });

  for (const [what, isPlanned, ...history] of table)
    it(`is ${isPlanned ? 'being replaced' : 'down'} when ${what}`, () => {
      expect(isBeingReplaced(viewAfter(history), web)).to.equal(isPlanned);
    });
});
