/** A release can go wrong after its success. The next deployment records that, so that no advice leads back to it. Pure. */
import type { ClusterView, Service } from '#libs/model';
import { historyOf, type Deployment } from './deployment-table.js';
import { isStillFailing } from './failing-sites.js';
import { keepsCrashing } from './final-verdict.js';
import { isSameContent, isSameSpec, runsOnce } from './stack-content.js';

/** The stack's last success, if all its services are as it left them, and one crashes or fails its requests. */
export function failingRelease(view: ClusterView, stack: string, nowMs: number): number | undefined {
  const history = historyOf(view, stack);
  const row = history.findLast(({ state }) => state === 'succeeded');
  if (row === undefined) return undefined;
  const specs = row.content.services.map(({ spec }) => spec).filter((spec) => !runsOnce(view, spec));
  const live = specs.flatMap((spec) => {
    const service = view.serviceByName(spec.Name);
    return service && isSameSpec(view, service.spec, spec) ? service : [];
  });
  // A later deployment may be the cause, or may have hidden the fault.
  const writer = history.find(
    ({ number, steps }) => number > row.number && steps.some(({ hasWritten }) => hasWritten),
  );
  if (writer !== undefined) return writer.foundFailing;
  // A site and its workers fail with the node of their database too.
  if (live.some((each) => hasLostItsNodes(view, each))) return undefined;
  const fails = live.some(
    (each) => isStillFailing(view, each) || keepsCrashing(view, each, row.version, nowMs),
  );
  return fails && live.length === specs.length ? row.number : undefined;
}

function hasLostItsNodes(view: ClusterView, { id }: Readonly<Service>): boolean {
  const running = view.tasksOfService(id).filter(({ status }) => status.state === 'running');
  return (
    running.length > 0 && running.every(({ nodeId = '' }) => view.nodes.get(nodeId)?.status.state !== 'ready')
  );
}

/** True if the deployment's version was found failing, and has not succeeded again since. */
export function hasFailedLater(view: ClusterView, { stack, state, content }: Readonly<Deployment>): boolean {
  const history = historyOf(view, stack);
  if (state !== 'succeeded' || !history.some(({ foundFailing }) => foundFailing)) return false;
  const last = history.findLast(
    (row) => row.state === 'succeeded' && isSameContent(view, row.content, content),
  );
  return last !== undefined && history.some(({ foundFailing }) => foundFailing === last.number);
}

/** The cause may have been outside the stack, so an undo still goes there. */
export function failingTargetNotes(view: ClusterView, target: Readonly<Deployment>): string[] {
  if (!hasFailedLater(view, target)) return [];
  const { stack, number } = target;
  const earlier = historyOf(view, stack).findLast(
    (row) => row.number < number && row.state === 'succeeded' && !hasFailedLater(view, row),
  );
  const advice = earlier ? ` To go further back, run: enxame stack undo ${stack} --to ${earlier.number}` : '';
  return [
    `The version of deployment ${number} crashed or failed its requests after it had succeeded.${advice}`,
  ];
}
