/** Finds out whether the services of a drained node run elsewhere. */
import { callNode, type Machine } from './machine.js';

export interface ListedTask {
  ServiceID: string;
  Status: { State: string; Err?: string };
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

/** A replica for which no node has room does not count while another one runs, because the drain's plan names it. */
export function unsettled(services: readonly ListedService[], wanted: readonly ListedTask[]): string[] {
  return services.flatMap(({ ID, Spec, ServiceStatus: { RunningTasks, DesiredTasks } }) => {
    if (Spec.Mode?.ReplicatedJob ?? Spec.Mode?.GlobalJob) return [];
    const waiting = wanted.filter(({ ServiceID, Status }) => ServiceID === ID && Status.State !== 'running');
    const isStarting = waiting.some(({ Status }) => Status.State !== 'pending');
    if (RunningTasks >= DesiredTasks || (RunningTasks > 0 && !isStarting)) return [];
    const reason = waiting.find(({ Status }) => Status.Err)?.Status.Err;
    return `service ${Spec.Name} has ${RunningTasks}/${DesiredTasks} replicas running${reason ? `: ${reason}` : ''}`;
  });
}
