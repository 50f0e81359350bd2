/** Helpers that apply a change to a service and describe its effects. Pure. */
import type { HistoryEntry } from '#libs/api-client';

type Differences = HistoryEntry['differences'];

export interface UpdatedSpec {
  Mode: { Replicated?: { Replicas: number }; ReplicatedJob?: object; GlobalJob?: object };
  UpdateConfig?: { Order?: string; Parallelism?: number };
}

/** A warning if replacing the service's tasks leaves none running for a while. `strategy` is set for canary and blue-green rollouts. */
export function downtimeOf(
  { Mode, UpdateConfig }: UpdatedSpec,
  runningTasks: number,
  strategy: string | undefined,
): string | undefined {
  const { Order: order, Parallelism: atOnce = 1 } = UpdateConfig ?? {};
  const startsFirst = order === 'start-first' || strategy !== undefined;
  if (startsFirst || runningTasks === 0 || Mode.ReplicatedJob || Mode.GlobalJob) return undefined;
  if (atOnce !== 0 && atOnce < runningTasks) return undefined;
  return runningTasks === 1
    ? 'The only task stops first, so the service is down until the new one has started.'
    : 'All tasks stop at once, so the service is down until the new ones have started.';
}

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

/** Returns the changes that undoing these revisions would make. `later` is ordered oldest first. */
export function undoneDifferences(later: readonly Pick<HistoryEntry, 'differences'>[]): Differences {
  const byField = new Map<string, Differences[number]>();
  for (const { field, before, after } of later.flatMap(({ differences }) => differences))
    byField.set(field, {
      field,
      before: after,
      after: byField.has(field) ? byField.get(field)!.after : before,
    });
  // Roles below deployer see every value as the same placeholder.
  const mayDiffer = ({ before, after }: Differences[number]): boolean =>
    before !== after || before === '<hidden>';
  return [...byField.values()].filter((each) => mayDiffer(each) && !isRestartCounter(each));
}
