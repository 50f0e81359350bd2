/**
 * Notices what happens to volumes with a standby during a step. It compares the state before and after, because the
 * status does not show an outage that is over.
 */
import type { Operations } from '#libs/api-client';
import type { Standby } from '../volumes/standbys.js';
import { callNode, type Machine } from './machine.js';
import { listTasks, type ListedTask } from './moved-services.js';

type Promotion = Operations['getVolumePromotion']['response'];

export interface Look {
  /** Undefined if no manager has answered. */
  tasks: ListedTask[] | undefined;
  promotions: (Pick<Promotion, 'from' | 'to' | 'lostSince'> | undefined)[];
}

/** Returns a function that describes the failovers and the stopped tasks since this call. */
export async function watchFailovers(
  managers: readonly Machine[],
  standbys: readonly Standby[],
): Promise<() => Promise<string[]>> {
  const groups = standbys.map(({ volumes }) => volumes);
  if (groups.length === 0) return async () => [];
  const ask = <T>(question: (manager: Machine) => Promise<T>): Promise<T | undefined> =>
    Promise.any(managers.map(question)).catch(() => undefined);
  const look = async (): Promise<Look> => {
    const promotions: Look['promotions'] = [];
    for (const {
      volumes: [name],
      home,
    } of standbys) {
      const last = await ask((manager) =>
        callNode<Promotion>(manager, 'GET', `/enxame/v1/volumes/${name}/promotion`),
      );
      // Ignore a promotion to the present home. It happened before this step, even if no manager answered then.
      promotions.push(last?.to === home ? undefined : last);
    }
    return { promotions, tasks: await ask((manager) => listTasks(manager, {})) };
  };
  const before = await look();
  return async () => interruptionsBetween(groups, before, await look());
}

export function interruptionsBetween(groups: readonly string[][], before: Look, after: Look): string[] {
  if (before.tasks === undefined || after.tasks === undefined)
    return [
      '  no manager listed the tasks, so it is unknown whether the services with a standby kept running',
    ];
  const serves = ({ DesiredState, Status }: ListedTask): boolean =>
    DesiredState === 'running' && Status.State === 'running';
  const unharmed = new Set(
    after.tasks.filter((task) => serves(task) || task.Status.State === 'complete').map(({ ID }) => ID),
  );
  const stopped = before.tasks.filter((task) => serves(task) && !unharmed.has(task.ID));
  return groups.flatMap((volumes, at) => {
    const [names, { from, to, lostSince } = {}] = [volumes.join(', '), after.promotions[at]];
    if (lostSince !== undefined && lostSince !== before.promotions[at]?.lostSince)
      return `  ${names} failed over from ${from} to ${to}, without the writes since ${lostSince}`;
    const mounts = stopped.flatMap(({ Spec }) => Spec?.ContainerSpec?.Mounts ?? []);
    return mounts.some(({ Source = '' }) => volumes.includes(Source))
      ? `  a task that uses ${names} was stopped`
      : [];
  });
}
