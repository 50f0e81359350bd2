/** Publishes the healthy gateways through an admin's program. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { access, constants, stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import type { GatewaySet, Provider } from './failover-tables.js';
import { ProviderError } from './provider-error.js';

const secondsMax = 20;
const detailLengthMax = 1_000;
const lastOutputMs = 200;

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
  // `timeout` also kills the program's children. `setpriv` stops it when this manager dies, so that it cannot undo the
  // next leader's work.
  const args = ['--pdeathsig', 'TERM', 'timeout', '--signal=KILL', String(seconds), command];
  const startedAtMs = performance.now();
  const child = spawn('setpriv', args, { env, cwd: '/', signal, stdio: ['ignore', 'pipe', 'pipe'] });
  const streams = [child.stdout, child.stderr];
  let output = '';
  for (const stream of streams)
    stream
      .setEncoding('utf8')
      .on('data', (text: string) => (output = (output + text).slice(-detailLengthMax)));
  const closed = new Promise((resolve) => child.once('close', resolve));
  const [code, killedBy] = (await once(child, 'exit')) as [number | null, string | null];
  const isLate = performance.now() - startedAtMs >= seconds * 1_000;
  // A process that the program has left running may keep the pipes open.
  await Promise.race([closed, sleep(lastOutputMs)]);
  for (const stream of streams) stream.destroy();
  if (code === 0) return;
  const how = isLate
    ? `did not finish within ${seconds} s`
    : killedBy
      ? `was ended by ${killedBy}`
      : `failed with code ${code}`;
  throw new ProviderError(`${command} ${how}`, output.trim());
}
