/** Explains errors that came with the end of a back end's old task, although both its versions may work. Pure. */
import type { Step } from './deployment-table.js';
import { replacedTasksOf } from './drained-back-ends.js';
import type { RequestInput } from './request-outcome.js';
import { roundMs } from './request-shares.js';
import { servicesOf } from './route-outcome.js';

/** The exit code after SIGKILL. */
const killedCode = 137;

export function killedBackEndNotes(
  { view, nowMs, requests }: RequestInput,
  steps: readonly Step[],
): string[] {
  const batches = servicesOf(view, steps).flatMap((each) => requests?.of(view, each, nowMs).recent ?? []);
  const hasErrorsNear = (endMs: number): boolean =>
    batches.some(({ errors, atMs }) => errors > 0 && Math.abs(atMs - endMs) < 2 * roundMs);
  const names = replacedTasksOf(view, steps)
    .filter(({ status }) => status.state === 'shutdown' && status.container?.exitCode === killedCode)
    .filter(({ updatedAtMs }) => hasErrorsNear(updatedAtMs))
    .flatMap(({ serviceId }) => view.services.get(serviceId)?.spec.Name ?? []);
  return [...new Set(names)].map(
    (name) =>
      `Requests failed when an old task of ${name} was killed, because it had not exited within its stop_grace_period. On its stop signal, a server must also close its keep-alive connections, for example by answering with "Connection: close".`,
  );
}
