/**
 * Converts errors to and from gRPC. The status comes from the error catalogue. The exact code travels in a trailer,
 * because several codes share one status.
 */
import { Metadata, status, type ServiceError } from '@grpc/grpc-js';
import { EnxameError, errorCatalogue, isEnxameError, type ErrorCode, type Fault } from '#libs/model';

export const codeTrailer = 'enxame-code';
const faultTrailer = 'enxame-fault-bin';
/** Trailers must fit an HTTP/2 header block. */
const messageLengthMax = 4096;

/** Turns an error into a gRPC status. The messages of unexpected errors are not sent. */
export function toServiceError(error: unknown): Pick<ServiceError, 'code' | 'details' | 'metadata'> {
  const known = isEnxameError(error)
    ? error
    : new EnxameError('internal', 'internal error', { cause: error });
  const metadata = new Metadata();
  metadata.set(codeTrailer, known.code);
  const fault = Buffer.from(JSON.stringify(known.fault) ?? '');
  if (fault.length > 0 && fault.length <= messageLengthMax) metadata.set(faultTrailer, fault);
  // grpc-js throws on a lone surrogate, which users' text in a message may contain. Encoding as UTF-8 replaces it.
  const details = Buffer.from(known.message.slice(0, messageLengthMax)).toString();
  return { code: known.grpcStatus, details, metadata };
}

const codeOfStatus = new Map<number, ErrorCode>([
  [status.INVALID_ARGUMENT, 'invalid-argument'],
  [status.UNAUTHENTICATED, 'unauthorized'],
  [status.PERMISSION_DENIED, 'forbidden'],
  [status.NOT_FOUND, 'not-found'],
  [status.ALREADY_EXISTS, 'conflict'],
  [status.FAILED_PRECONDITION, 'failed-precondition'],
  [status.UNAVAILABLE, 'unavailable'],
  [status.CANCELLED, 'unavailable'],
  [status.DEADLINE_EXCEEDED, 'deadline-exceeded'],
  [status.RESOURCE_EXHAUSTED, 'resource-exhausted'],
  [status.UNIMPLEMENTED, 'not-implemented'],
  [status.DATA_LOSS, 'data-damaged'],
]);

/** Turns an error of grpc-js into an EnxameError. */
export function fromServiceError(error: unknown): EnxameError {
  if (isEnxameError(error)) return error;
  const service = error as Partial<ServiceError>;
  if (typeof service.code !== 'number') {
    return new EnxameError('internal', error instanceof Error ? error.message : String(error), {
      cause: error,
    });
  }
  const named = service.metadata?.get(codeTrailer)[0];
  const code =
    typeof named === 'string' && named in errorCatalogue
      ? (named as ErrorCode)
      : (codeOfStatus.get(service.code) ?? 'internal');
  const words = service.details || service.message || `gRPC status ${service.code}`;
  const [fault] = service.metadata?.get(faultTrailer) ?? [];
  // No `cause`: grpc-js's error has nothing beyond code and message.
  return fault
    ? new EnxameError(code, words, { fault: JSON.parse(fault.toString()) as Fault })
    : translated(code, words);
}

/** Part of the protocol: managers of every version give this reason, and agents of every version look for it. */
export const earlyCertificateReason = "it is not valid yet by the manager's clock";

class ClockError extends EnxameError {}

/** The peer did not answer in time, or does not speak our TLS. */
export class NoAnswerError extends EnxameError {}

/** True when one end of a call refused the other's certificate for a reason that a wrong clock explains. */
export function isClockError(error: unknown): boolean {
  return error instanceof ClockError;
}

/**
 * grpc-js reports why a connection failed only as text. This extracts the reason from that text, and returns a typed
 * error.
 */
function translated(code: ErrorCode, text: string): EnxameError {
  // Remove the timestamp, or every attempt would seem to fail for a different reason.
  const words = text.replaceAll(/ \(\d{4}-\d\d-\d\dT[\d:.]+Z\)/g, '');
  if (words.includes(earlyCertificateReason)) return new ClockError(code, words);
  const [, seconds] = /^Deadline exceeded after (\d+)/.exec(words) ?? [];
  if (seconds !== undefined) return new NoAnswerError(code, `no answer within ${seconds} s`);
  const [, reason] =
    /^No connection established\. Last error: (?:Error: )?(.+?)\.? Resolution note:/s.exec(words) ?? [];
  if (reason === undefined || reason === 'null') return new EnxameError(code, words);
  // Newer versions of OpenSSL add their own hint about the clock.
  const [outdated] = /^certificate (is not yet valid|has expired)/.exec(reason) ?? [];
  if (outdated !== undefined)
    return new ClockError(
      code,
      `the manager's ${outdated} by this machine's clock: check the clocks of both machines`,
    );
  const [, alert] = /SSL routines:[^:]*:([^:]+):/.exec(reason) ?? [];
  return alert === undefined
    ? new EnxameError(code, reason.trim())
    : new NoAnswerError(code, `TLS: ${alert}`);
}
