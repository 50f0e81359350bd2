/** A node that returns after its volumes were promoted elsewhere must stop writing to them, and keep them under another name. */
import type { Log } from '#libs/log';
import { EnxameError, type DivergedItem, type NodeId } from '#libs/model';
import { reachesAny, setSealed, type ContainerRuntime, type VolumeStore } from '#libs/runtime';

export interface DivergedDependencies {
  nodeId: NodeId;
  volumes: Pick<VolumeStore, 'get' | 'setAside'>;
  runtime: Pick<ContainerRuntime, 'list' | 'stop'>;
  log: Log;
}

/**
 * Kills the containers that use diverged volumes, and renames the volumes. There is no grace period, because any write
 * that those containers acknowledge now is lost.
 */
export async function setDivergedAside(
  { nodeId, volumes, runtime, log }: DivergedDependencies,
  items: Iterable<DivergedItem>,
): Promise<void> {
  const own = [...items].flatMap(({ nodeId: id, volumes: listed, createdByMs }) =>
    id === nodeId ? listed.map((volume) => ({ ...volume, createdByMs })) : [],
  );
  const diverged = own.filter(
    ({ name, createdByMs }) => (volumes.get(name)?.createdAtMs ?? Infinity) <= createdByMs,
  );
  // Set missing volumes aside too, because their disk may be mounted later.
  for (const { name, keptAs, createdByMs } of own)
    if (volumes.get(name) === undefined) await volumes.setAside(name, keptAs, createdByMs);
  if (diverged.length === 0) return;
  const names = diverged.map(({ name }) => name);
  const killUsers = () =>
    Promise.all(
      runtime
        .list()
        .filter(({ phase, config }) => phase === 'running' && reachesAny(config, names))
        .map(({ config }) => runtime.stop(config.id, { signal: 'SIGKILL', graceMs: 0 })),
    );
  // Seal the volumes too, or a supervisor would start the containers again.
  await Promise.all([killUsers(), ...names.map((name) => setSealed(volumes.get(name)!, true))]);
  // Collect the errors, so that one volume that cannot be renamed does not stop the others.
  const errors: unknown[] = [];
  for (const { name, keptAs, createdByMs } of diverged)
    if (await volumes.setAside(name, keptAs, createdByMs).catch((error: unknown) => void errors.push(error)))
      log('warn', 'a standby of this volume was promoted; keeping its data under another name', {
        volume: name,
        keptAs,
      });
  // Kill again, because a container that was starting may have passed its last check before the seal.
  await killUsers();
  if (errors.length > 0) throw errors[0];
}

/**
 * On a node that was removed from the cluster, kills the tasks whose volumes the refusal names as replaced. The volumes
 * are renamed only if the node joins again. Other tasks keep running, because a restored cluster also refuses the
 * healthy nodes that joined after its backup.
 */
export async function killReplacedTasks(
  runtime: DivergedDependencies['runtime'],
  { fault }: EnxameError,
): Promise<void> {
  if (fault?.kind !== 'node-removed') return;
  const users = runtime
    .list()
    .filter(({ phase, config }) => phase === 'running' && 'com.docker.swarm.task.id' in config.labels)
    .filter(({ config }) => reachesAny(config, fault.replacedVolumes));
  await Promise.all(users.map(({ config }) => runtime.stop(config.id, { signal: 'SIGKILL', graceMs: 0 })));
}
