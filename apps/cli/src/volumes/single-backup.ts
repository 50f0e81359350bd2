/** `enxame volume get` and `enxame volume keep`. */
import { pathOf } from '#libs/api-client';
import { apiClient } from '../api.js';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { UserError } from '../user-error.js';
import { download } from './archives.js';

/** restic reads the repository's whole index before it sends the first byte. */
const indexWaitMs = 600_000;

export async function getFromBackup(
  name: string,
  path: string,
  { output = '-', ...choice }: { output?: string; id?: string; at?: string },
): Promise<void> {
  if (output === '-' && process.stdout.isTTY)
    throw new UserError('will not write a file to the terminal. Add -o FILE, or redirect the output');
  const { body } = await apiClient(currentEndpoint(), indexWaitMs).open(
    'POST',
    pathOf('getBackupFile', { params: { name }, query: { path, ...choice } }),
  );
  await download(body, output, `could not get ${path} from the backup`);
  if (output !== '-') console.error(`Saved ${path} as ${output}.`);
}

export async function keepBackup(name: string, id: string, { release }: { release: boolean }): Promise<void> {
  const backup = await apiClient().call('keepVolumeBackup', {
    params: { name, id },
    body: { isKept: !release },
  });
  console.log(
    `The backup of ${backup.at.replace(/\.\d+/, '')} ${release ? 'expires like any other' : 'is kept until you release it'}. Its ID is now ${backup.id.slice(0, 8)}.`,
  );
}
