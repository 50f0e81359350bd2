/** Docker's progress stream: a sequence of JSON documents in a response that starts before the outcome is known. */
import type { ApiResponse } from '#libs/docker-api';
import { describeError } from '#libs/model';
import type { Progress } from '#libs/images';
import type { ServerResponse } from 'node:http';

/**
 * Runs `work` and streams its output. A failure before the first line is thrown, so that it gets an HTTP error status,
 * unless `failuresAsLines` is set. A later failure is sent as the last line.
 */
export async function streamProgress(
  response: ApiResponse,
  work: (write: (line: Progress) => void) => Promise<void>,
  { failuresAsLines = false, headers = {} as Record<string, string> } = {},
): Promise<void> {
  let output: ServerResponse | undefined;
  const open = (): ServerResponse => response.stream(200, { 'Content-Type': 'application/json', ...headers });
  const send = (line: object): void => {
    output ??= open();
    output.write(`${JSON.stringify(line)}\r\n`);
  };
  try {
    await work(send);
  } catch (error) {
    if (output === undefined && !failuresAsLines) throw error;
    const message = describeError(error);
    send({ errorDetail: { message }, error: message });
  }
  output ??= open();
  output.end();
}
