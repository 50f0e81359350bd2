/**
 * Sets aside the volumes that a rehearsal or an earlier cluster has left on the machine of `enxame restore --from`.
 * Otherwise a service whose volume is not restored would start on those files.
 */
import { describeError, type ClusterView, type NodeConfig } from '#libs/model';
import { fixedVolumesOf, servicesMounting } from '#libs/orchestrator';
import { createVolumeStore, type LocalVolume } from '#libs/runtime';
import { existsSync, readdirSync } from 'node:fs';
import { socketClient } from '../api.js';
import { UserError } from '../user-error.js';
import { knownVolumes } from './lost-machines.js';
import { isRunning } from './restore.js';

interface ShownContainer {
  Names: string[];
  Labels: Record<string, string> | null;
  Mounts: { Name?: string }[];
}

/**
 * Returns notes for the summary. Call it before the cluster's state is written, so that no task can have started. An
 * agent that is running sees the new names once the restore has restarted it.
 */
export async function setLeftoversAside(
  config: Pick<NodeConfig, 'stateDir' | 'apiSocket'>,
  view: ClusterView,
  nowMs: number,
): Promise<string[]> {
  const volumes = createVolumeStore({ stateDir: config.stateDir, nowMs: () => nowMs, usedBy: () => [] });
  await volumes.start();
  const known = new Set(knownVolumes(view));
  const leftovers = volumes
    .list()
    .filter((volume) => (known.has(volume.name) || isOfService(view, volume)) && hasLocalFiles(volume));
  if (leftovers.length > 0) await requireUnused(config, leftovers);
  const time = new Date(nowMs).toISOString().replace(/\D/g, '');
  const notes: string[] = [];
  for (const { name, anonymous } of leftovers) {
    const keptAs = `${name}-replaced-${time}`;
    await volumes.setAside(name, keptAs, Infinity).catch((error: unknown) => {
      const reason = `cannot set aside the files that this machine has in volume ${name}: ${describeError(error)}`;
      throw new UserError([reason, ...notes].join('\n'));
    });
    // A service's volumes must come from the same instant.
    const together = leftovers.flatMap((other) =>
      areMountedTogether(view, name, other.name) ? other.name : [],
    );
    const undo = anonymous
      ? ''
      : ` To use them instead: enxame volume restore ${together.join(' ')} --undo --to ${together.map((each) => `${each}-replaced-${time}`).join()}`;
    notes.push(
      `This machine already had files in ${anonymous ? 'an anonymous volume' : `volume ${name}`}, from a rehearsal or an earlier cluster. They are kept as volume ${keptAs}.${undo}`,
    );
  }
  return notes;
}

function areMountedTogether(view: ClusterView, a: string, b: string): boolean {
  return a === b || servicesMounting(view, a).some(({ spec }) => fixedVolumesOf(spec.TaskTemplate).has(b));
}

/** Finds the volumes whose names the state does not have: anonymous ones, and those that a template has named. */
function isOfService(view: ClusterView, { notes }: LocalVolume): boolean {
  if (view.services.get(notes?.replica?.serviceId ?? '') !== undefined) return true;
  return Object.keys(notes?.images ?? {}).some((service) =>
    view
      .serviceByName(service)
      ?.spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Source }) => Source?.includes('{{')),
  );
}

function hasLocalFiles({ driver, options, source }: LocalVolume): boolean {
  return (
    (driver ?? options?.['device']) === undefined && existsSync(source) && readdirSync(source).length > 0
  );
}

/** The tasks of an earlier cluster do not count, because the restored cluster stops them. */
async function requireUnused(
  config: Pick<NodeConfig, 'apiSocket'>,
  volumes: readonly LocalVolume[],
): Promise<void> {
  if (!(await isRunning(config))) return;
  const running = await socketClient(config.apiSocket, 60_000).json<ShownContainer[]>(
    'GET',
    '/containers/json',
  );
  for (const { Names, Labels, Mounts } of running) {
    const used = volumes.find(({ name }) => Mounts.some(({ Name }) => Name === name));
    if (used !== undefined && Labels?.['com.docker.swarm.task.id'] === undefined)
      throw new UserError(
        `container ${Names[0]?.slice(1)} uses volume ${used.name}, which belongs to the cluster. Stop it first. Nothing was changed`,
      );
  }
}
