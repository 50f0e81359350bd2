/**
 * The node's part in the snapshots of deployments. A clone is staged like any other new data, and the leader commits
 * it: as a new volume to keep a snapshot, or as the original volume to restore one.
 */
import { stringsOf, validateBody, type Route } from '#libs/docker-api';
import { invalidArgument, type Clones } from '#libs/model';
import { IsInt, IsObject } from 'class-validator';
import { rename } from 'node:fs/promises';
import { spareBytes } from './disk-space.js';
import { slowRoute } from './slow-route.js';
import type { Snapshots } from './snapshots.js';
import type { TransferDependencies } from './transfer-routes.js';

class CloneDto {
  /** Maps each volume to the name under which its clone is staged. */
  @IsObject() targets!: Record<string, unknown>;
  @IsInt() maxPauseMs!: number;
}

type Dependencies = Pick<TransferDependencies, 'volumes' | 'staging'> & {
  snapshots: Pick<Snapshots, 'withSnapshot'>;
  nowMs(): number;
};

export function cloneRoutes({ volumes, staging, snapshots, nowMs }: Dependencies): Route[] {
  return [
    slowRoute('POST', '/:name/clone', async (_name, request) => {
      const body = validateBody(CloneDto, await request.json());
      const [targets, { signal }] = [stringsOf(body.targets, 'targets'), request];
      const asked = { volumes: Object.keys(targets), maxPauseMs: body.maxPauseMs, signal };
      return snapshots.withSnapshot(asked, async (snapshot): Promise<Clones> => {
        const missingBytes = Math.max(
          0,
          (snapshot.copiedBytes ?? 0) - (await spareBytes(snapshot.directory)),
        );
        const clones: Clones['clones'] = [];
        try {
          for (const { name: volume, directory, diskBytes, files, bytes } of snapshot.volumes) {
            signal.throwIfAborted();
            const digest = await staging.fill(targets[volume]!, (staged) => rename(directory, staged));
            clones.push({ volume, digest, diskBytes, content: { files, bytes } });
          }
          signal.throwIfAborted();
        } catch (error) {
          for (const { volume } of clones) await staging.discard(targets[volume]!);
          throw error;
        }
        return { ageMs: nowMs() - snapshot.takenAtMs, clones, missingBytes };
      });
    }),
    slowRoute('DELETE', '/:name/snapshot', async (name) => {
      if (!/-snapshot-\d+$/.test(name)) throw invalidArgument(`volume ${name} is not a snapshot`);
      await staging.discard(name);
      if (volumes.get(name) !== undefined) await volumes.remove(name);
      return null;
    }),
  ];
}
