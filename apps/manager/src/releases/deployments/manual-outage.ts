/** Follows a site whose successes have ended with an update by hand, because no deployment judges that. Pure. */
import { isJob, stackLabel, type ClusterView, type Service } from '#libs/model';
import { latestRollout } from '#libs/orchestrator';
import { historyOf, isOpen } from './deployment-table.js';
import { countMin, hasSuccess, pauseMsMax, type Batch } from './request-shares.js';
import { calls } from './service-calls.js';
import { isSameSpec } from './stack-content.js';

export interface ManualOutage {
  /** The number of the stack's last success when it began. */
  after: number | undefined;
  requests: number;
  lastAtMs: number;
}

const lastRelease = (view: ClusterView, { spec }: Readonly<Service>): number | undefined =>
  historyOf(view, spec.Labels?.[stackLabel] ?? '').findLast(
    ({ state, kind }) => state === 'succeeded' && kind !== 'existing',
  )?.number;

/** A deployment that succeeds has accepted the site's answers. */
export const isAccepted = (
  view: ClusterView,
  service: Readonly<Service>,
  outage: ManualOutage | undefined,
): boolean => outage !== undefined && outage.after !== lastRelease(view, service);

/** The outage after another batch. A few failures before a pause may have been chance. */
export function outageAfter(
  view: ClusterView,
  service: Readonly<Service>,
  { outage, successAtMs = -Infinity }: { outage: ManualOutage | undefined; successAtMs: number | undefined },
  batch: Batch,
): ManualOutage | undefined {
  const { requests, stuck, atMs } = batch;
  if (requests === 0 && stuck <= 0) return outage;
  if (hasSuccess([batch])) return undefined;
  if (outage !== undefined) {
    const isChance = outage.requests < countMin && atMs - outage.lastAtMs > pauseMsMax;
    return isChance ? undefined : { ...outage, requests: outage.requests + requests, lastAtMs: atMs };
  }
  return atMs - successAtMs < pauseMsMax && isBeingUpdated(view, service, atMs)
    ? { after: lastRelease(view, service), requests, lastAtMs: atMs }
    : undefined;
}

/** True during a rollout of the site or a back end that no deployment has started, and shortly after it. */
function isBeingUpdated(view: ClusterView, { id, spec }: Readonly<Service>, nowMs: number): boolean {
  const latest = historyOf(view, spec.Labels?.[stackLabel] ?? '').at(-1);
  if (latest === undefined || isOpen(latest)) return false;
  return latest.content.services.some(({ spec: released }) => {
    const live = view.serviceByName(released.Name);
    if (live === undefined || isJob(released)) return false;
    const { kind, endedAtMs = nowMs } = latestRollout(live);
    return (
      kind !== 'check' &&
      nowMs - endedAtMs < pauseMsMax &&
      (live.id === id || calls(view, spec, live.spec)) &&
      !isSameSpec(view, released, { ...released, TaskTemplate: live.spec.TaskTemplate })
    );
  });
}
