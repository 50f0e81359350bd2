/**
 * BuildKit client sessions. `POST /session` reverses a connection, so that the node can call the client on it. The
 * headers and metadata follow moby/buildkit's session package.
 */
import type { ApiRequest } from '#libs/docker-api';
import type { RegistryAuth } from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import { buildkit, ConnectionCalls, type CallMetadata, type MessageStream } from '#libs/rpc';
import { EventEmitter, once } from 'node:events';
import type { IncomingHttpHeaders } from 'node:http';
import type { Duplex } from 'node:stream';
import { duplexOf } from './byte-messages.js';
import { ClientContent } from './client-content.js';

const { FileSyncService, FileSendService, AuthService } = buildkit.filesync;
type Packet = buildkit.filesync.Packet;

const header = {
  id: 'x-docker-expose-session-uuid',
  methods: 'x-docker-expose-session-grpc-method',
  sharedKey: 'x-docker-expose-session-sharedkey',
} as const;
const outputHeader = 'buildkit-attachable-exporter-id';
/** A client opens its session concurrently with its build request, so the session may arrive later. */
const arrivalWaitMs = 15_000;

export class ClientSessions {
  readonly #sessions = new Map<string, ClientSession>();
  readonly #arrivals = new EventEmitter().setMaxListeners(0);

