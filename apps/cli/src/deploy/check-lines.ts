/** The plan's list of the requests that the cluster itself will send. */
import type { ServicePlan } from '#libs/compose';
import { hasCheck, serviceLabels, settingsOf, type ServiceSpec } from '#libs/model';

/** Includes the unchanged services, because a deployment ends by checking the whole stack. */
export function checkLines(services: readonly Pick<ServicePlan, 'service' | 'spec'>[]): string[] {
  return services.flatMap(({ service, spec }) => {
    const text = checkTextOf(spec);
    return text === undefined ? [] : `  check ${service.key}: ${text} (${serviceLabels.check.target.name})`;
  });
}

export function checkTextOf(spec: ServiceSpec): string | undefined {
  if (!hasCheck(spec)) return undefined;
  const { target, statuses } = settingsOf(spec).check;
  const accepted = statuses.map(({ min, max }) => (min === max ? min : `${min}-${max}`)).join(',');
  return `GET ${target!.path}${target!.port ? ` on port ${target!.port}` : ''}, expecting ${accepted}`;
}
