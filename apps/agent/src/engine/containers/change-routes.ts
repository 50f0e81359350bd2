/** `docker rename`, `docker update` and `docker container prune`. */
import { parseFilters, prunableBy, pruneFilterNames, validateBody, type Route } from '#libs/docker-api';
import { EnxameError, invalidArgument, type ContainerId } from '#libs/model';
import type { ContainerChange, ContainerConfig } from '#libs/runtime';
import { availableParallelism } from 'node:os';
import { existingContainer, isUp } from '../events/container-lookup.js';
import type { ContainerRouteDependencies } from './dependencies.js';

import { restartOf } from './request/container-config.js';
import { ContainerUpdateDto } from './request/create-body.dto.js';
import { resourcesOf, warningsOf } from './request/resources.js';
import { shownRestart, type Shown } from './request/shown-config.js';
import { olderHostConfig } from './view/older-tasks.js';

export function changeRoutes(deps: ContainerRouteDependencies): Route[] {
  const { runtime } = deps;
  return [
    {
      method: 'POST',
      path: '/containers/:id/rename',
      async handler(request, response) {
        const { config } = existingContainer(runtime, request.params['id']);
        const name = (request.query.get('name') ?? '').replace(/^\//, '');
        if (name === '') throw invalidArgument('Neither old nor new names may be empty');
        if (name === config.name) {
          throw invalidArgument('Renaming a container with the same name as its current name');
        }
        await runtime.rename(config.id, name);
        response.empty(204);
      },
    },
    {
      method: 'POST',
      path: '/containers/:id/update',
      async handler(request, response) {
        const raw = await request.json();
        const { config } = existingContainer(runtime, request.params['id']);
        const body = validateBody(ContainerUpdateDto, raw ?? {});
        // Ignore `PidsLimit` from clients older than API 1.40: they send it although they cannot update it.
        if (request.version[1] < 40) body.PidsLimit = null;
        await runtime.update(config.id, changeOf(config, body));
        response.json(200, { Warnings: warningsOf(body) });
      },
    },
    {
      method: 'POST',
      path: '/containers/prune',
      async handler(request, response) {
        const filters = parseFilters(request.query.get('filters'), pruneFilterNames);
        const deleted: string[] = [];
        let reclaimed = 0;
        const isPrunable = prunableBy(filters, deps.nowMs());
        const isUnused = (id: ContainerId): boolean => {
          const state = runtime.get(id);
          return state !== undefined && !isUp(state) && !isNeededByTask(deps, state.config);
        };
        for (const { config } of runtime.list()) {
          if (!isUnused(config.id) || !isPrunable(config)) continue;
          const bytes = await runtime.writtenBytes(config.id);
          // Somebody may have started or removed it while it was measured.
          if (!isUnused(config.id)) continue;
          // Its anonymous volumes stay, as in Docker.
          await runtime.remove(config.id);
          deleted.push(config.id);
          reclaimed += bytes;
        }
        deps.notify({
          type: 'container',
          action: 'prune',
          id: '',
          attributes: { reclaimed: String(reclaimed) },
        });
        response.json(200, {
          ContainersDeleted: deleted.length === 0 ? null : deleted,
          SpaceReclaimed: reclaimed,
        });
      },
    },
  ];
}

/**
 * True while the container's task is unfinished. A node that is starting or locked cannot tell, so it keeps all task
 * containers.
 */
function isNeededByTask({ cluster }: ContainerRouteDependencies, { id, labels }: ContainerConfig): boolean {
  if (cluster === undefined || cluster.isAlone()) return false;
  return cluster.runs?.isUnfinished(id) ?? 'com.docker.swarm.task.id' in labels;
}

/** The resource limits that an update can change, as in Docker. Other fields are ignored, except `RestartPolicy`. */
const changeable: readonly string[] = [
  'BlkioWeight',
  'CpuShares',
  'NanoCpus',
  'CpuPeriod',
  'CpuQuota',
  'CpuRealtimePeriod',
  'CpuRealtimeRuntime',
  'CpusetCpus',
  'CpusetMems',
  'Memory',
  'MemoryReservation',
  'MemorySwap',
  'PidsLimit',
];

/**
 * A value of zero changes nothing, because `docker update` always sends all fields. The exception is `PidsLimit`, where
 * zero removes the limit.
 */
function changeOf(config: ContainerConfig, body: ContainerUpdateDto): ContainerChange {
  const host = (config.inspect?.hostConfig ?? olderHostConfig(config)) as Shown;
  const { RestartPolicy: policy } = body;
  // Refuse only block rates that differ, because some clients send back all limits that they have read.
  const changedRate = Object.entries(body).find(
    ([name, rates]) =>
      name.startsWith('Blkio') &&
      Array.isArray(rates) &&
      JSON.stringify(rates) !== JSON.stringify(host[name] ?? []) &&
      rates.length > 0,
  );
  if (changedRate)
    throw new EnxameError(
      'not-implemented',
      `changing ${changedRate[0]} is not supported: create the container again`,
    );
  const asked = Object.fromEntries(
    Object.entries(body).filter(([name, value]) => changeable.includes(name) && Boolean(value)),
  );
  if ('NanoCpus' in asked && (host['CpuQuota'] || host['CpuPeriod'])) {
    throw invalidArgument(
      `Conflicting options: Nano CPUs cannot be updated as CPU ${host['CpuQuota'] ? 'Quota' : 'Period'} has already been set`,
    );
  }
  for (const name of ['CpuQuota', 'CpuPeriod'] as const) {
    if (!(name in asked) || !host['NanoCpus']) continue;
    throw invalidArgument(
      `Conflicting options: CPU ${name.slice(3)} cannot be updated as NanoCPUs has already been set`,
    );
  }
  checkMemory(host, asked);
  const pidsLimit = body.PidsLimit ?? null;
  const merged: Shown = { ...host, ...asked };
  if (pidsLimit !== null && pidsLimit <= 0) merged['PidsLimit'] = 0;
  const changesPolicy = policy !== undefined && policy !== null && Boolean(policy.Name);
  if (changesPolicy) {
    if (host['AutoRemove'] === true && policy.Name !== 'no') {
      throw invalidArgument(
        'Restart policy cannot be updated because AutoRemove is enabled for the container',
      );
    }
    merged['RestartPolicy'] = shownRestart(policy);
  }
  const limits = resourcesOf(merged as ContainerUpdateDto, { cpus: availableParallelism() });
  const resources = merged['PidsLimit'] === 0 ? { ...limits, pids: -1 } : limits;
  const changesLimits = Object.keys(asked).length > 0 || pidsLimit !== null;
  return {
    ...(changesLimits ? { resources } : {}),
    ...(changesPolicy ? { restart: restartOf(policy) } : {}),
    inspect: { ...config.inspect, hostConfig: merged },
  };
}

function checkMemory(host: Shown, asked: Shown): void {
  const memory = Number(asked['Memory'] ?? 0);
  const swap = Number(host['MemorySwap'] ?? 0);
  if (memory > 0 && !('MemorySwap' in asked) && swap > 0 && memory > swap) {
    throw invalidArgument(
      'Memory limit should be smaller than already set memoryswap limit, update the memoryswap at the same time',
    );
  }
}