  /** The response head must already have been sent on `connection`. */
  accept(request: Pick<ApiRequest, 'headers'>, connection: Duplex): void {
    const id = idOf(request.headers);
    const session = new ClientSession(
      new ConnectionCalls(connection),
      methodsOf(request.headers),
      [request.headers[header.sharedKey] ?? []].flat()[0] ?? '',
    );
    this.#sessions.set(id, session);
    connection.once('close', () => {
      if (this.#sessions.get(id) === session) this.#sessions.delete(id);
      session.close();
    });
    this.#arrivals.emit(id);
  }

  /** Throws `invalid-argument` for a missing or duplicate session ID. Call it before taking over the connection. */
  check(request: Pick<ApiRequest, 'headers'>): void {
    if (this.#sessions.has(idOf(request.headers))) {
      throw invalidArgument(`session ${idOf(request.headers)} already exists`);
    }
  }

  /** Waits for the session to arrive. An empty ID returns a session that provides nothing. */
  async find(id: string, signal: AbortSignal): Promise<ClientSession> {
    if (id === '') return new ClientSession(undefined, new Set(), '');
    const present = this.#sessions.get(id);
    if (present !== undefined) return present;
    const patience = AbortSignal.any([signal, AbortSignal.timeout(arrivalWaitMs)]);
    await once(this.#arrivals, id, { signal: patience }).catch(() => signal.throwIfAborted());
    const session = this.#sessions.get(id);
    if (session === undefined) throw new EnxameError('not-found', `no active session for ${id}`);
    return session;
  }

  close(): void {
    for (const session of this.#sessions.values()) session.close();
    this.#sessions.clear();
  }
}

function idOf(headers: IncomingHttpHeaders): string {
  const [id = ''] = [headers[header.id] ?? []].flat();
  if (id === '') throw invalidArgument(`the ${header.id} header must contain the session ID`);
  return id;
}

function methodsOf(headers: IncomingHttpHeaders): Set<string> {
  const text = [headers[header.methods] ?? []].flat().join(',');
  return new Set(text.split(',').map((method) => method.trim().toLowerCase()));
}

/** Selects files from a client directory. */
export interface FolderRequest {
  /** The name of the client directory, such as `context` or `dockerfile`. */
  name: string;
  /** Only these paths and the targets of their links; all files when it is empty. */
  followPaths?: readonly string[];
  /** Rules of an ignore file. */
  excludes?: readonly string[];
}

export interface OutputPlace {
  signal: AbortSignal;
  /** The index of the output among those that the client requested. */
  output: number;
}

export class ClientSession {
  readonly #connection: ConnectionCalls | undefined;
  readonly #methods: ReadonlySet<string>;

  constructor(
    connection: ConnectionCalls | undefined,
    methods: ReadonlySet<string>,
    /** Identifies the client's directory across builds. Empty if the client sent no key. */
    readonly sharedKey: string,
  ) {
    this.#connection = connection;
    this.#methods = methods;
  }

  get #calls(): ConnectionCalls {
    if (this.#connection === undefined)
      throw invalidArgument(
        "no session: cannot access the client's files, because the client opened no BuildKit session for this build",
      );
    return this.#connection;
  }

  #serves(path: string): boolean {
    return this.#methods.has(path.toLowerCase());
  }

  folder(request: FolderRequest, signal: AbortSignal): MessageStream<Packet, Packet> {
    const { name, followPaths = [], excludes = [] } = request;
    const metadata = {
      'dir-name': [name],
      ...(followPaths.length === 0 ? {} : { followpaths: followPaths }),
      ...(excludes.length === 0 ? {} : { 'exclude-patterns': excludes }),
    };
    return this.#calls.stream(FileSyncService.diffCopy, encoded(metadata), signal);
  }

  /** Reads the stream that the client was given instead of a directory: `http://buildkit-session/ID`. */
  async *upload(url: URL, signal: AbortSignal): AsyncGenerator<Buffer> {
    const { pull } = buildkit.upload.UploadService;
    const call = this.#calls.stream(pull, { urlpath: url.pathname, urlhost: url.host }, signal);
    // Close our side first. Otherwise the client resets the call when it has sent everything, and its last messages are
    // lost.
    call.end();
    for await (const { data } of call) yield data;
  }

  /** Takes the domain of an image name. Clients know Docker Hub as `registry-1.docker.io`. */
  async credentialsFor(domain: string): Promise<RegistryAuth | undefined> {
    const host = domain === 'docker.io' ? 'registry-1.docker.io' : domain;
    if (!this.#serves(AuthService.credentials.path)) return undefined;
    const { username, secret } = await this.#calls.unary(AuthService.credentials, { host });
    if (secret === '') return undefined;
    return username === '' ? { identitytoken: secret } : { username, password: secret };
  }

  /** Returns a client directory that stores blobs by digest. */
  content(store: string, signal: AbortSignal): ClientContent {
    return new ClientContent(this.#calls, store, signal);
  }

  /** Undefined if the client has no secret with this ID. */
  async secret(id: string): Promise<Buffer | undefined> {
    const { getSecret } = buildkit.secrets.SecretsService;
    if (!this.#serves(getSecret.path)) return undefined;
    try {
      return (await this.#calls.unary(getSecret, { id })).data;
    } catch (error) {
      if (error instanceof EnxameError && error.code === 'not-found') return undefined;
      throw error;
    }
  }

  /**
   * Returns a function that connects to the client's SSH agent with this ID. Undefined if the client forwards no such
   * agent.
   */
  async sshAgent(id: string): Promise<(() => Duplex) | undefined> {
    const { checkAgent, forwardAgent } = buildkit.sshforward.SSHService;
    if (!this.#serves(forwardAgent.path)) return undefined;
    try {
      await this.#calls.unary(checkAgent, { id });
    } catch (error) {
      if (error instanceof EnxameError) return undefined;
      throw error;
    }
    return () => duplexOf(this.#calls.stream(forwardAgent, { 'buildkit.ssh.id': id }));
  }

  /** Sends an output that is a single file to the client. */
  async sendFile(bytes: AsyncIterable<Buffer>, { signal, output }: OutputPlace): Promise<void> {
    const call = this.#calls.stream(FileSendService.diffCopy, { [outputHeader]: String(output) }, signal);
    for await (const data of bytes) await call.send({ data });
    call.end();
    for await (const _answer of call) continue;
  }

  /** Opens the stream to the client's directory for an output. */
  outputFolder({ signal, output }: OutputPlace): MessageStream<Packet, Packet> {
    return this.#calls.stream(
      { ...FileSyncService.diffCopy, path: FileSendService.diffCopy.path },
      { [outputHeader]: String(output) },
      signal,
    );
  }

  close(): void {
    this.#connection?.close();
  }
}

/** Percent-encodes the values that are not valid in a header. */
function encoded(metadata: Readonly<Record<string, readonly string[]>>): CallMetadata {
  const headers: Record<string, string | string[]> = {};
  for (const [name, values] of Object.entries(metadata)) {
    const isPlain = values.every((value) => /^[\x20-\x7e]*$/.test(value));
    headers[name] = isPlain ? [...values] : values.map((value) => encodeURIComponent(value));
    if (!isPlain) headers[`${name}-encoded`] = '1';
  }
  return headers;
}
