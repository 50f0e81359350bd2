/** Helpers for a service's variables and history. Pure. */
import type { HistoryEntry } from '#libs/api-client';

type Differences = HistoryEntry['differences'];

export function splitVariable(entry: string): { name: string; value: string } {
  const [name = '', ...rest] = entry.split('=');
  return { name, value: rest.join('=') };
}

/** If a name occurs several times, the last entry wins, as in a container. */
export const variableIn = (env: readonly string[], name: string): string | undefined =>
  env.map(splitVariable).findLast((each) => each.name === name)?.value;

/** Without a value, the variable is removed. The others keep their order. */
export function withVariable(env: readonly string[], name: string, value: string | undefined): string[] {
  const place = env.findIndex((entry) => splitVariable(entry).name === name);
  const others = env.filter((entry) => splitVariable(entry).name !== name);
  return value === undefined
    ? others
    : others.toSpliced(place < 0 ? others.length : place, 0, `${name}=${value}`);
}

/** Docker restarts a service by raising this counter. */
export const isRestartCounter = ({ field }: Differences[number]): boolean => /(^|\.)ForceUpdate$/.test(field);

type Revision = Pick<HistoryEntry, 'number' | 'restores' | 'outcome'>;

/** True for a revision that was rolled back, if the service has since returned to that version and it works. */
export function isRestored({ number, restores = number, outcome }: Revision, current: Revision): boolean {
  return outcome === 'rolled-back' && current.outcome === 'succeeded' && current.restores === restores;
}
