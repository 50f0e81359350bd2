/** Finds out whether the services of a drained node run elsewhere. */
import { callNode, type Machine } from './machine.js';

export interface ListedTask {
  ID: string;
  ServiceID: string;
  Slot?: number;
  DesiredState: string;
  Status: { State: string; Err?: string };
  Spec?: { ContainerSpec?: { Mounts?: { Source?: string }[] } };
}

export interface ListedService {
  ID: string;
  Spec: { Name: string; Mode?: { ReplicatedJob?: object; GlobalJob?: object } };
  ServiceStatus: { RunningTasks: number; DesiredTasks: number };
}

export function listTasks(manager: Machine, filters: Record<string, string[]>): Promise<ListedTask[]> {
  return callNode(manager, 'GET', `/tasks?filters=${encodeURIComponent(JSON.stringify(filters))}`);
}

export async function servicesOf(manager: Machine, tasks: readonly ListedTask[]): Promise<ListedService[]> {
  const ids = new Set(tasks.map(({ ServiceID }) => ServiceID));
  const all = await callNode<ListedService[]>(manager, 'GET', '/services?status=true');
  return all.filter(({ ID }) => ids.has(ID));
}

/** Describes each of these tasks' services that is down, or that has a task on its way. */
export async function unsettledServicesOf(manager: Machine, tasks: readonly ListedTask[]): Promise<string[]> {
  const services = await servicesOf(manager, tasks);
  if (services.length === 0) return [];
  const filters = { service: services.map(({ ID }) => ID), 'desired-state': ['running', 'ready'] };
  return unsettled(services, await listTasks(manager, filters));
}

/** How long the moved tasks must stay up. The wait is longer once one of them has exited, which suggests a crash loop. */
export const steadyMs = { first: 10_000, afterExit: 45_000 };

/** Tells tasks that keep running from those of a crash loop, which also run for a moment. */
export class Steadiness {
  #sinceMs = new Map<string, number>();
  #hasExited = false;

  /** Takes the tasks that are wanted now, and returns those that have not yet run for long enough. */
  unproven<Task extends Pick<ListedTask, 'ID' | 'Status'>>(tasks: readonly Task[], nowMs: number): Task[] {
    const running = tasks.filter(({ Status }) => Status.State === 'running');
    const before = this.#sinceMs;
    this.#sinceMs = new Map(running.map(({ ID }) => [ID, before.get(ID) ?? nowMs]));
    this.#hasExited ||= [...before.keys()].some((id) => !this.#sinceMs.has(id));
    const neededMs = this.#hasExited ? steadyMs.afterExit : steadyMs.first;
    return tasks.filter(({ ID }) => nowMs - (this.#sinceMs.get(ID) ?? nowMs) < neededMs);
  }
}

/** The cluster's tasks that are meant to keep running, without those of jobs. */
export async function wantedTasks(manager: Machine): Promise<ListedTask[]> {
  const wanted = await listTasks(manager, { 'desired-state': ['running', 'ready'] });
  return wanted.filter(
    ({ DesiredState, Status }) => DesiredState !== 'complete' && Status.State !== 'complete',
  );
}

type Placed = Pick<ListedTask, 'ServiceID' | 'Slot' | 'Status'>;

/** The tasks that do the work of `leaving` and have a node. For a global service, these are all its other tasks. */
export function successorsOf<Task extends Placed>(
  leaving: readonly Placed[],
  wanted: readonly Task[],
): Task[] {
  const placeOf = ({ ServiceID, Slot }: Placed): string => `${ServiceID} ${Slot || ''}`;
  const places = new Set(leaving.map(placeOf));
  return wanted.filter((task) => places.has(placeOf(task)) && task.Status.State !== 'pending');
}

/** Returns the recently started successors to wait for. Skips those of a global service that already has a steady task. */
export function awaited<Task extends Placed>(successors: readonly Task[], young: readonly Task[]): Task[] {
  const steady = new Set(
    successors.filter((task) => !young.includes(task)).map(({ ServiceID }) => ServiceID),
  );
  return young.filter(({ ServiceID, Slot }) => Slot || !steady.has(ServiceID));
}

/**
 * Describes the services that lack replicas. Ignores a replica that fits on no node while another one runs, because the
 * drain's plan has warned of it.
 */
export function unsettled(
  services: readonly ListedService[],
  wanted: readonly Pick<ListedTask, 'ServiceID' | 'Status'>[],
): string[] {
  return services.flatMap(({ ID, Spec, ServiceStatus: { RunningTasks, DesiredTasks } }) => {
    if (Spec.Mode?.ReplicatedJob ?? Spec.Mode?.GlobalJob) return [];
    const waiting = wanted.filter(({ ServiceID, Status }) => ServiceID === ID && Status.State !== 'running');
    const isStarting = waiting.some(({ Status }) => Status.State !== 'pending');
    if (RunningTasks >= DesiredTasks || (RunningTasks > 0 && !isStarting)) return [];
    const reason = waiting.find(({ Status }) => Status.Err)?.Status.Err;
    return `service ${Spec.Name} has ${RunningTasks}/${DesiredTasks} replicas running${reason ? `: ${reason}` : ''}`;
  });
}
