/** Client for a repository at an endpoint, over the OCI distribution protocol. */
import { EnxameError, type Digest } from '#libs/model';
import { digestOf } from '../content/digest.js';
import { manifestAccept, manifestBytesMax } from '../content/manifest.js';
import { exchange, headerOf, shown, type Answer, type Exchange, type Method } from '../outbound/exchange.js';
import { transportError } from '../outbound/transport-error.js';
import type { RegistryAuth } from '../contract.js';
import { familiarName, isDigest, type Reference } from '../reference/reference.js';
import { authorize, readBounded } from './auth.js';
import { chooseChallenge, parseChallenges } from './challenge.js';
import type { Endpoint } from './endpoint.js';
import { answerError, isWorthRetrying, pauseMsAfter, refusedAt, retryAfterMsOf } from './errors.js';
import { pause, retryPauseMs } from './pause.js';

/** `local` or `registry`: how the responding node got the requested name. */
export const originHeader = 'enxame-image-origin';
/** `true` or `false`: whether the answering node keeps the image from nodes without a task for it. */
export const privateHeader = 'enxame-image-private';

const errorBodyBytesMax = 16 * 1024;

export interface FetchedManifest {
  bytes: Buffer;
  mediaType: string | undefined;
  digest: Digest;
  /** Set by peers. See `originHeader`. */
  origin: string | undefined;
  /** See `privateHeader`. Undefined from registries. */
  isPrivate: boolean | undefined;
}

export interface OpenedBlob {
  body: AsyncIterable<Buffer>;
  from: number;
}

export interface ClientOptions {
  endpoint: Endpoint;
  /** Names the image in errors. */
  reference: Reference;
  auth?: RegistryAuth | undefined;
  attemptsMax: number;
  retryDelayMs: number;
  signal?: AbortSignal | undefined;
  /**
   * The scopes to request from the token service instead of the challenge's, because a push needs more than one
   * repository.
   */
  scopes?: readonly string[] | undefined;
  /** See `AuthorizeOptions`. */
  offline?: boolean;
}

export type BodySource = NonNullable<Exchange['body']>;

/** Answer to the last authentication challenge. */
interface Credentials {
  header?: string;
  identityToken?: string | undefined;
}

export class RegistryClient {
  readonly #options: ClientOptions;
  /** A client serves one repository, so one authorization header answers every challenge until it expires. */
  readonly #credentials: Credentials;

  constructor(options: ClientOptions, credentials: Credentials = {}) {
    this.#options = options;
    this.#credentials = credentials;
  }

