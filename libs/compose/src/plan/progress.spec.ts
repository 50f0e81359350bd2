import type { ServiceSpec, TaskSpec, TaskState, UpdateState } from '#libs/model';
import { expect } from 'chai';
import type { LiveService, LiveTask } from './cluster.js';
import { ProgressJudge } from './progress.js';

/** Tasks are written as `ID:STATE[:ERROR]`. */
type Step = [seconds: number, tasks: string, update?: UpdateState];

function watch(
  spec: Partial<ServiceSpec>,
  steps: Step[],
  {
    earlier = '',
    untouched,
    desired = 1,
  }: { desired?: number; earlier?: string; untouched?: UpdateState } = {},
): string[] {
  const TaskTemplate: TaskSpec = spec.TaskTemplate ?? {};
  const serviceOf = (State?: UpdateState): LiveService => ({
    ID: 's',
    Version: { Index: 1 },
    Spec: { Name: 'web', Mode: { Replicated: { Replicas: 1 } }, ...spec, TaskTemplate },
    ServiceStatus: { DesiredTasks: desired },
    isScheduled: spec.Labels?.['enxame.cron'] !== undefined,
    UpdateStatus: State && { State, Message: State },
  });
  const tasksOf = (text: string): LiveTask[] =>
    (text.match(/\S+/g) ?? []).map((task) => {
      const [ID = '', State, Err] = task.split(':');
      const Spec = ID === 'old' ? { ForceUpdate: 9 } : TaskTemplate;
      return {
        ID,
        ServiceID: 's',
        Slot: 1,
        Spec,
        DesiredState: 'running',
        Status: { State: State as TaskState, Err },
      };
    });
  const judge = new ProgressJudge(tasksOf(earlier), untouched && serviceOf(untouched));
  return steps.map(
    ([seconds, tasks, update]) =>
      judge.judge({
        service: serviceOf(update),
        tasks: tasksOf(tasks),
        awaitsPromotion: false,
        nowMs: seconds * 1_000,
      }).phase,
  );
}

describe("judging a service's progress", () => {
  it('watches new tasks for five seconds, and starts again when one is replaced', () => {
    const steps: Step[] = [
      [0, 'a:starting'],
      [1, 'a:running'],
      [5, 'a:failed b:running'],
      [9, 'a:failed b:running'],
      [10, 'a:failed b:running'],
    ];
    expect(watch({}, steps)).to.deep.equal(['waiting', 'ready', 'ready', 'ready', 'done']);
  });

  it('does not wait for tasks that ran before, for a schedule or for zero replicas', () => {
    expect(
      watch({}, [[0, 'a:running', 'rollback_completed']], {
        earlier: 'a:running',
        untouched: 'rollback_completed',
      }),
    ).to.deep.equal(['done']);
    expect(watch({ Labels: { 'enxame.cron': '@daily' } }, [[0, '']])).to.deep.equal(['done']);
    expect(watch({}, [[0, '', 'completed']], { desired: 0 })).to.deep.equal(['done']);
    expect(watch({ Mode: { Replicated: { Replicas: 0 } } }, [[0, '']])).to.deep.equal(['done']);
  });

  it("takes the leader's word for the end of an update", () => {
    const start: Step[] = [
      [0, 'old:running'],
      [1, 'a:running', 'updating'],
    ];
    const ends = (['completed', 'paused', 'rollback_started', 'rollback_completed'] as const).map((state) =>
      watch({}, [...start, [2, 'a:running', state]]),
    );
    expect(ends).to.deep.equal(
      ['done', 'failed', 'waiting', 'rolled-back'].map((phase) => ['waiting', 'waiting', phase]),
    );
  });

  it('gives up at the third failure, without counting those before the deployment', () => {
    const steps: Step[] = [
      [0, 'x:failed a:failed b:rejected c:ready'],
      [5, 'x:failed a:failed b:rejected c:complete d:ready'],
    ];
    expect(watch({}, steps, { earlier: 'x:failed' })).to.deep.equal(['waiting', 'failing']);
  });

  it('gives up on a task without a node after a minute, unless the leader has a deadline', () => {
    const steps = (update?: UpdateState): Step[] =>
      [0, 59, 60].map((seconds) => [seconds, 'a:pending:full', update]);
    expect(watch({}, steps())).to.deep.equal(['waiting', 'waiting', 'failing']);
    expect(watch({ Labels: { 'enxame.rollout': 'canary' } }, steps('updating'))).to.deep.equal([
      'waiting',
      'waiting',
      'waiting',
    ]);
  });

  it('judges tasks that are not restarted by their exit', () => {
    const TaskTemplate = { RestartPolicy: { Condition: 'none' } } as const;
    expect(watch({ TaskTemplate }, [[0, 'a:complete']])).to.deep.equal(['done']);
    expect(
      watch({ TaskTemplate }, [
        [0, 'a:failed'],
        [5, 'a:failed'],
      ]),
    ).to.deep.equal(['waiting', 'failing']);
    const job = { TaskTemplate, Mode: { ReplicatedJob: { TotalCompletions: 1 } } };
    expect(
      watch(job, [
        [0, ''],
        [1, 'a:running'],
        [2, 'a:complete'],
      ]),
    ).to.deep.equal(['waiting', 'waiting', 'done']);
    expect(watch(job, [[0, 'a:failed']])).to.deep.equal(['failed']);
  });
});
