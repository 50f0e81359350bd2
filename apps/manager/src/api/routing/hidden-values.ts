/** Hides the values that usually hold passwords from the roles that may not deploy. Pure. */
import { hasRole, type Access } from './access.js';

export const hidden = '<hidden>';

/** The map in each of these objects holds a driver's options. */
const optionsOf: Readonly<Record<string, string>> = {
  DriverConfig: 'Options',
  LogDriver: 'Options',
  LogConfig: 'Config',
};

export function seesValues(access: Access): boolean {
  return hasRole(access, 'deployer');
}

/** A service, task or container as this caller may see it: variables and driver options keep only their names. */
export function shownTo<T>(access: Access, document: T): T {
  return seesValues(access) ? document : (hide(document, '') as T);
}

export function withHiddenValues(map: object): Record<string, string> {
  return Object.fromEntries(Object.keys(map).map((name) => [name, hidden]));
}

function hide(value: unknown, key: string): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) {
    // A plugin's spec has `env`.
    const isEnvironment = key.toLowerCase() === 'env';
    return value.map((item) => (isEnvironment ? String(item).replace(/=.*/s, `=${hidden}`) : hide(item, '')));
  }
  return Object.fromEntries(
    Object.entries(value).map(([name, member]: [string, unknown]) => [
      name,
      optionsOf[key] === name && member ? withHiddenValues(member) : hide(member, name),
    ]),
  );
}
