/** A deployment's record never changes, so this says where the stack no longer is what the record shows. Pure. */
import { type ClusterView, type ServiceSpec } from '#libs/model';
import { isScheduled } from '#libs/orchestrator';
import { historyOf, type Deployment } from './deployment-table.js';
import { doubtAbout, hasCrashedSince, replicasOf } from './final-verdict.js';
import { keepsCrashing } from './live-site.js';
import { isSameSpec, runsOnce } from './stack-content.js';

/** Empty unless the deployment is the stack's latest, and has succeeded. */
function releasedSpecs(view: ClusterView, row: Readonly<Deployment>): ServiceSpec[] {
  if (row.state !== 'succeeded' || historyOf(view, row.stack).at(-1)?.number !== row.number) return [];
  return row.content.services
    .map(({ spec }) => spec)
    .filter(
      (spec) =>
        !runsOnce(view, spec) && row.steps.some(({ kind, name }) => kind === 'service' && name === spec.Name),
    );
}

/** The released services that crash only after their monitor time: again and again, or so that no task is left. */
export function crashingSince(view: ClusterView, row: Readonly<Deployment>, nowMs: number): string[] {
  return releasedSpecs(view, row).flatMap((spec) => {
    const live = view.serviceByName(spec.Name);
    if (live === undefined || isScheduled(view, live) || !hasCrashedSince(view, live, row.version)) return [];
    const { running, wanted, resting } = replicasOf(view, live);
    const isCrashing =
      wanted > 0 && (running + resting === 0 || keepsCrashing(view, live, row.version, nowMs));
    return isCrashing && isSameSpec(view, live.spec, spec) ? spec.Name : [];
  });
}

export function changesSince(view: ClusterView, row: Readonly<Deployment>): string[] {
  return releasedSpecs(view, row).flatMap((spec) => {
    const { Name: name } = spec;
    const live = view.serviceByName(name);
    if (live === undefined) return `Service ${name} has been removed.`;
    const { running, wanted } = replicasOf(view, live);
    return [
      ...(isSameSpec(view, live.spec, spec) ? [] : [`Service ${name} has been changed by other means.`]),
      ...(doubtAbout(view, live, Infinity) === undefined
        ? []
        : [`Service ${name} now has ${running}/${wanted} running. See "enxame why ${name}".`]),
    ];
  });
}
