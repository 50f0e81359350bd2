/** Helpers shared by the commands that start or watch a deployment. */
import type { ApiClient, Operations } from '#libs/api-client';
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { unless } from '../deploy/existing-data.js';
import type { Terminal } from '../deploy/terminal.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';

export type Deployment = Operations['getDeployment']['response'];
export type Step = Deployment['steps'][number];

/** Well below the client's request timeout. */
const pollSecondsMax = 20;

/** Returns the user and host that send a request, and a request ID that makes a retry safe if the response is lost. */
export function origin(): { client: string; requestId: string } {
  const user = process.env['SUDO_USER'] ?? process.env['USER'] ?? process.env['USERNAME'];
  return { client: `${user ? `${user}@` : ''}${hostname()}`.slice(0, 100), requestId: randomUUID() };
}

export const readDeployment = (
  api: ApiClient,
  stack: string,
  number: number | 'latest',
): Promise<Deployment> => api.call('getDeployment', { params: { stack, number: String(number) } });

/** Returns the deployment when it has changed, at `untilMs` or after `pollSecondsMax`, whichever comes first. */
export function nextVersion(api: ApiClient, { stack, number, version }: Deployment, untilMs: number) {
  const wait = Math.max(0, Math.min(pollSecondsMax, Math.ceil((untilMs - performance.now()) / 1_000)));
  return retryDuringOutage(() =>
    api.call('getDeployment', { params: { stack, number: String(number) }, query: { wait, version } }),
  );
}

export const deadlineOf = (seconds = Infinity): number => performance.now() + seconds * 1_000;

/** Waits until no deployment of the stack is running. Returns the number of the latest one, or 0. */
export async function awaitTurn(
  api: ApiClient,
  stack: string,
  terminal: Terminal,
  { timeout, onWait }: { timeout?: number | undefined; onWait?: (number: number) => void } = {},
): Promise<number> {
  const untilMs = deadlineOf(timeout);
  for (;;) {
    let latest = await retryDuringOutage(() => unless(404, readDeployment(api, stack, 'latest')));
    if (latest?.state !== 'running') return latest?.number ?? 0;
    const { number, author, message, cancelledBy } = latest;
    const whose = `deployment ${number} of ${stack} by ${author}${message ? ` (${message})` : ''}`;
    const awaitsJob =
      cancelledBy !== undefined && latest.steps.some(({ isJob, state }) => isJob && state === 'running');
    terminal.print(
      `Waiting for ${whose}. To stop ${awaitsJob ? 'its job' : 'it'}, run: enxame stack cancel ${stack}${awaitsJob ? ' --stop-jobs' : ''}`,
    );
    onWait?.(number);
    while (latest.state === 'running') {
      if (performance.now() >= untilMs)
        throw new UserError(`--timeout expired while ${whose} was still running. Nothing was changed`);
      latest = await nextVersion(api, latest, untilMs);
    }
  }
}
