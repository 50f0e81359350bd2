/** Says which sites a release has changed without any visitor's request as evidence. Pure. */
import { wantedReplicas } from '#libs/model';
import type { Deployment, Step } from './deployment-table.js';
import type { RequestInput } from './request-outcome.js';
import { hasSuccess } from './request-shares.js';
import { isRouted, servicesOf } from './route-outcome.js';

/** A site that has never had a visitor gets no note, because nobody expects more than `GET /` of it. */
export function unvisitedNotes(
  { view, nowMs, requests }: RequestInput,
  { stack, begunAtMs = 0 }: Readonly<Deployment>,
  steps: readonly Step[],
): string[] {
  if (requests === undefined || !steps.some(({ hasWritten }) => hasWritten)) return [];
  const names = steps.flatMap((step) =>
    servicesOf(view, [step]).flatMap((service) => {
      if (!isRouted(view, service) || wantedReplicas(service) === 0) return [];
      const { current, before } = requests.of(view, service, nowMs);
      const isVisited = current.some(({ atMs, requests: count }) => count > 0 && atMs > begunAtMs);
      return !isVisited && (step.visits || hasSuccess(before)) ? step.name : [];
    }),
  );
  return names.length === 0
    ? []
    : [
        `No visitor tried this release of ${names.join(', ')} before the deployment ended, so pages other than / are untested. To see whether requests have failed since, run: enxame stack status ${stack}`,
      ];
}
