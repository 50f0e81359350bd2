/** The plan's list of what the cluster itself will do: the requests that it sends, and the jobs that it starts. */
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

/** Names the time zone, because Compose's default may be the machine's. */
export function scheduleLines(services: readonly Pick<ServicePlan, 'service' | 'spec'>[]): string[] {
  return services.flatMap(({ service: { key }, spec }) => {
    const { schedule, timezone } = settingsOf(spec).cron;
    if (schedule === undefined) return [];
    if (schedule === '@manual') return `  schedule ${key}: only with "enxame cron run ${spec.Name}"`;
    return `  schedule ${key}: ${schedule}${schedule.includes('TZ=') ? '' : `, in the time zone ${timezone}`}`;
  });
}
