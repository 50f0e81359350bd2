/** Describes the start and the end of an automatic rollback, which are sent to alert destinations. Pure. */
import type { ClusterView, Rollout, Service, TaskTrouble } from '#libs/model';
import { latestRollout } from '#libs/orchestrator';
import { taskState } from '#libs/status';
import { troubleOf } from '../health/service-health.js';
import type { EventRecord } from './event-record.js';

export interface EventAlert {
  key: string;
  commands: string[];
  /** The task whose failure caused the event. The leader adds its last log line to the alert. */
  task?: TaskTrouble;
  /** Set if the event resolves a problem that began at this time. */
  resolvesSinceMs?: number;
}

type Sentence = Pick<EventRecord, 'level' | 'message'> & { alert?: EventAlert };

/** Undefined unless this change starts or ends an automatic rollback. */
export function describeRollback(
  view: ClusterView,
  before: Readonly<Service>,
  after: Readonly<Service>,
): Sentence | undefined {
  const state = after.updateStatus?.state;
  const isStart = after.release?.number !== before.release?.number && after.release?.author === 'enxame';
  const isEnd =
    before.updateStatus?.state === 'rollback_started' &&
    state !== 'rollback_started' &&
    after.release?.number === before.release?.number;
  if (!state?.startsWith('rollback') || !(isStart || isEnd)) return undefined;
  const rollback = latestRollout(after);
  if (rollback.author !== 'enxame') return undefined;
  const { Name: name } = after.spec;
  const key = `rollback/service/${name}`;
  const commands = [
    `enxame rollout history ${name}`,
    `enxame events ${name}`,
    `enxame logs ${name} --tail 50`,
  ];
  if (state === 'rollback_completed' && !isStart) {
    const alert = { key, commands, resolvesSinceMs: rollback.startedAtMs };
    return { level: 'info', message: `The rollback of ${name} is complete.`, alert };
  }
  const hasFailed = state === 'rollback_paused';
  const { text, task } = causeOf(view, after, rollback, hasFailed ? rollback.reason : rollback.cause);
  const what = hasFailed
    ? `The rollback of ${name} failed too, and is paused`
    : `The update of ${name} failed${state === 'rollback_started' ? ', and its rollback has started' : ' and was rolled back'}`;
  const alert = { key, commands, task };
  return { level: 'problem', message: text ? `${what}: ${text.replace(/\.$/, '')}.` : `${what}.`, alert };
}

/** Describes the failed task, which the stored reason names only by its ID. */
function causeOf(
  view: ClusterView,
  service: Readonly<Service>,
  { failedTask, startedAtMs }: Readonly<Rollout>,
  reason = '',
): { text: string; task?: TaskTrouble } {
  if (failedTask === undefined || !reason.includes(failedTask.id)) return { text: reason };
  const stored = view.tasks.get(failedTask.id);
  if (stored === undefined) return { text: failedTask.error ? `${reason} (${failedTask.error})` : reason };
  const task = troubleOf(view, service, stored, startedAtMs);
  return { text: `task ${task.name} ${taskState(task, { withAge: false })}`, task };
}
