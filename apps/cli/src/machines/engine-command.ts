/** `enxame engine METHOD PATH`: calls this machine's node, for `enxame up` on another machine. Reads the body from stdin. */
import { machineNode } from '#libs/configuration';
import { text } from 'node:stream/consumers';
import { callEngine } from '../dev/engine-client.js';
import { UserError } from '../user-error.js';

/** Joining a cluster takes as long as its managers need. */
const answerWaitMs = 120_000;

export async function engineCommand(method: string, path: string): Promise<void> {
  const input = method === 'POST' ? await text(process.stdin) : '';
  const { status, body } = await callEngine({
    socketPath: machineNode().config.apiSocket,
    method,
    path,
    ...(input === '' ? {} : { body: JSON.parse(input) as unknown }),
    timeoutMs: answerWaitMs,
  }).catch((cause: Error) => {
    throw new UserError(`the node does not respond: ${cause.message}. See: journalctl -u enxame`, { cause });
  });
  if (status >= 300) throw new UserError(messageIn(body) ?? `${method} ${path} failed with status ${status}`);
  process.stdout.write(body);
}

function messageIn(body: string): string | undefined {
  try {
    return (JSON.parse(body) as { message?: string }).message;
  } catch {
    return undefined;
  }
}
