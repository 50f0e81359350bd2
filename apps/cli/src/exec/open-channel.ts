/** The client's end of a channel to a task. */
import { ApiError, messageOf } from '#libs/api-client';
import { Channel, type ChannelExit } from '#libs/docker-api';
import { upgrade } from '#libs/http';
import { describeError } from '#libs/model';
import { Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { unreachable } from '../endpoint/call-endpoint.js';
import { connect, type Endpoint } from '../endpoint/endpoint.js';
import { printable } from '../output.js';

export interface LocalEnd {
  input?: Readable;
  output: Writable;
  onStart?(channel: Channel): void;
  onOutputEnd?(): void;
}

/**
 * Resolves when the channel has ended. The result is a success only if the remote side reports one. Throws `ApiError`
 * if the request is rejected.
 */
export async function useChannel(
  endpoint: Endpoint,
  path: string,
  json: object,
  local: LocalEnd,
): Promise<ChannelExit> {
  const fail = (cause: unknown): Promise<never> => Promise.reject(unreachable(endpoint, cause));
  const connection = await connect(endpoint).catch(fail);
  if (connection instanceof Socket) connection.setNoDelay();
  const refusal = await upgrade(connection, { path, json, timeoutMs: 60_000 }).catch(fail);
  if (refusal !== undefined) throw new ApiError(refusal.status, messageOf(refusal.text));
  let exit: ChannelExit | undefined;
  const finish = (result: ChannelExit): void => {
    exit ??= result;
    channel.close();
  };
  const channel: Channel = new Channel(connection, {
    output: local.output,
    errors: process.stderr,
    onMessage(message) {
      if (message.type === 'notice') console.error(printable(message.text));
      if (message.type === 'end') local.onOutputEnd?.();
      if (message.type === 'exit') finish(message);
      if (message.type !== 'started' || local.input === undefined) return;
      local.onStart?.(channel);
      channel.sendAll(local.input).then(
        () => channel.send({ type: 'end' }),
        (error: unknown) => finish({ code: 1, error: `cannot read the input: ${describeError(error)}` }),
      );
    },
  });
  await channel.closed;
  return exit ?? { code: 1, error: 'the connection to the task was lost, so the output may be incomplete' };
}
