/** Waits for the next round after a volume's data was replaced or moved, because only then does the standby protect it. */
import type { ApiClient } from '#libs/api-client';
import { setTimeout as sleep } from 'node:timers/promises';
import { printable } from '../output.js';
import { readStandbys, type Standby } from './standbys.js';

const pollMs = 500;

/** Never throws, because the command's own work is done. Prints nothing for volumes without a standby. */
export async function awaitStandbys(
  client: ApiClient,
  volumes: readonly string[],
  { print = console.log, waitMs = 60_000 }: { print?: (line: string) => void; waitMs?: number } = {},
): Promise<void> {
  const read = async (): Promise<Standby[]> =>
    (await readStandbys(client)).filter((each) => each.volumes.some((name) => volumes.includes(name)));
  const untilMs = performance.now() + waitMs;
  let standbys = await read().catch((): Standby[] => {
    print('Warning: could not check whether a standby needs this data. See "enxame volume ls".');
    return [];
  });
  const isBehind = (): boolean => standbys.some(({ isCatchingUp }) => isCatchingUp);
  if (isBehind()) print('Waiting for the standby, which cannot take over with this data yet.');
  while (isBehind() && performance.now() < untilMs) {
    await sleep(Math.min(pollMs, waitMs));
    standbys = (await read().catch(() => undefined)) ?? standbys;
  }
  for (const standby of standbys) print(describe(standby));
}

function describe({ volumes, node, condition, reason, isCatchingUp, isAutomatic }: Standby): string {
  const subject = `standby of ${volumes.join(', ')}`;
  if (isCatchingUp || condition !== 'ready')
    return `Warning: the ${subject} is not ready${reason ? `: ${printable(reason)}` : ' yet'}. See "enxame volume ls".`;
  return isAutomatic === false
    ? `Warning: the ${subject} would not take over by itself. See "enxame status".`
    : `The ${subject} on ${node} is ready.`;
}
