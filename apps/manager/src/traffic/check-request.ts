/** Turns a service's `enxame.check` into the request that its tasks get. Pure. */
import { declarationOf, hostsOf } from '#libs/gateway';
import {
  hasCheck,
  isHook,
  isJob,
  memoized,
  publishedTargetsOf,
  serviceLabels,
  settingsOf,
  type CheckRequest,
  type Objections,
  type RuleInput,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { latestRollout } from '#libs/orchestrator';
import { widestReading } from './gateway/cluster-routes.js';

/** Read from the spec alone, because the route table gives the tasks of an earlier version the routes of the next. */
const routesOf = memoized((spec: Readonly<ServiceSpec>) => {
  const { routes, services } = declarationOf(spec, widestReading);
  return routes.flatMap(({ target: named, rules }) => {
    const target = typeof named === 'string' ? services.get(named.replace(/@\w+$/, ''))?.value : named;
    if (target === undefined) return [];
    const host = target.host ?? rules.flatMap(({ match }) => hostsOf(match))[0]?.replace('*', 'www') ?? '';
    return { port: target.port, protocol: target.protocol, host };
  });
});

/** Undefined without a check, or if neither the labels nor the image's `exposedPort` give it a port. */
export function checkRequestOf(
  spec: Readonly<ServiceSpec>,
  exposedPort: number | undefined,
): CheckRequest | undefined {
  if (!hasCheck(spec)) return undefined;
  const { target, statuses } = settingsOf(spec).check;
  const routes = routesOf(spec).map((route) => ({ ...route, port: route.port ?? exposedPort }));
  const port = target!.port ?? (routes.length > 0 ? routes[0]!.port : publishedTargetsOf(spec)[0]);
  if (port === undefined) return undefined;
  const { protocol = 'http', host = '' } = routes.find((route) => route.port === port) ?? {};
  return { port, path: target!.path, protocol, host, statuses: [...statuses] };
}

/**
 * True if the task takes connections without its check. That includes the tasks of an automatic rollback, which must
 * complete even if the check fails for another reason.
 */
export function skipsCheck(service: Readonly<Service>, task: Readonly<Task>): boolean {
  const { id, kind, author, state, allowsErrors } = latestRollout(service);
  const goesBack = kind === 'rollback' && author === 'enxame';
  return allowsErrors === true || (goesBack && (state === 'running' || task.rolloutId === id));
}

export function* checkRule({ spec }: RuleInput): Objections {
  const label = serviceLabels.check.target;
  const { target } = settingsOf(spec).check;
  if (target === undefined || isHook(spec)) return;
  if (isJob(spec)) yield `label ${label.name} has no effect on a job`;
  else if (target.port === undefined && routesOf(spec).length === 0 && publishedTargetsOf(spec).length !== 1)
    yield label.invalid(
      spec,
      `without a route or exactly one published TCP port, the check needs a port, as in :8000${target.path}`,
    );
}
