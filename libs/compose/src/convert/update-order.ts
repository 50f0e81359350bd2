/**
 * Makes start-first the default for a web server with one replica, where that is safe. With stop-first,
 * the site would drop requests at each release.
 */
import {
  hostNamesOf,
  hostNetwork,
  publishedHttpPortsOf,
  serviceLabels,
  urlsOf,
  type ServiceSpec,
  type UpdateConfig,
} from '#libs/model';
import type { Field } from './field.js';
import { mountedDataOf } from './service-data.js';

export function hasRoute({ Labels: labels = {} }: ServiceSpec): boolean {
  const isTraefik = (name: string): boolean => /^traefik\.(enable$|http\.)/.test(name);
  return (
    serviceLabels.http.sites.name in labels ||
    (labels['traefik.enable'] !== 'false' && Object.keys(labels).some(isTraefik))
  );
}

/** The hosts that the services name in `http://` URLs, in their environment or command. */
export function calledHosts(specs: readonly ServiceSpec[]): Set<string> {
  return new Set(specs.flatMap(urlsOf).flatMap(({ isHttp, host }) => (isHttp ? host : [])));
}

export function startFirstDefaults(
  spec: ServiceSpec,
  service: Field,
  called: ReadonlySet<string>,
): Pick<ServiceSpec, 'Labels' | 'UpdateConfig' | 'RollbackConfig'> {
  const { Mode, UpdateConfig: update, RollbackConfig: rollback, TaskTemplate: template } = spec;
  const isCalled = hostNamesOf(spec).some((name) => called.has(name));
  const isWebServer = hasRoute(spec) || isCalled || publishedHttpPortsOf(spec).length > 0;
  if (!isWebServer || Mode?.Replicated?.Replicas !== 1 || update?.Order !== undefined) return {};
  // With these settings the old and the new task cannot share a node. If only one node fits, the new task would wait
  // forever or fail.
  const needsNodeToItself =
    template.Placement?.MaxReplicas === 1 ||
    template.Networks?.some(({ Target }) => Target === hostNetwork) ||
    spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === 'host') ||
    service.get('devices').isSet;
  if (needsNodeToItself || mountedDataOf(spec).some(({ isWritable }) => isWritable)) return {};
  const defaults: UpdateConfig = { Parallelism: 1, MaxFailureRatio: 0, Order: 'start-first' };
  // Only the node knows whether the image has a VOLUME. If it does, this label makes the cluster stop the old task
  // first after all. A canary or blue-green rollout asks for both versions at once, which the label would forbid.
  const Labels = serviceLabels.rollout.strategy.isSetOn(spec)
    ? spec.Labels
    : { [serviceLabels.volumes.isExclusive.name]: 'true', ...spec.Labels };
  return { Labels, UpdateConfig: { ...defaults, ...update }, RollbackConfig: { ...defaults, ...rollback } };
}
