/** Waits for apt and dpkg. A new cloud machine runs cloud-init and unattended upgrades for its first minutes. */
import { setTimeout as delay } from 'node:timers/promises';
import { UserError } from '../user-error.js';
import type { Machine } from './machine.js';

const aptLocks = [
  '/var/lib/dpkg/lock-frontend',
  '/var/lib/dpkg/lock',
  '/var/lib/apt/lists/lock',
  '/var/cache/apt/archives/lock',
];

/**
 * Prints the first process that has locked one of the files, and skips one that exits meanwhile. It reads /proc, because
 * minimal machines have no fuser or lsof.
 */
const findHolder = `for pid in $(awk '$2 != "->" { print $5 }' /proc/locks | sort -u); do
  for open in /proc/"$pid"/fd/*; do
    for file; do
      if [ "$open" -ef "$file" ] && name=$(cat /proc/"$pid"/comm 2>/dev/null); then echo "$name (process $pid)"; exit 0; fi
    done
  done
done`;

const attemptsMax = 5;

/** Runs `work` when the locks are free, and again if it fails because another process has taken them in between. */
export async function whenAptIsFree<T>(
  machine: Machine,
  work: () => Promise<T>,
  { locks = aptLocks, waitMsMax = 20 * 60_000, pauseMs = 2_000, say = console.error } = {},
): Promise<T> {
  const deadline = performance.now() + waitMsMax;
  let announced = '';
  for (let attempt = 1; ; await delay(pauseMs)) {
    const holder = await machine.run(findHolder, locks);
    if (holder === '') {
      try {
        return await work();
      } catch (error) {
        if (attempt++ === attemptsMax || (await machine.run(findHolder, locks)) === '') throw error;
      }
    } else if (performance.now() > deadline) {
      throw new UserError(
        `${machine.host}: ${holder} still holds apt's lock. Wait for it to finish, or stop it.`,
      );
    } else if (holder !== announced) {
      announced = holder;
      say(`${machine.host}: waiting for ${holder}, which holds apt's lock`);
    }
  }
}
