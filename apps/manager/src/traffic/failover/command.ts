/** Publishes the healthy gateways through an admin's program. */
import { execFile } from 'node:child_process';
import { access, constants, stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import type { GatewaySet, Provider } from './failover-tables.js';
import { ProviderError } from './provider-error.js';

const secondsMax = 20;
const detailLengthMax = 1_000;

export async function checkCommand(path: string): Promise<void> {
  const isProgram = await access(path, constants.X_OK).then(
    async () => (await stat(path)).isFile(),
    () => false,
  );
  if (!isProgram) throw new ProviderError(`${path} is not an executable file`);
}

export async function runCommand(
  { command = '', names, ttlSeconds }: Provider,
  { nodeNames, addresses }: GatewaySet,
  signal: AbortSignal,
  seconds = secondsMax,
): Promise<void> {
  await checkCommand(command);
  const env = {
    PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    HOME: '/root',
    ENXAME_NODES: nodeNames.join(' '),
    ENXAME_IPV4: addresses.filter((address) => isIP(address) === 4).join(' '),
    ENXAME_IPV6: addresses.filter((address) => isIP(address) === 6).join(' '),
    ENXAME_NAMES: names.join(' '),
    ENXAME_TTL: String(ttlSeconds),
  };
  // `timeout` ends the program's children too, and still does so if this manager is killed.
  const args = ['--signal=KILL', String(seconds), command];
  const options = { env, cwd: '/', signal, timeout: (seconds + 1) * 1_000 };
  await new Promise<void>((resolve, reject) => {
    const child = execFile('timeout', args, options, (error, stdout, stderr) => {
      if (error === null) return resolve();
      const how =
        error.signal === 'SIGKILL' ? `did not finish within ${seconds} s` : `failed with code ${error.code}`;
      reject(new ProviderError(`${command} ${how}`, (stdout + stderr).trim().slice(-detailLengthMax)));
    });
    child.stdin?.end();
  });
}
