/** The plan's lines about services whose only proof is an open port, because no gateway sees their answers. */
import type { ServicePlan } from '#libs/compose';
import { isJob, settingsOf, type ServiceSpec } from '#libs/model';

/** Only the nodes know whether an image has a health check of its own, so the lines do not claim that it has none. */
export function uncheckedPortLines(all: readonly ServicePlan[]): string[] {
  const unchecked = all.filter(
    ({ action, needsBuild, spec }) => (action !== 'unchanged' || needsBuild) && isUnchecked(spec),
  );
  const namesOf = (plans: readonly ServicePlan[]): string =>
    plans.map(({ service }) => service.key).join(', ');
  const published = unchecked.filter(({ spec }) =>
    spec.EndpointSpec?.Ports?.some(({ Protocol }) => (Protocol || 'tcp') === 'tcp'),
  );
  const needed = neededBySites(all);
  const backEnds = unchecked.filter(
    ({ service, live, spec, needsBuild }) =>
      needed.has(service.key) && live && (needsBuild || spec.TaskTemplate !== live.Spec.TaskTemplate),
  );
  return [
    published.length > 0 &&
      `Without a health check, Enxame checks that the published ports of ${namesOf(published)} are open, but may miss wrong answers.`,
    backEnds.length > 0 &&
      `Without a health check, a version of ${namesOf(backEnds)} that answers with errors may replace all its tasks, and the site then fails until an undo. To catch that at the first task, add a healthcheck that tests an answer.`,
  ].filter((line) => line !== false);
}

function neededBySites(all: readonly ServicePlan[]): Set<string> {
  const dependencies = new Map(all.map(({ service }) => [service.key, service.after]));
  const keys = new Set(all.flatMap(({ service, spec }) => (hasRoute(spec) ? service.key : [])));
  for (const user of keys) for (const { key } of dependencies.get(user) ?? []) keys.add(key);
  return keys;
}

function hasRoute(spec: ServiceSpec): boolean {
  const { Labels = {} } = spec;
  return (
    settingsOf(spec).http.sites !== undefined ||
    (!/^false$/i.test(Labels['traefik.enable'] ?? '') &&
      Object.keys(Labels).some((label) => /^traefik\.http\.routers\./i.test(label)))
  );
}

function isUnchecked(spec: ServiceSpec): boolean {
  const [test = 'NONE'] = spec.TaskTemplate.ContainerSpec?.Healthcheck?.Test ?? [];
  return test === 'NONE' && !hasRoute(spec) && !isJob(spec) && spec.Mode?.Replicated?.Replicas !== 0;
}
