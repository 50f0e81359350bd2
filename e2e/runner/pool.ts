/**
 * Runs as few files at once as keep the processors busy. Every further one makes the whole run longer, because idle
 * daemons, polls and steady requests cost processor time for as long as their test lasts.
 */
import { busyShareDuring } from '../bench/idle-machine.js';

const files = { min: 2, max: 5 };
/** Some files mostly wait for timers. One more starts when the processors were less busy than this for a while. */
const busyShareMin = 0.8;
const lookMs = 10_000;

/** Until `earlierLanes` have finished, they count as one file. */
export async function runInPool(
  names: readonly string[],
  run: (name: string) => Promise<void>,
  earlierLanes: Promise<unknown> | undefined,
  busyShare = () => busyShareDuring(lookMs),
): Promise<void> {
  const running = new Set<Promise<unknown>>();
  const track = (work: Promise<unknown>): Promise<unknown> => {
    const tracked = work.then(() => void running.delete(tracked));
    running.add(tracked);
    return tracked;
  };
  if (earlierLanes !== undefined) void track(earlierLanes);
  const started: Promise<unknown>[] = [];
  for (const name of names) {
    while (running.size >= files.min) {
      const looks = running.size < files.max ? [busyShare().then((share) => share < busyShareMin)] : [];
      if (await Promise.race([...running, ...looks])) break;
    }
    started.push(track(run(name)));
  }
  await Promise.all(started);
}
