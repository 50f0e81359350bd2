/**
 * A service's requests before and during a release, for the traffic rule. They are stored, so that every leader comes to
 * the same verdict. A service has a row only while it is released, or has had errors lately.
 */
import { FeatureTable, type ClusterView, type ObjectMeta, type Service, type ServiceId } from '#libs/model';
import { limits } from './limits.js';
import { latestRollout } from './record.js';
import { rolloutSettings } from './settings.js';
import { countOf, hasMoreErrors, mostlyFails, type Moment, type Sample } from './verdict.js';

export interface ReleaseCounts {
  /** The requests to the stable version in the last minutes, oldest first. */
  recent: (Sample & { sinceMs: number })[];
  watch?: {
    /** The deployment, or the rollout of a change by hand. */
    releaseId: string;
    /** The rollout during which `during` was counted. */
    rolloutId: string;
    before: Sample;
    during: Sample;
  };
}

export const releaseRequests = new FeatureTable<ReleaseCounts & ObjectMeta & { id: ServiceId }>({
  name: 'rollout-checks/requests',
  isStatus: true,
});

/** The release that a service's requests belong to. They do not count before its turn, or in an announced gap. */
export interface Release {
  id: string;
  counts: boolean;
}

const none: Sample = { total: 0, bad: 0 };
const periodMs = limits.baselineMs / 10;

export const sumOf = (samples: readonly Sample[]): Sample =>
  samples.reduce((sum, { total, bad }) => ({ total: sum.total + total, bad: sum.bad + bad }), none);

/** Adds the requests that the current and the stable version have just served. */
export function withRequests(
  { recent: earlier, watch }: Readonly<ReleaseCounts>,
  service: Readonly<Service>,
  { current, stable }: Record<'current' | 'stable', Sample>,
  release: Release | undefined,
  nowMs: number,
): ReleaseCounts {
  const kept = earlier.filter(({ sinceMs }) => Math.abs(nowMs - sinceMs) < limits.baselineMs);
  // A release has periods of its own, so that its errors can be told from those after it.
  const isOpen = nowMs - (kept.at(-1)?.sinceMs ?? -Infinity) < periodMs && watch?.releaseId === release?.id;
  const recent = isOpen
    ? kept.with(-1, { ...kept.at(-1)!, ...sumOf([kept.at(-1)!, stable]) })
    : [...kept, { ...stable, sinceMs: nowMs }];
  if (release === undefined) return { recent };
  const rolloutId = latestRollout(service).id;
  const same = watch?.releaseId === release.id ? watch : undefined;
  const during = sumOf([same?.rolloutId === rolloutId ? same.during : none, release.counts ? current : none]);
  return { recent, watch: { releaseId: release.id, rolloutId, before: same?.before ?? sumOf(kept), during } };
}

function watchOf(view: ClusterView, service: Readonly<Service>, releaseId?: string): ReleaseCounts['watch'] {
  const { watch } = releaseRequests.rows(view).get(service.id) ?? {};
  const isOwn =
    watch?.rolloutId === latestRollout(service).id && (releaseId ?? watch.releaseId) === watch.releaseId;
  return isOwn ? watch : undefined;
}

/** Applies the traffic rule. The result is worded to follow "due to". */
export function requestFailure(
  view: ClusterView,
  service: Readonly<Service>,
  moment: Moment,
  releaseId?: string,
): string | undefined {
  const { before = none, during = none } = watchOf(view, service, releaseId) ?? {};
  // Ignore an error-free baseline. Such requests are stored only beside errors, so they must not affect the verdict.
  const standard = before.bad === 0 ? none : before;
  if (!hasMoreErrors(during, standard, rolloutSettings(service.spec).maxErrors, moment)) return undefined;
  const earlier = before.bad === 0 ? 'none' : countOf(before);
  return `failed requests: ${countOf(during)} got a 5xx status or no answer, and ${earlier} in the five minutes before`;
}

/** The requests that have counted for the current version during its release. */
export const requestsDuring = (view: ClusterView, service: Readonly<Service>, releaseId?: string): Sample =>
  watchOf(view, service, releaseId)?.during ?? none;

/** True if the current version has answered one of them. */
export function wasVisited(view: ClusterView, service: Readonly<Service>): boolean {
  const { total, bad } = requestsDuring(view, service);
  return total > bad;
}

/** True if most of the service's latest requests have failed. With `sinceMs`, earlier ones do not count. */
export function failsRequests(view: ClusterView, { id }: Readonly<Service>, sinceMs = -Infinity): boolean {
  const { recent = [] } = releaseRequests.rows(view).get(id) ?? {};
  const periods = recent.filter((each) => each.sinceMs >= sinceMs && each.total > 0);
  // The last period may have only just begun.
  const last = periods.at(-1) ?? none;
  return 2 * last.bad >= last.total && (mostlyFails(sumOf(periods.slice(-2))) || mostlyFails(sumOf(periods)));
}
