/** The routes with which a replica's anonymous volumes follow it to the node of its standby. */
import { validateBody, type Route } from '#libs/docker-api';
import type { ReplicaVolume } from '#libs/model';
import { IsInt, IsObject, IsString } from 'class-validator';
import { slowRoute } from '../volumes/slow-route.js';
import { requireIdle, type TransferDependencies } from '../volumes/transfer-routes.js';

class ReplicaVolumeDto {
  @IsString() moveId!: string;
  @IsString() digest!: string;
  @IsObject() labels!: Record<string, string>;
  @IsString() serviceId!: string;
  @IsInt() slot!: number;
  @IsString() target!: string;
}

export function replicaRoutes(deps: Omit<TransferDependencies, 'log'>): Route[] {
  const { volumes, staging } = deps;
  const volumesOf = (serviceId: string): ReplicaVolume[] =>
    volumes
      .list()
      .flatMap(({ name, labels, notes }) =>
        notes?.replica?.serviceId === serviceId ? { name, labels, ...notes.replica } : [],
      );
  return [
    slowRoute('GET', '/:name/replica-volumes', async (serviceId) => volumesOf(serviceId)),
    // Detaches the volumes from their replicas. They stay until a prune.
    slowRoute('POST', '/:name/disown-replica-volumes', async (serviceId) => {
      for (const { name } of volumesOf(serviceId)) await volumes.note(name, { replica: undefined });
      return null;
    }),
    // Makes the staged copy the replica's volume. If the replica left a volume here earlier, that one stays until a
    // prune.
    slowRoute('POST', '/:name/replica-volume', async (name, request) => {
      const { moveId, digest, labels, serviceId, slot, target } = validateBody(
        ReplicaVolumeDto,
        await request.json(),
      );
      if (volumes.get(name) !== undefined) requireIdle(deps, name);
      for (const earlier of volumesOf(serviceId))
        if (earlier.slot === slot && earlier.target === target)
          await volumes.note(earlier.name, { replica: undefined });
      const notes = { replica: { serviceId, slot, target } };
      await staging.adopt({ name, labels, moveId, anonymous: true, notes }, digest);
      return null;
    }),
  ];
}
