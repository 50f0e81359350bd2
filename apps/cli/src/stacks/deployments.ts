/** Helpers shared by the commands that start or watch a deployment. */
import type { ApiClient, Operations } from '#libs/api-client';
import { features } from '#libs/model';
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

export async function requireDeployments(api: ApiClient): Promise<void> {
  const known = await unless(404, api.call('listFeatures'));
  const behind = known?.items.find(({ name }) => name === 'deployments')?.managersBehind;
  if (behind?.length === 0) return;
  throw new UserError(
    `this command needs Enxame ${features.deployments} or newer on every manager${behind ? `, and ${behind.join(', ')} ${behind.length === 1 ? 'is' : 'are'} older` : ''}. Run "enxame upgrade", or use the enxame command of the cluster's version`,
  );
}

/** Returns the user and host that send a request, and a request ID that makes a retry safe if the response is lost. */
export function origin(): { client: string; requestId: string } {
  const user = process.env['SUDO_USER'] ?? process.env['USER'] ?? process.env['USERNAME'];
  return { client: `${user ? `${user}@` : ''}${hostname()}`.slice(0, 100), requestId: randomUUID() };
}

/** Returns the deployment when it has changed, at `untilMs` or after `pollSecondsMax`, whichever comes first. */
export function nextVersion(api: ApiClient, { stack, number, version }: Deployment, untilMs: number) {
  const wait = Math.max(0, Math.min(pollSecondsMax, Math.ceil((untilMs - performance.now()) / 1_000)));
  return retryDuringOutage(() =>
    api.call('getDeployment', { params: { stack, number: String(number) }, query: { wait, version } }),
  );
}

export const deadlineOf = (seconds = Infinity): number => performance.now() + seconds * 1_000;

/**
 * Waits until no deployment of the stack is running. Returns the number of the latest one, or 0. `onFailing` is called
 * once for a deployment that has a site down.
 */
export async function awaitTurn(
  api: ApiClient,
  stack: string,
  terminal: Terminal,
  {
    timeout,
    onFailing,
    onWait,
  }: {
    timeout?: number | undefined;
    onFailing?: (number: number) => Promise<void>;
    onWait?: (number: number) => void;
  },
): Promise<number> {
  const untilMs = deadlineOf(timeout);
  for (;;) {
    const params = { stack, number: 'latest' };
    let latest = await retryDuringOutage(() => unless(404, api.call('getDeployment', { params })));
    if (latest?.state !== 'running') return latest?.number ?? 0;
    const { number, author, message, cancelledBy } = latest;
    const whose = `deployment ${number} of ${stack} by ${author}${message ? ` (${message})` : ''}`;
    const awaitsJob =
      cancelledBy !== undefined && latest.steps.some(({ isJob, state }) => isJob && state === 'running');
    terminal.print(
      `Waiting for ${whose}. To stop ${awaitsJob ? 'its job' : 'it'}, run: enxame stack cancel ${stack}${awaitsJob ? ' --stop-jobs' : ''}`,
    );
    onWait?.(number);
    let react = onFailing;
    while (latest.state === 'running') {
      if (performance.now() >= untilMs)
        throw new UserError(`--timeout expired while ${whose} was still running. Nothing was changed`);
      if (react && (await isFailing(api, latest))) {
        await react(number);
        react = undefined;
      }
      latest = await nextVersion(api, latest, react ? deadlineOf(1) : untilMs);
    }
  }
}

async function isFailing(api: ApiClient, { stack, number }: Deployment): Promise<boolean> {
  const { items } = await retryDuringOutage(() => api.call('listStacks'));
  return items.some(
    ({ name, deployment }) => name === stack && deployment?.number === number && deployment.isFailing,
  );
}
