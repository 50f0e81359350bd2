/**
 * Gives a public route without a health check an `enxame.check` for its own path. Anybody may send that request anyway,
 * and without it a site that only answers 500 would pass unless it has visitors.
 */
import { hasSiteGuard, isJob, serviceLabels, settingsOf, type ServiceSpec } from '#libs/model';

export function defaultCheckLabels(spec: ServiceSpec): Record<string, string> {
  const { check, cron } = serviceLabels;
  const [site] = settingsOf(spec).http.sites ?? [];
  // A section without a test only changes the timing of the image's health check.
  const { Healthcheck: health } = spec.TaskTemplate.ContainerSpec ?? {};
  const hasHealthCheck = health !== undefined && health.Test?.[0] !== 'NONE';
  const isExempt = check.target.isSetOn(spec) || cron.schedule.isSetOn(spec) || hasSiteGuard(spec);
  if (site === undefined || hasHealthCheck || isExempt || isJob(spec)) return {};
  // Without a port, the check goes to the first route.
  return { [check.target.name]: site.path || '/', [check.statuses.name]: '200-499' };
}
