/** A version that comes back, as in an undo, may be known to crash only after its monitor time. Pure. */
import type { ClusterView, Service, Task, TaskSpec } from '#libs/model';
import { endedByItself, hasLostLease } from '../task-predicates.js';
import { canonical } from '../template.js';
import { lifetimeMsOf } from './uptime.js';

/** A task that ran for longer than this before it crashed is not in a crash loop. */
export const crashLoopLifeMsMax = 150_000;

/** An undo adds a digest, and stores secrets and configs under new IDs, so its template equals no earlier one. */
function programIn(template: TaskSpec | undefined): string {
  const { Image = '', Command, Args, Env } = template?.ContainerSpec ?? {};
  return canonical({ Image: Image.split('@')[0], Command, Args, Env });
}

/** How long the service's program lived in its last crash loop. Zero if it had none, or has run twice as long since. */
export function loopLifeMsOf(view: ClusterView, { id, spec }: Readonly<Service>): number {
  const isCrash = (task: Readonly<Task>): boolean =>
    task.status.state === 'failed' && endedByItself(task) && !hasLostLease(task);
  const all = view.tasksOfService(id).filter(({ run }) => run === undefined);
  if (!all.some(isCrash)) return 0;
  const program = programIn(spec.TaskTemplate);
  const own = all
    .filter(({ revisionId }) => programIn(view.revisions.get(revisionId)?.taskTemplate) === program)
    .sort((a, b) => a.version - b.version);
  const last = own.findLast(isCrash);
  const lifeMs = (last?.cause === 'restart' && lifetimeMsOf(last)) || 0;
  const isOver = own.some(
    (task) => task.version > (last?.version ?? 0) && (task.status.upMs ?? 0) >= 2 * lifeMs,
  );
  return isOver || lifeMs > crashLoopLifeMsMax ? 0 : lifeMs;
}
