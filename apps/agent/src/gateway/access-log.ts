/** The optional access log: one JSON line for each request, with Traefik's field names. */
import { LogLimiter } from '#libs/files';
import type { RequestRecord } from '#libs/gateway';
import type { Log } from '#libs/log';
import { nanosecondsPerMillisecond } from '#libs/model';
import { createWriteStream, type WriteStream } from 'node:fs';

const fileBytesMax = 64 * 2 ** 20;
/** Lines are dropped while more than this is waiting for a slow disk. */
const backlogBytesMax = 4 * 2 ** 20;

export function accessLine(record: RequestRecord, serviceName: string | undefined, nowMs: number): string {
  const { access, durationMs, responseMs } = record;
  return JSON.stringify({
    StartUTC: new Date(nowMs - durationMs).toISOString(),
    ClientHost: access?.client,
    RequestScheme: record.scheme,
    RequestProtocol: record.protocol,
    RequestMethod: record.method,
    RequestHost: access?.host,
    RequestPath: access?.target,
    'request_User-Agent': access?.userAgent,
    DownstreamStatus: record.status,
    DownstreamContentSize: record.responseBytes,
    RequestContentSize: record.requestBytes,
    Duration: durationMs * nanosecondsPerMillisecond,
    OriginDuration: responseMs === undefined ? undefined : responseMs * nanosecondsPerMillisecond,
    RetryAttempts: record.retries,
    RouterName: record.route,
    ServiceName: serviceName,
    TaskID: record.taskId,
  });
}

export class AccessLog {
  readonly #file: string;
  readonly #log: Log;
  readonly #limiter: LogLimiter;
  #stream: WriteStream | undefined;

  constructor(file: string, log: Log) {
    this.#file = file;
    this.#log = log;
    this.#limiter = new LogLimiter(file, fileBytesMax);
  }

  write(line: string): void {
    const stream = (this.#stream ??= this.#open());
    if (stream.writableLength < backlogBytesMax) stream.write(`${line}\n`);
  }

  stop(): void {
    this.#limiter.stop();
    this.#stream?.end();
    this.#stream = undefined;
  }

  #open(): WriteStream {
    this.#limiter.start();
    const stream = createWriteStream(this.#file, { flags: 'a', mode: 0o600 });
    return stream.on('error', (error) => {
      this.#log('warn', 'cannot write the access log', { file: this.#file, error });
      if (this.#stream === stream) this.#stream = undefined;
    });
  }
}
