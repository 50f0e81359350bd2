/** For tests: a simulated cluster of two nodes with a backup target, and the spec of a service with volumes. */
import { backupTargets, targetId } from '#libs/restic';
import type { Change, Mount, ServiceSpec } from '#libs/model';
import { World } from '../../../cluster/leader/testing/world.js';

export const hourly = { 'enxame.backup': '@every 1h' };
export const pinned = { 'enxame.volumes': 'pinned' };
export const putTarget = (): Change =>
  backupTargets.put({ id: targetId, address: '/backups', variables: {}, recoveryKey: 'key' });

export function specOf(Labels: Record<string, string>, sources = ['data'], Replicas = 1): ServiceSpec {
  const Mounts = sources.map(
    (Source): Mount => ({
      Type: Source.startsWith('/') ? 'bind' : 'volume',
      Source,
      Target: `/at-${Source.replace(/\W/g, '')}`,
    }),
  );
  return {
    Name: 'db',
    Labels,
    Mode: { Replicated: { Replicas } },
    TaskTemplate: { ContainerSpec: { Image: 'db:1', Mounts } },
  };
}

export function backupWorld(): World {
  const world = new World({
    prepareMs: () => 100,
    startMs: () => 100,
    stopMs: () => 1000,
    lifeMs: () => 100,
  });
  for (const name of ['n1', 'n2']) world.addNode(name);
  world.commit([putTarget()]);
  return world;
}
