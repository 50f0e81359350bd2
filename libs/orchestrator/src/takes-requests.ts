/** Distinguishes servers, which must keep running, from programs that may exit when they are done. Pure. */
import { hasTraefikLabels } from '#libs/gateway';
import {
  hasCheck,
  isCommandRun,
  isJob,
  memoized,
  serviceLabels,
  type ClusterView,
  type Service,
} from '#libs/model';
import { isScheduled } from './cron/labels.js';
import { dependenciesOf, findDependency } from './dependencies/label.js';
import { exitsOnPurpose } from './policy.js';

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
 * True without a port, a route, a health check or a dependent. Such a worker may exit with code 0 after a time or a number of
 * jobs, in order to be restarted.
 */
export function isWorker(view: ClusterView, service: Readonly<Service>): boolean {
  const [test = 'NONE'] = service.spec.TaskTemplate.ContainerSpec?.Healthcheck?.Test ?? [];
  return (
    test === 'NONE' &&
    !hasCheck(service.spec) &&
    !takesRequests(view, service) &&
    !hasDependents(view, service)
  );
}

export const hasDependents = (view: ClusterView, { id }: Readonly<Service>): boolean =>
  dependencyIdsIn(view).has(id);

/** True if exit code 0 is no outage: the service is a worker, or takes no requests and is not restarted then. */
export const mayExit = (view: ClusterView, service: Readonly<Service>): boolean =>
  exitsOnPurpose(service.spec) ? !takesRequests(view, service) : isWorker(view, service);

/** The services that another one depends on. Memoized, because `isWorker` is asked for each slot and task. */
const dependencyIdsIn = memoized(
  (view: ClusterView): ReadonlySet<string> =>
    new Set(
      [...view.services.all()].flatMap(({ spec }) =>
        dependenciesOf(spec).flatMap(({ name }) => findDependency(view, spec, name)?.id ?? []),
      ),
    ),
);
