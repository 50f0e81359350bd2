/** Reads `depends_on` and `links`, and derives the order in which services are deployed. */
import { quoted } from '../load/value.js';
import type { Field } from './field.js';

export interface Dependency {
  key: string;
  condition: 'started' | 'healthy' | 'completed';
  isRequired: boolean;
  field: Field;
}

const conditions = {
  service_started: 'started',
  service_healthy: 'healthy',
  service_completed_successfully: 'completed',
} as const;

/** Returns each service's dependencies by service key. Every service comes after the services that it depends on. */
export function dependenciesOf(services: Field, inactive: readonly string[]): Map<string, Dependency[]> {
  const ordered = new Map<string, Dependency[]>();
  const visit = (key: string, chain: readonly string[]): void => {
    if (ordered.has(key)) return;
    const own = declaredBy(services.get(key)).filter((dependency) =>
      isDeployed(dependency, services, inactive),
    );
    const path = [...chain, key];
    for (const { key: next, field } of own) {
      if (path.includes(next))
        field.fail(`dependencies form a cycle: ${[...path.slice(path.indexOf(next)), next].join(' -> ')}`);
      visit(next, path);
    }
    // A link implies an order. Stack files may have links in both directions, because `docker stack deploy` ignores them.
    for (const field of services.get(key).get('links').children()) {
      const next = linkedKey(field);
      if (!services.get(next).isSet || own.some((each) => each.key === next)) continue;
      if (leadsTo(services, next, key))
        field.warn('the services depend on each other, so this link sets no start order');
      else {
        visit(next, path);
        own.push({ key: next, condition: 'started', isRequired: true, field });
      }
    }
    ordered.set(key, own);
  };
  // The first task that mounts a volume decides its node, so services with constraints go first.
  const constrained = services
    .children()
    .filter(
      (service) =>
        service.get('volumes').isSet && service.get('deploy').get('placement').get('constraints').isSet,
    );
  for (const { key } of [...constrained, ...services.children()]) visit(key, []);
  return ordered;
}

/** Leaves out the other services, and the dependencies on them. */
export function dependenciesAmong(
  services: readonly Field[],
  all: ReadonlyMap<string, Dependency[]>,
): Map<string, Dependency[]> {
  const keys = new Set(services.map(({ key }) => key));
  return new Map(
    [...all].flatMap(([key, own]) =>
      keys.has(key) ? [[key, own.filter((each) => keys.has(each.key))]] : [],
    ),
  );
}

function linkedKey(link: Field): string {
  return link.required().replace(/:.*/s, '');
}

function leadsTo(services: Field, from: string, to: string): boolean {
  const reached = new Set([from]);
  for (const key of reached) {
    for (const dependency of services.get(key).get('depends_on').children()) reached.add(dependency.key);
    for (const link of services.get(key).get('links').children()) reached.add(linkedKey(link));
  }
  return reached.has(to);
}

function declaredBy(service: Field): Dependency[] {
  return service
    .get('depends_on')
    .children()
    .map((field) => {
      const restart = field.get('restart');
      if (restart.flag()) restart.ignore('a service is not restarted when its dependency is updated');
      const condition = field
        .get('condition')
        .oneOf(...(Object.keys(conditions) as (keyof typeof conditions)[]));
      const isRequired = field.get('required').flag() ?? true;
      return { key: field.key, condition: conditions[condition ?? 'service_started'], isRequired, field };
    });
}

function isDeployed(
  { key, condition, isRequired, field }: Dependency,
  services: Field,
  inactive: readonly string[],
): boolean {
  if (services.get(key).isJob)
    field.fail(
      `depending on the job ${quoted(key)} is not supported. To run it first, make it a pre_start hook`,
    );
  if (services.get(key).isSet) return true;
  const isInactive = inactive.includes(key);
  const reason = `service ${quoted(key)} ${isInactive ? 'belongs to a profile that is not active' : 'is not defined'}`;
  // An undefined service is tolerated for the condition `started`: `docker stack deploy` accepts unknown names in a
  // `depends_on` list, and stack files use that for services of other stacks.
  if (isRequired && (isInactive || condition !== 'started')) field.fail(reason);
  field.ignore(reason);
  return false;
}

/** Returns additional DNS names by service key, from `container_name` and `links`. */
export function aliasesOf(services: Field): Map<string, Set<string>> {
  const aliases = new Map(services.children().map(({ key }) => [key, new Set<string>()]));
  const add = (key: string, alias: string | undefined, field: Field): void => {
    if (alias === undefined || alias === key) return;
    if (!/^[\w.-]{1,253}$/.test(alias)) field.ignore(`${quoted(alias)} is not a host name`);
    else aliases.get(key)?.add(alias);
  };
  for (const service of services.children()) {
    add(service.key, service.get('container_name').text(), service.get('container_name'));
    for (const link of service.get('links').children()) {
      const [key = '', alias] = link.required().split(':');
      if (aliases.has(key)) add(key, alias, link);
      else link.ignore(`service ${quoted(key)} is not part of this deployment`);
    }
  }
  return aliases;
}
