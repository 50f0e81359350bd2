/**
 * Sessions of building clients: `POST /session` turns a connection around, and the node calls the client on it. Headers and
 * metadata are those of moby/buildkit session.
 */
import type { ApiRequest } from '#libs/docker-api';
import type { RegistryAuth } from '#libs/images';
import { EnxameError } from '#libs/model';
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
/** A client opens its session while it asks for the build. */
const arrivalWaitMs = 15_000;

export class ClientSessions {
  readonly #sessions = new Map<string, ClientSession>();
  readonly #arrivals = new EventEmitter().setMaxListeners(0);

  /** `connection`: after the head of the answer was sent on it. */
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

  /** Throws `invalid-argument` before the connection is taken. */
  check(request: Pick<ApiRequest, 'headers'>): void {
    if (this.#sessions.has(idOf(request.headers))) {
      throw new EnxameError('invalid-argument', `session ${idOf(request.headers)} already exists`);
    }
  }

  /** Without an id a session that has nothing to give. */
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
  if (id === '')
    throw new EnxameError('invalid-argument', `the ${header.id} header must contain the session ID`);
  return id;
}

function methodsOf(headers: IncomingHttpHeaders): Set<string> {
  const text = [headers[header.methods] ?? []].flat().join(',');
  return new Set(text.split(',').map((method) => method.trim().toLowerCase()));
}

/** Which files of a client's folder are wanted. */
export interface FolderRequest {
  /** Name of the client's folder: `context`, `dockerfile`. */
  name: string;
  /** Only these paths and the targets of their links; all files when it is empty. */
  followPaths?: readonly string[];
  /** Rules of an ignore file. */
  excludes?: readonly string[];
}

export interface OutputPlace {
  signal: AbortSignal;
  /** Number of the output among those that the client asked for. */
  output: number;
}

export class ClientSession {
  readonly #connection: ConnectionCalls | undefined;
  readonly #methods: ReadonlySet<string>;

  constructor(
    connection: ConnectionCalls | undefined,
    methods: ReadonlySet<string>,
    /** The same for all builds of one folder of one client's; empty: it does not say. */
    readonly sharedKey: string,
  ) {
    this.#connection = connection;
    this.#methods = methods;
  }

  get #calls(): ConnectionCalls {
    if (this.#connection === undefined)
      throw new EnxameError(
        'invalid-argument',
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

  /** The stream that the client was given in place of a folder: `http://buildkit-session/ID`. */
  async *upload(url: URL, signal: AbortSignal): AsyncGenerator<Buffer> {
    const { pull } = buildkit.upload.UploadService;
    const call = this.#calls.stream(pull, { urlpath: url.pathname, urlhost: url.host }, signal);
    // A client that has sent all resets a call that is still open, and its last words are lost.
    call.end();
    for await (const { data } of call) yield data;
  }

  async credentials(host: string): Promise<RegistryAuth | undefined> {
    if (!this.#serves(AuthService.credentials.path)) return undefined;
    const { username, secret } = await this.#calls.unary(AuthService.credentials, { host });
    if (secret === '') return undefined;
    return username === '' ? { identitytoken: secret } : { username, password: secret };
  }

  /** As `credentials`, by the domain of an image's name: clients know Docker Hub by the host that serves it. */
  credentialsFor(domain: string): Promise<RegistryAuth | undefined> {
    return this.credentials(domain === 'docker.io' ? 'registry-1.docker.io' : domain);
  }

  /** A folder of the client's with blobs by their digest. */
  content(store: string, signal: AbortSignal): ClientContent {
    return new ClientContent(this.#calls, store, signal);
  }

  /** Undefined when the client has none of that id. */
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

  /** Opens connections to the SSH agent that the client lends under that id; undefined when it lends none. */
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

  /** Writes the one file that the client takes for the output of that number. */
  async sendFile(bytes: AsyncIterable<Buffer>, { signal, output }: OutputPlace): Promise<void> {
    const call = this.#calls.stream(FileSendService.diffCopy, { [outputHeader]: String(output) }, signal);
    for await (const data of bytes) await call.send({ data });
    call.end();
    for await (const _answer of call) continue;
  }

  /** The client's folder for the output of that number. */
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

/** Text that no header may hold is sent the way that a URL's query is. */
function encoded(metadata: Readonly<Record<string, readonly string[]>>): CallMetadata {
  const headers: Record<string, string | string[]> = {};
  for (const [name, values] of Object.entries(metadata)) {
    const isPlain = values.every((value) => /^[\x20-\x7e]*$/.test(value));
    headers[name] = isPlain ? [...values] : values.map((value) => encodeURIComponent(value));
    if (!isPlain) headers[`${name}-encoded`] = '1';
  }
  return headers;
}
