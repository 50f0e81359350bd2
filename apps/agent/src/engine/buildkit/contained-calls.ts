/**
 * gRPC handlers in a fault domain per call. grpc-js runs them from the `data` and `end` events of an incoming HTTP/2 stream, which
 * Node emits without any asynchronous context, so the domain of the request that opened the connection does not cover them.
 */
import type { FaultDomains } from '#libs/model';
import { toServiceError } from '#libs/rpc';
import { status, type ServiceError } from '@grpc/grpc-js';
import type { EventEmitter } from 'node:events';
import { addPlace } from './dockerfile-failure.js';

type Call = EventEmitter & { getPath(): string };
type Failure = Pick<ServiceError, 'code' | 'details' | 'metadata'>;
type Respond = (failure: Failure | null, response?: unknown) => void;

/** BuildKit reports all build failures with one code; its clients print any other code in front of the message. */
export function failureOf(error: unknown): Failure {
  const { details, metadata } = toServiceError(error);
  addPlace(metadata, status.UNKNOWN, error);
  return { code: status.UNKNOWN, details, metadata };
}

/** An uncaught error in a handler, or in anything that it starts, fails and cancels that one call. */
export function containCalls<Handlers extends object>(faults: FaultDomains, handlers: Handlers): Handlers {
  const contained = Object.entries(handlers as Record<string, (call: Call, respond?: Respond) => void>).map(
    ([name, handle]) => [
      name,
      (call: Call, respond?: Respond): void => {
        let hasFaulted = false;
        const faulted = (error: unknown): void => {
          if (hasFaulted) return;
          hasFaulted = true;
          // Avoid `failureOf`, because it may have caused the fault.
          const failure = toServiceError(error);
          if (respond === undefined) call.emit('error', failure);
          else respond(failure);
          call.emit('cancelled');
        };
        faults.within({ kind: 'build', name: call.getPath(), isOpen: () => true, faulted }, () => {
          faults.adopt(call);
          handle(call, respond);
        });
      },
    ],
  );
  return Object.fromEntries(contained) as Handlers;
}
