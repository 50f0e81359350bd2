/** Finds the dependencies that a service's other version looks for somewhere else, so that neither can change alone. Pure. */
import { stackLabel, type ServiceSpec } from '#libs/model';

type Versions = Record<'before' | 'after', ServiceSpec | undefined>;

export const networksOf = ({ TaskTemplate }: ServiceSpec) => TaskTemplate.Networks ?? [];

export const sharesNetwork = (one: ServiceSpec, other: ServiceSpec): boolean =>
  networksOf(one).some(({ Target }) => networksOf(other).some((each) => each.Target === Target));

export function hostNamesOf(spec: ServiceSpec): string[] {
  const { Name, Labels } = spec;
  const aliases = networksOf(spec).flatMap(({ Aliases = [] }) => Aliases);
  return [Name, Name.replace(`${Labels?.[stackLabel]}_`, ''), ...aliases].map((name) => name.toLowerCase());
}

/** The environment and the command, where a service is usually told the addresses of others. */
export function settingsTextOf({ TaskTemplate }: ServiceSpec): string {
  const { Env = [], Command = [], Args = [] } = TaskTemplate.ContainerSpec ?? {};
  return [...Env, ...Command, ...Args].join(' ').toLowerCase();
}

function addressesOf(dependency: ServiceSpec, caller: ServiceSpec): { host: string; port: string }[] {
  const urls = settingsTextOf(caller).matchAll(/(http)?:\/\/(?:[^\s/@]*@)?([\w.-]+)(?::(\d+))?/g);
  return Array.from(urls, ([, http, host = '', port = http ? '80' : '']) => ({ host, port })).filter(
    ({ host }) => hostNamesOf(dependency).includes(host),
  );
}

/** True if the caller's next version would not reach the dependency's present one, because of a network, name or port. */
export function hasMoved(dependency: Versions, caller: Versions): boolean {
  const { before: present, after: next } = dependency;
  if (!present || !next || !caller.before || !caller.after) return false;
  if (sharesNetwork(caller.after, next) && !sharesNetwork(caller.after, present)) return true;
  const used = addressesOf(present, caller.before);
  const isOtherPort = (port: string): boolean =>
    port !== '' && used.length > 0 && used.every((each) => each.port !== '' && each.port !== port);
  const wanted = addressesOf(next, caller.after);
  return (
    wanted.length > 0 &&
    wanted.every(({ host, port }) => !hostNamesOf(present).includes(host) || isOtherPort(port))
  );
}
