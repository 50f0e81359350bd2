/** A client for the Docker API of dockerd or Enxame, on a Unix socket. */
import { ApiError, messageOf } from '#libs/api-client';
import { socketClient } from '../api.js';
import { UserError } from '../user-error.js';

/** Long, because the engine measures volumes file by file. */
const answerWaitMs = 600_000;
/** dockerd exports all images before it sends the first byte. */
const transferWaitMs = 6 * 3_600_000;

export class Engine {
  constructor(
    readonly name: string,
    readonly socket: string,
  ) {}

  get<T>(path: string): Promise<T> {
    return this.call<T>('GET', path);
  }

  /** Returns undefined if the engine responds with an error, for example because it is busy or is electing a leader. */
  async tryGet<T>(path: string): Promise<T | undefined> {
    return this.get<T>(path).catch((error: unknown) => {
      if (error instanceof UserError) return undefined;
      throw error;
    });
  }

  post<T>(path: string, body?: unknown): Promise<T> {
    return this.call<T>('POST', path, body);
  }

  async call<T>(method: string, path: string, body?: unknown): Promise<T> {
    const answer = await socketClient(this.socket, answerWaitMs).text(method, path, { body });
    if (answer.status >= 400) throw new UserError(`${this.name}: ${messageOf(answer.body)}`);
    return (
      answer.status === 200 || answer.status === 201 ? JSON.parse(answer.body || 'null') : undefined
    ) as T;
  }

  /** Does the equivalent of `docker save | docker load`. Returns the response of the receiving engine. */
  async sendImages(names: readonly string[], to: Engine): Promise<string> {
    const archive = await socketClient(this.socket, transferWaitMs)
      .open('GET', '/images/get', { query: { names } })
      .catch((error: unknown) => {
        throw error instanceof ApiError ? new UserError(`${this.name}: ${error.message}`) : error;
      });
    const { status, body } = await socketClient(to.socket, transferWaitMs).text('POST', '/images/load', {
      upload: archive.body,
      headers: { 'content-type': 'application/x-tar' },
    });
    const fault = /"error":"((?:[^"\\]|\\.)*)"/.exec(body)?.[1];
    if (status !== 200 || fault !== undefined) throw new UserError(`${to.name}: ${fault ?? messageOf(body)}`);
    return body;
  }
}
