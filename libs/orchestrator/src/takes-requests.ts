/** Distinguishes servers, which must keep running, from programs that may exit when they are done. Pure. */
import { hasTraefikLabels } from '#libs/gateway';
import { isCommandRun, isJob, memoized, serviceLabels, type ClusterView, type Service } from '#libs/model';
import { isScheduled } from './cron/labels.js';
import { dependenciesOf, findDependency } from './dependencies/label.js';

/**
 * True if clients expect the service to run, because it has a route or a published port. Even exit code 0 is then an
 * outage. False for jobs, command runs and scheduled services.
 */
export function takesRequests(view: ClusterView, { spec }: Pick<Service, 'spec'>): boolean {
  if (isJob(spec) || isCommandRun(spec) || isScheduled(view, { spec })) return false;
  const { Labels = {}, EndpointSpec } = spec;
  const hasTraefikRoute = hasTraefikLabels(Labels) && Labels['traefik.enable'] !== 'false';
  return serviceLabels.http.sites.isSetOn(spec) || hasTraefikRoute || (EndpointSpec?.Ports?.length ?? 0) > 0;
}

/**
 * True if nothing is known to connect to the service. Such a worker may exit with code 0 after a time or a number of
 * jobs, in order to be restarted.
 */
export function isWorker(view: ClusterView, service: Readonly<Service>): boolean {
  return !takesRequests(view, service) && !dependencyIdsIn(view).has(service.id);
}

/** The services that another one depends on. Memoized, because `isWorker` is asked for each slot and task. */
const dependencyIdsIn = memoized(
  (view: ClusterView): ReadonlySet<string> =>
    new Set(
      [...view.services.all()].flatMap(({ spec }) =>
        dependenciesOf(spec).flatMap(({ name }) => findDependency(view, spec, name)?.id ?? []),
      ),
    ),
);
