import { finished } from 'node:stream/promises';
import type { ApiRequest, Route } from '#libs/docker-api';
import { failedAnswer, nodeVolumes, type SlowAnswer } from '#libs/model';

const keepAliveMs = 5_000;

/** A route that may work for hours. See `SlowAnswer`. */
export function slowRoute(
  method: Route['method'],
  path: string,
  work: (name: string, request: ApiRequest) => Promise<unknown>,
): Route {
  return {
    method,
    path: nodeVolumes + path,
    async handler(request, response) {
      const output = response.stream(200, { 'Content-Type': 'application/json' });
      // Send newlines as a keep-alive, except during an upload, whose progress serves the same purpose.
      const keepAlive = setInterval(
        () => (method !== 'PUT' || request.raw.readableEnded) && output.write('\n'),
        keepAliveMs,
      );
      const answer: SlowAnswer<unknown> = await work(request.params['name'] ?? '', request).then(
        (result) => ({ result }),
        failedAnswer,
      );
      clearInterval(keepAlive);
      output.write(`${JSON.stringify(answer)}\n`);
      // Drain the input first. Closing a connection with unread input resets it, and the sender would lose the answer.
      await finished(request.raw.resume(), { signal: request.signal }).catch(() => undefined);
      output.end();
    },
  };
}
