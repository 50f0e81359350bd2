/** The plan's line about services whose only proof is an open port, because nothing says which protocol they speak. */
import type { ServicePlan } from '#libs/compose';
import { isJob, settingsOf, type ServiceSpec } from '#libs/model';

export function uncheckedPortLines(changing: readonly ServicePlan[]): string[] {
  const names = changing.flatMap(({ service, spec }) => (hasOnlyPorts(spec) ? service.key : []));
  if (names.length === 0) return [];
  // Only the nodes know whether an image has a health check of its own.
  return [
    `Without a health check, Enxame checks only that the published ports of ${names.join(', ')} are open, not that they answer.`,
  ];
}

function hasOnlyPorts(spec: ServiceSpec): boolean {
  const { EndpointSpec, Labels = {}, Mode, TaskTemplate } = spec;
  const [test = 'NONE'] = TaskTemplate.ContainerSpec?.Healthcheck?.Test ?? [];
  const hasRoute =
    settingsOf(spec).http.sites !== undefined ||
    (!/^false$/i.test(Labels['traefik.enable'] ?? '') &&
      Object.keys(Labels).some((label) => /^traefik\.http\.routers\./i.test(label)));
  return (
    test === 'NONE' &&
    !hasRoute &&
    !isJob(spec) &&
    Mode?.Replicated?.Replicas !== 0 &&
    (EndpointSpec?.Ports ?? []).some(({ Protocol }) => (Protocol || 'tcp') === 'tcp')
  );
}
