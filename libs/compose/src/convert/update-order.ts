/**
 * Makes start-first the default for a web server with one replica, where that is safe. With stop-first,
 * the site would drop requests at each release.
 */
import {
  hasCheck,
  hostNetwork,
  serviceLabels,
  type PortConfig,
  type ServiceSpec,
  type UpdateConfig,
} from '#libs/model';
import type { Field } from './field.js';
import { mountedDataOf } from './service-data.js';
import { devicesOf } from './devices.js';

export function hasRoute({ Labels: labels = {} }: ServiceSpec): boolean {
  const isTraefik = (name: string): boolean => /^traefik\.(enable$|http\.)/.test(name);
  return (
    serviceLabels.http.sites.name in labels ||
    (labels['traefik.enable'] !== 'false' && Object.keys(labels).some(isTraefik))
  );
}

/** Guesses from the number, because nothing declares a port's protocol. A database or broker must not start first. */
function isUsualWebPort({ Protocol, TargetPort = 0, PublishedPort = 0 }: PortConfig): boolean {
  const isUsual =
    [80, 3000, 3001, 4000, 5000, 8888, 9000].includes(TargetPort) ||
    (TargetPort >= 8000 && TargetPort < 8100);
  return (Protocol || 'tcp') === 'tcp' && (isUsual || [80, 8080].includes(PublishedPort));
}

export function startFirstDefaults(
  spec: ServiceSpec,
  service: Field,
): Pick<ServiceSpec, 'Labels' | 'UpdateConfig' | 'RollbackConfig'> {
  const { Mode, UpdateConfig: update, RollbackConfig: rollback, TaskTemplate: template } = spec;
  const isWebServer = hasRoute(spec) || hasCheck(spec) || spec.EndpointSpec?.Ports?.some(isUsualWebPort);
  if (!isWebServer || Mode?.Replicated?.Replicas !== 1 || update?.Order !== undefined) return {};
  // With these settings the old and the new task cannot share a node. If only one node fits, the new task would wait
  // forever or fail.
  const needsNodeToItself =
    template.Placement?.MaxReplicas === 1 ||
    template.Networks?.some(({ Target }) => Target === hostNetwork) ||
    spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === 'host') ||
    service.get('devices').isSet ||
    devicesOf(service).DeviceRequests.length > 0;
  if (needsNodeToItself || mountedDataOf(spec).some(({ isWritable }) => isWritable)) return {};
  const defaults: UpdateConfig = { Parallelism: 1, MaxFailureRatio: 0, Order: 'start-first' };
  // Only the node knows whether the image has a VOLUME. If it does, this label makes the cluster stop the old task
  // first after all. A canary or blue-green rollout asks for both versions at once, which the label would forbid.
  const Labels = serviceLabels.rollout.strategy.isSetOn(spec)
    ? spec.Labels
    : { [serviceLabels.volumes.stopsFirst.name]: 'true', ...spec.Labels };
  return { Labels, UpdateConfig: { ...defaults, ...update }, RollbackConfig: { ...defaults, ...rollback } };
}