  /** A client with the same endpoint and credentials, and another signal. */
  withSignal(signal: AbortSignal): RegistryClient {
    return new RegistryClient({ ...this.#options, signal }, this.#credentials);
  }

  /** Returns a client for the same endpoint that authenticates separately, with these scopes added. */
  withScopes(scopes: readonly string[]): RegistryClient {
    return new RegistryClient({ ...this.#options, scopes: [...(this.#options.scopes ?? []), ...scopes] });
  }

  /** The token that a login received to replace the password. */
  get identityToken(): string | undefined {
    return this.#credentials.identityToken;
  }

  throwIfAborted(): void {
    this.#options.signal?.throwIfAborted();
  }

  /** True for pushes, logins and plugins, which report the registry's errors verbatim. See `FailedAnswer`. */
  get #ownWords(): boolean {
    return this.#options.scopes !== undefined;
  }

  get endpoint(): Endpoint {
    return this.#options.endpoint;
  }

  #url(kind: 'manifests' | 'blobs', reference: string): string {
    const { baseUrl, path, query } = this.#options.endpoint;
    return `${baseUrl}/v2/${path}/${kind}/${reference}${query}`;
  }

  blobUrl(digest: Digest): string {
    return this.#url('blobs', digest);
  }

  uploadsUrl(): string {
    return this.#url('blobs', 'uploads/');
  }

  async putManifest(reference: string, bytes: Buffer, mediaType: string): Promise<void> {
    await this.retried(async () => {
      const headers = { 'content-type': mediaType, 'content-length': String(bytes.length) };
      const answer = await this.send('PUT', this.#url('manifests', reference), headers, () => bytes);
      await this.expect(answer, [200, 201, 202]);
      await answer.body.dump();
    });
  }

  /** By tag or digest. The bytes are checked against the digest that was asked for or that the registry names. */
  async manifest(reference: string): Promise<FetchedManifest> {
    return this.retried(async () => {
      const url = this.#url('manifests', reference);
      const answer = await this.send('GET', url, { accept: manifestAccept });
      await this.expect(answer, [200], reference);
      const bytes = await readBounded(
        this.#wrapped(url, answer.body),
        manifestBytesMax,
        'the image manifest',
      );
      const digest = digestOf(bytes);
      const said = isDigest(reference) ? reference : headerOf(answer, 'docker-content-digest');
      if (said !== undefined && isDigest(said) && said !== digest) {
        throw new EnxameError(
          'data-damaged',
          `manifest verification failed for digest ${said}: the registry sent a different manifest (${digest})`,
        );
      }
      const isPrivate = headerOf(answer, privateHeader);
      return {
        bytes,
        digest,
        mediaType: headerOf(answer, 'content-type'),
        origin: headerOf(answer, originHeader),
        isPrivate: isPrivate === undefined ? undefined : isPrivate === 'true',
      };
    });
  }

  /** Resolves a tag with HEAD if the registry supports it, because Docker Hub does not count that as a pull. */
  async manifestDigest(tag: string): Promise<Digest> {
    const said = await this.retried(async () => {
      const answer = await this.send('HEAD', this.#url('manifests', tag), { accept: manifestAccept });
      if (answer.statusCode === 401 || answer.statusCode === 404) await this.expect(answer, [], tag);
      await answer.body.dump();
      return answer.statusCode === 200 ? headerOf(answer, 'docker-content-digest') : undefined;
    });
    return said !== undefined && isDigest(said) ? said : (await this.manifest(tag)).digest;
  }

  async smallBlob(digest: Digest, bytesMax: number): Promise<Buffer> {
    return this.retried(async () => {
      const url = this.#url('blobs', digest);
      const answer = await this.send('GET', url, {});
      await this.expect(answer, [200]);
      const bytes = await readBounded(this.#wrapped(url, answer.body), bytesMax, `the blob ${digest}`);
      if (digestOf(bytes) !== digest) {
        throw new EnxameError('data-damaged', `image verification failed for digest ${digest}`);
      }
      return bytes;
    });
  }

  /**
   * Opens a blob at an offset. `from` in the result is the actual offset, because a server may not support ranges.
   * Makes only one attempt, because only the reader knows where to resume.
   */
  openBlob(digest: Digest, from: number): Promise<OpenedBlob> {
    return this.openUrl(this.blobUrl(digest), from);
  }

  /** Like `openBlob`, for a URL from a manifest. Credentials are sent only to the registry's own host. */
  async openUrl(url: string, from: number): Promise<OpenedBlob> {
    const answer = await this.send('GET', url, from > 0 ? { range: `bytes=${from}-` } : {});
    await this.expect(answer, [200, 206]);
    const range = /^bytes (\d+)-/.exec(headerOf(answer, 'content-range') ?? '');
    const start = answer.statusCode === 206 ? Number(range?.[1] ?? Number.NaN) : 0;
    if (start !== 0 && start !== from) {
      answer.body.destroy();
      throw new EnxameError(
        'unavailable',
        `Get "${url}": the response starts at byte ${start}, but byte ${from} was requested`,
      );
    }
    return { body: this.#wrapped(url, answer.body), from: start };
  }

  async *#wrapped(url: string, body: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    try {
      yield* body;
    } catch (error) {
      if (this.#options.signal?.aborted === true || error instanceof EnxameError) throw error;
      throw transportError('GET', url, error);
    }
  }

  /** Rejects with the registry's error message unless the response has one of the statuses. */
  async expect(answer: Answer, statuses: number[], manifest?: string): Promise<void> {
    if (statuses.includes(answer.statusCode)) return;
    const body = await readBounded(answer.body, errorBodyBytesMax, 'the error').catch(() => Buffer.alloc(0));
    const repository = familiarName(this.#options.reference);
    throw answerError({
      status: answer.statusCode,
      retryAfterMs: retryAfterMsOf(headerOf(answer, 'retry-after'), Date.now()),
      body: body.toString('utf8'),
      repository,
      ownWords: this.#ownWords,
      image: manifest && repository + (isDigest(manifest) ? `@${manifest}` : `:${manifest}`),
    });
  }

  /** Sends a request with the current authorization, and answers at most one challenge. */
  async send(
    method: Method,
    url: string,
    headers: Record<string, string>,
    source?: BodySource,
  ): Promise<Answer> {
    const { endpoint, auth, reference, signal, scopes, offline } = this.#options;
    const asked: Exchange = {
      method,
      url,
      headers,
      body: source,
      route: endpoint.route,
      authorization: (to) => (this.#isHome(to) ? this.#credentials.header : undefined),
      headersTimeoutMs: endpoint.headersTimeoutMs,
      bodyTimeoutMs: endpoint.idleTimeoutMs,
      signal,
      // Like Docker, name the registry by its base URL in errors.
      shownAs: (to) => (this.#isHome(to) ? `${endpoint.baseUrl}/v2/` : shown(to)),
    };
    const first = await exchange(asked);
    if (first.answer.statusCode !== 401) return first.answer;
    const challenge = chooseChallenge(parseChallenges(first.answer.headers['www-authenticate']));
    if (challenge === undefined || endpoint.kind === 'peer' || !this.#isHome(first.url)) return first.answer;
    await first.answer.body.dump();
    const repository = familiarName(reference);
    const options = { challenge, endpoint, auth, repository, scopes, offline, signal };
    const { header, identityToken } = await authorize(options).catch((error: unknown) => {
      throw this.#ownWords ? error : refusedAt(method, url, error);
    });
    Object.assign(this.#credentials, { header, identityToken });
    return (await exchange(asked)).answer;
  }

  /**
   * Returns true if credentials may be sent to the URL. Registries redirect blob requests to other hosts, or to other
   * paths on their own host, where a signature in the URL replaces the credentials and must not be combined with them.
   */
  #isHome(url: URL): boolean {
    const home = new URL(this.#options.endpoint.baseUrl);
    const isMovedToHttps = home.protocol === 'http:' && url.protocol === 'https:' && home.port === url.port;
    const base = home.pathname.replace(/\/$/, '');
    return (
      url.hostname === home.hostname &&
      (url.origin === home.origin || isMovedToHttps) &&
      ['/v2/', '/v1/'].some((api) => url.pathname.startsWith(base + api))
    );
  }

  /** Retries with growing pauses where a retry can help. */
  async retried<T>(work: () => Promise<T>): Promise<T> {
    const { attemptsMax, retryDelayMs, signal } = this.#options;
    for (let attempt = 1; ; attempt++) {
      try {
        return await work();
      } catch (error) {
        if (signal?.aborted === true || attempt >= attemptsMax || !isWorthRetrying(error)) throw error;
        await pause(pauseMsAfter(error, retryPauseMs(attempt, retryDelayMs)), signal);
      }
    }
  }
}
