/** The lists that many screens share. */
import type { NodeSummary, Operations, Restarts, ServiceSummary, Stats, Status } from '#libs/api-client';
import { useMemo } from 'preact/hooks';
import { byName } from '../format.js';
import { measured, useLive, useLiveList, type Live } from './live.js';
import { identity } from './session.js';

export type CronJob = Operations['listCronJobs']['response']['items'][number];
export type Route = Operations['listRoutes']['response']['items'][number];

function useSorted<T extends { name: string }>(list: Live<T[]>): Live<T[]> {
  return useMemo(() => ({ ...list, data: list.data?.toSorted(byName) }), [list]);
}

export const useServices = (): Live<ServiceSummary[]> => useSorted(useLiveList('listServices', {}));
export const useNodes = (): Live<NodeSummary[]> => useSorted(useLiveList('listNodes', {}));

export function useNodeNames(): Map<string | undefined, string> {
  const { data } = useNodes();
  return useMemo(() => new Map(data?.map(({ id, name }) => [id, name])), [data]);
}

/** Keyed by node or service ID. */
export function useStats(of: 'nodes' | 'services'): Map<string, Stats> {
  const { data } = useLiveList('getStats', { of }, measured);
  return useMemo(() => new Map(data?.map((stats) => [stats.id, stats])), [data]);
}

/** Keyed by service ID. */
export function useCronJobs(): Map<string, CronJob> {
  const { data } = useLive('listCronJobs', {});
  return useMemo(() => new Map(data?.items.map((job) => [job.serviceId, job])), [data]);
}

/** Alerts, total traffic and the audit log cover the whole cluster, so a token that is limited to stacks does not get them. */
export const seesWholeCluster = (): boolean =>
  identity.value !== undefined && identity.value.stacks === undefined;

/** A token that is limited to stacks gets only their problems. */
export const useStatus = (): Live<Status> => useLive('getStatus', {}, { everySeconds: 5 });

/** The crashes of the last 24 hours, by service name. */
export function useRestarts(): Map<string, Restarts> {
  const { data } = useStatus();
  return useMemo(() => new Map(data?.restarts.map((each) => [each.service, each])), [data]);
}

/** Returns a function that lists a service's problems. */
export function useProblems(): (service: string) => Status['problems'] {
  const problems = useStatus().data?.problems ?? [];
  return (name) => problems.filter(({ service }) => service === name);
}
