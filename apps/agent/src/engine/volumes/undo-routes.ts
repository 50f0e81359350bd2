/**
 * The node's part in `enxame volume restore --undo`. It stages the data that the restore set aside as hard links. So an
 * undo needs no space, and a failure at any step leaves that data intact.
 */
import { validateBody, type Route } from '#libs/docker-api';
import { invalidArgument } from '#libs/model';
import { IsString } from 'class-validator';
import { spawn } from 'node:child_process';
import { slowRoute } from './slow-route.js';
import { requireIdle, type TransferDependencies } from './transfer-routes.js';
import { finished } from './tree-archive.js';

class UndoDto {
  @IsString() from!: string;
}

export function undoRoutes(deps: TransferDependencies): Route[] {
  const replaced = (name: string): string => {
    if (!/-replaced-\d+$/.test(name)) throw invalidArgument(`volume ${name} was not set aside by a restore`);
    return requireIdle(deps, name).source;
  };
  return [
    slowRoute('POST', '/:name/undo', async (name, request) => {
      const source = replaced(validateBody(UndoDto, await request.json()).from);
      return {
        digest: await deps.staging.fill(name, (directory) => linkTree(source, directory, request.signal)),
      };
    }),
    slowRoute('DELETE', '/:name/replaced', async (name) => {
      replaced(name);
      await deps.volumes.remove(name);
      return null;
    }),
  ];
}

function linkTree(source: string, directory: string, signal: AbortSignal): Promise<void> {
  const copy = spawn('cp', ['--archive', '--link', '--no-target-directory', source, directory]);
  copy.stdin.end();
  copy.stdout.resume();
  return finished(copy, signal);
}
