/** The node's part in `enxame volume import` and `enxame volume export`. */
import { chmod, chown, rename, rmdir, stat } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { dirname, join } from 'node:path';
import { IsInt } from 'class-validator';
import { validateBody, type Route } from '#libs/docker-api';
import { writeVolume } from '#libs/images';
import { EnxameError, faultOf, formatBytes, nodeVolumes } from '#libs/model';
import { spareBytes } from './disk-space.js';
import { slowRoute } from './slow-route.js';
import type { Snapshots } from './snapshots.js';
import type { TransferDependencies } from './transfer-routes.js';
import { packTree } from './tree-archive.js';

class ExportDto {
  @IsInt() maxPauseMs!: number;
}

export function archiveRoutes({
  volumes,
  staging,
  snapshots,
  log,
}: TransferDependencies & { snapshots: Snapshots }): Route[] {
  return [
    slowRoute('PUT', '/:name/import', (name, { raw }) =>
      staging.fill(name, (directory) =>
        // Keep the request open after a failure, so that the sender gets the reason.
        unpackImport(directory, raw.iterator({ destroyOnReturn: false }), volumes.sourceOf(name)),
      ),
    ),
    {
      method: 'POST',
      path: `${nodeVolumes}/:name/export`,
      async handler(request, response) {
        const {
          params: { name = '' },
          signal,
        } = request;
        const { maxPauseMs } = validateBody(ExportDto, await request.json());
        let output: ServerResponse | undefined;
        try {
          await snapshots.withSnapshot({ volumes: [name], maxPauseMs, signal }, async ({ directory }) => {
            output = response.stream(200, { 'Content-Type': 'application/x-tar' });
            await packTree(join(directory, name), output, signal);
            output.end();
          });
        } catch (error) {
          if (output === undefined) throw error;
          if (!signal.aborted) log('warn', 'cannot export a volume', { volume: name, error });
          output.destroy();
        }
      },
    },
  ];
}

/**
 * Unpacks without the `tar` program, because the archive is untrusted: a token without admin rights may have sent it.
 * `directory` must be the only entry in its parent.
 */
export async function unpackImport(
  directory: string,
  input: AsyncIterable<Buffer>,
  replaced: string,
): Promise<void> {
  const folder = dirname(directory);
  const bytesMax = await spareBytes(folder);
  const hasRoot = await writeVolume(folder, input, bytesMax).catch((error: unknown) => {
    if (faultOf(error)?.kind !== 'too-large') throw error;
    throw new EnxameError(
      'resource-exhausted',
      `not enough disk space: there is room for ${formatBytes(bytesMax)}`,
    );
  });
  await rename(join(folder, 'fs'), directory);
  await rmdir(join(folder, 'trash'));
  // If the archive lacks the top directory (`tar c *`), keep the replaced volume's owner and mode. PostgreSQL refuses a
  // data directory that belongs to root.
  const before = hasRoot ? undefined : await stat(replaced).catch(() => undefined);
  if (before === undefined) return;
  await chown(directory, before.uid, before.gid);
  await chmod(directory, before.mode);
}
