/** `enxame engine METHOD PATH`: calls this machine's node, for `enxame up` on another machine. Reads the body from stdin. */
import { messageOf } from '#libs/api-client';
import { machineNode } from '#libs/configuration';
import { text } from 'node:stream/consumers';
import { UserError } from '../user-error.js';
import { socketClient } from '../api.js';

/** Long, because a request to join a cluster waits for its managers. */
const answerWaitMs = 120_000;

export async function engineCommand(method: string, path: string): Promise<void> {
  const input = method === 'POST' ? await text(process.stdin) : '';
  const { status, body } = await socketClient(machineNode().config.apiSocket, answerWaitMs)
    .text(method, path, { body: input === '' ? undefined : JSON.parse(input) })
    .catch((cause: Error) => {
      throw new UserError(`the node does not respond: ${cause.message}. See: journalctl -u enxame`, {
        cause,
      });
    });
  if (status >= 300) throw new UserError(messageOf(body) || `${method} ${path} failed with status ${status}`);
  process.stdout.write(body);
}
