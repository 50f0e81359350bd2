/**
 * Python clients read the response head through a buffer, and then read from the raw socket. Output that arrives
 * together with the head stays in the buffer and is lost. Docker hides this by being slow to start programs, so we
 * delay the first output for these clients.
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

/** Ansible's modules bundle the Python SDK under their own user agent. */
export function losesEarlyOutput(userAgent: string): boolean {
  return /python|docker-py|docker-compose\/1\.|ansible/i.test(userAgent);
}

/** Scales the delay with the load, because on a busy machine the client has to wait for a CPU too. */
export function waitMsAt(idleMs: number, loadPerProcessor: number): number {
  return Math.min(waitMsMax, Math.round(idleMs * Math.max(1, loadPerProcessor)));
}
