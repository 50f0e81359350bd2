/**
 * Clients in Python read the head of an answer through a buffer and then the bare socket: output that comes in one
 * piece with the head stays in the buffer and is lost. Docker needs longer to start a program than they to read a head.
 */
import type { ApiRequest } from '#libs/docker-api';
import { setTimeout as delay } from 'node:timers/promises';
import { availableParallelism, loadavg } from 'node:os';

const usualWaitMs = 20;
const waitMsMax = 300;

export async function delayFirstOutput(
  request: Pick<ApiRequest, 'headers'>,
  waitMs = usualWaitMs,
): Promise<void> {
  if (!losesEarlyOutput(request.headers['user-agent'] ?? '')) return;
  await delay(waitMsAt(waitMs, (loadavg()[0] ?? 0) / availableParallelism()));
}

/** Ansible's modules have a copy of the SDK for Python, under a name of their own. */
export function losesEarlyOutput(userAgent: string): boolean {
  return /python|docker-py|docker-compose\/1\.|ansible/i.test(userAgent);
}

/** Where several programs want each processor, a client waits for its turn as well. */
export function waitMsAt(idleMs: number, loadPerProcessor: number): number {
  return Math.min(waitMsMax, Math.round(idleMs * Math.max(1, loadPerProcessor)));
}
