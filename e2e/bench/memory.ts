/** Measures the memory that engines use in addition to the containers themselves. */
import { readdirSync, readFileSync } from 'node:fs';
import { call } from './api-call.js';
import { benchImage, idleCommand } from './bench-image.js';

const idleContainers = 10;

/**
 * Returns the PSS per container, in MB, of the engine's helper processes. The containers' own processes are excluded.
 * Pages that all shims share count once in the sum, so the cost of one shim is the sum divided by the number of
 * containers.
 */
export async function idleMemory(
  socket: string,
  isShim: (title: readonly string[], ids: ReadonlySet<string>) => boolean,
): Promise<number> {
  const ids = new Set<string>();
  for (let i = 0; i < idleContainers; i++) {
    const { Id } = await call<{ Id: string }>(socket, 'POST', '/containers/create', {
      Image: benchImage,
      Cmd: idleCommand,
    });
    await call(socket, 'POST', `/containers/${Id}/start`);
    ids.add(Id);
  }
  const kibibytes = pssOf((title) => isShim(title, ids));
  for (const id of ids) await call(socket, 'DELETE', `/containers/${id}?force=1`);
  return kibibytes / idleContainers / 1024;
}

/**
 * Matches Enxame's shims, whose command line has their container's ID, and the node's one launcher, from which they
 * were forked.
 */
export function isOurShim([name = '', detail = '']: readonly string[], ids: ReadonlySet<string>): boolean {
  return (
    (name === 'enxame-shim' && ids.has(detail)) ||
    (name === 'enxame-launcher' && detail.startsWith('/run/enxame/bench/node-1/'))
  );
}

export function isContainerdShim(
  [name = '', ...words]: readonly string[],
  ids: ReadonlySet<string>,
): boolean {
  return name.includes('containerd-shim') && words.some((word) => ids.has(word));
}

/**
 * Returns the total PSS, in KiB, of the processes on this machine whose title (name and arguments) `counts` accepts.
 */
export function pssOf(counts: (title: readonly string[]) => boolean): number {
  let sum = 0;
  for (const pid of readdirSync('/proc').filter((entry) => /^\d+$/.test(entry))) {
    try {
      const title = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split(/[\0 ]/);
      if (!counts(title)) continue;
      const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8');
      sum += Number(/^Pss:\s+(\d+)/m.exec(rollup)?.[1] ?? 0);
    } catch {
      // The process exited while it was being read.
    }
  }
  return sum;
}
