/**
 * The catalogue of errors that cross a boundary. The error code alone determines the HTTP status and the gRPC status,
 * regardless of where the error is thrown.
 */
import type { Fault } from './faults.js';
export const errorCatalogue = {
  'invalid-argument': { http: 400, grpc: 3 },
  unauthorized: { http: 401, grpc: 16 },
  forbidden: { http: 403, grpc: 7 },
  'not-found': { http: 404, grpc: 5 },
  conflict: { http: 409, grpc: 6 },
  /** The object changed since the caller read it: "update out of sequence". */
  'version-mismatch': { http: 500, grpc: 9 },
  'failed-precondition': { http: 400, grpc: 9 },
  /** This node is not a manager, or the cluster has no leader now. */
  'not-manager': { http: 503, grpc: 14 },
  unavailable: { http: 503, grpc: 14 },
  'deadline-exceeded': { http: 504, grpc: 4 },
  'resource-exhausted': { http: 500, grpc: 8 },
  /** A part of Docker's API that this version does not have yet. The message names it. */
  'not-implemented': { http: 501, grpc: 12 },
  /** Stored data does not match its checksum. The message says which file and offset. */
  'data-damaged': { http: 500, grpc: 15 },
  internal: { http: 500, grpc: 13 },
} as const satisfies Record<string, { http: number; grpc: number }>;

export type ErrorCode = keyof typeof errorCatalogue;

/** The HTTP header that carries the error code. The body has Docker's format, and several codes share a status. */
export const errorCodeHeader = 'enxame-error-code';

export const errorCodeOf = (error: unknown): ErrorCode => (isEnxameError(error) ? error.code : 'internal');

/** An operational error: its cause is outside the program's control, and its message is meant for the caller. */
export class EnxameError extends Error {
  readonly code: ErrorCode;
  /** Set if callers must tell this error from others with the same `code`. Read it with `faultOf`. */
  readonly fault?: Fault;

  constructor(code: ErrorCode, message: string, options?: { cause?: unknown; fault?: Fault | undefined }) {
    super(message, options);
    this.name = 'EnxameError';
    this.code = code;
    if (options?.fault) this.fault = options.fault;
  }

  get httpStatus(): number {
    return errorCatalogue[this.code].http;
  }

  get grpcStatus(): number {
    return errorCatalogue[this.code].grpc;
  }
}

/** Returns an error with HTTP status 400 and this message. */
export function invalidArgument(message: string): EnxameError {
  return new EnxameError('invalid-argument', message);
}

/** Distinguishes the errors that this project throws on purpose from all others. */
export function isEnxameError(error: unknown): error is EnxameError {
  return error instanceof EnxameError;
}

/** Joins an error's message and those of its causes in a line, for log records and task errors. */
export function describeError(error: unknown): string {
  const parts: string[] = [];
  let current: unknown = error;
  for (let depth = 0; current !== undefined && current !== null && depth < 8; depth++) {
    if (!(current instanceof Error)) {
      parts.push(String(current));
      break;
    }
    const { message, cause } = current;
    // Skip a cause that adds nothing, such as Node's `ENOSPC: no space left on device, write` under `pull: no space
    // left on device`.
    const reason = /^E[A-Z0-9]+: ([^,]+),/.exec(message)?.[1] ?? message;
    if (!parts.some((part) => part.includes(reason))) parts.push(message);
    current = cause;
  }
  return parts.join(': ');
}

/** Marks a branch that is unreachable as long as the types are correct. */
export function assertNever(value: never, what: string): never {
  throw new Error(`unexpected ${what}: ${JSON.stringify(value)}`);
}
