/**
 * Stops services and containers on one engine and starts them on the other, in either direction. Every step is
 * idempotent.
 */
import { waitFor } from '../dev/engine-client.js';
import { UserError } from '../user-error.js';
import type { Engine } from './engine.js';
import type { RestartPolicy, Service, ServiceSpec } from './facts.js';
import { atRest } from './service-spec.js';

/** The services and containers to switch over. They are identified by name, which is the same on both engines. */
export interface Workload {
  services: { name: string; spec: ServiceSpec }[];
  containers: { name: string; restart: RestartPolicy; isRunning: boolean }[];
}

interface ShownContainer {
  Names: string[];
  Labels: Record<string, string> | null;
}

interface ShownService {
  Spec: { Name: string };
  ServiceStatus?: { RunningTasks: number; DesiredTasks: number };
}

/** Containers may have long stop grace periods. */
const endWaitMs = 600_000;
const startWaitMs = 60_000;
const noRestart: RestartPolicy = { Name: 'no', MaximumRetryCount: 0 };

export async function changeService(engine: Engine, spec: ServiceSpec): Promise<void> {
  const { ID, Version } = await engine.get<Service>(`/services/${spec.Name}`);
  await engine.post(`/services/${ID}/update?version=${Version.Index}`, spec);
}

/** Resolves when all of the workload's containers have stopped. */
export async function end(engine: Engine, { services, containers }: Workload): Promise<void> {
  for (const { spec } of services) await changeService(engine, atRest(spec));
  await Promise.all(
    containers.map(async ({ name }) => {
      // Clear the restart policy, or the container would run again at dockerd's next start.
      await engine.post(`/containers/${name}/update`, { RestartPolicy: noRestart });
      await engine.post(`/containers/${name}/stop`);
    }),
  );
  const served = new Set(services.map(({ name }) => name));
  const single = new Set(containers.map(({ name }) => `/${name}`));
  await waitFor(`the containers of ${engine.name} to stop`, endWaitMs, async () => {
    const running = await engine.tryGet<ShownContainer[]>('/containers/json');
    const left = running?.filter(
      ({ Names, Labels }) =>
        served.has(Labels?.['com.docker.swarm.service.name'] ?? '') || Names.some((name) => single.has(name)),
    );
    if (left?.length === 0) return true;
    throw new Error(left === undefined ? 'no answer' : `${left.length} still running`);
  });
}

/** Starts the workload. Returns messages about the containers and services that did not start in time. */
export async function begin(engine: Engine, { services, containers }: Workload): Promise<string[]> {
  for (const { spec } of services) await changeService(engine, spec);
  const failed: string[] = [];
  for (const { name, restart, isRunning } of containers) {
    await engine.post(`/containers/${name}/update`, { RestartPolicy: restart });
    if (!isRunning) continue;
    await engine.post(`/containers/${name}/start`).catch((error: unknown) => {
      if (!(error instanceof UserError)) throw error;
      failed.push(error.message);
    });
  }
  const names = new Set(services.map(({ name }) => name));
  let late: string[] = [];
  await waitFor('all services to start', startWaitMs, async () => {
    const shown = names.size === 0 ? [] : await engine.tryGet<ShownService[]>('/services?status=true');
    if (shown === undefined) return undefined;
    late = shown
      .filter(({ Spec, ServiceStatus: status }) => {
        return names.has(Spec.Name) && (status?.RunningTasks ?? 0) < (status?.DesiredTasks ?? 0);
      })
      .map(
        ({ Spec }) =>
          `${Spec.Name} is not running yet. To see why: docker service ps --no-trunc ${Spec.Name}`,
      );
    return late.length === 0 ? true : undefined;
  }).catch((error: unknown) => {
    if (late.length === 0) late = [error instanceof Error ? error.message : String(error)];
  });
  return [...failed, ...late];
}
