/** A website with one replica would drop requests at each release, so its new task starts before the old one stops, where that is safe. */
import { hostNetwork, serviceLabels, settingsOf, type ServiceSpec, type UpdateConfig } from '#libs/model';
import type { Field } from './field.js';
import { mountedDataOf } from './service-data.js';

export function hasRoute({ Labels: labels = {} }: ServiceSpec): boolean {
  const isTraefik = (name: string): boolean => /^traefik\.(enable$|http\.)/.test(name);
  return (
    serviceLabels.http.sites.name in labels ||
    (labels['traefik.enable'] !== 'false' && Object.keys(labels).some(isTraefik))
  );
}

export function startFirstDefaults(
  spec: ServiceSpec,
  service: Field,
): Pick<ServiceSpec, 'Labels' | 'UpdateConfig' | 'RollbackConfig'> {
  const { Mode, UpdateConfig: update, RollbackConfig: rollback, TaskTemplate: template } = spec;
  if (!hasRoute(spec) || Mode?.Replicated?.Replicas !== 1 || update?.Order !== undefined) return {};
  // The second task would wait for ever, or fail, if there is only one node for it.
  const needsNodeToItself =
    template.Placement?.MaxReplicas === 1 ||
    template.Networks?.some(({ Target }) => Target === hostNetwork) ||
    spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === 'host') ||
    service.get('devices').isSet;
  if (needsNodeToItself || mountedDataOf(spec).some(({ isWritable }) => isWritable)) return {};
  // The cluster takes the label beside these defaults for ours, and would let a canary share a volume that the file declares exclusive.
  if (settingsOf(spec).volumes.isExclusive && serviceLabels.rollout.strategy.isSetOn(spec)) return {};
  const defaults: UpdateConfig = { Parallelism: 1, MaxFailureRatio: 0, Order: 'start-first' };
  // Only the node knows whether the image has a VOLUME. If it does, this label makes the cluster stop the old task
  // first after all.
  const Labels = { [serviceLabels.volumes.isExclusive.name]: 'true', ...spec.Labels };
  return { Labels, UpdateConfig: { ...defaults, ...update }, RollbackConfig: { ...defaults, ...rollback } };
}
