/**
 * Sends continuous TLS requests through gateways: HTTP/1.1 and HTTP/2, GET and POST, on kept-alive and new connections,
 * some of them slow. No request is retried, except HTTP/2 streams that the server refused without processing them.
 * Those are counted separately.
 */
import type { IncomingMessage } from 'node:http';
import { connect, constants, type ClientHttp2Session } from 'node:http2';
import { Agent, request } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';

export interface GatewayLoadResult {
  sent: number;
  failed: number;
  /** HTTP/2 streams that raced with a GOAWAY during a reload. Browsers retry these. */
  refusedStreams: number;
  /** Descriptions of the first few failures. */
  failures: string[];
  byKind: Record<Kind, number>;
}

export interface GatewayLoadOptions {
  /** The nodes' addresses. */
  addresses: readonly string[];
  /** A host name that is routed to the demo image, or to a site that has `paths`. */
  host: string;
  /** `page` must accept `?delay=MILLISECONDS`. New connections ask for `file`. */
  paths?: { page: string; file: string };
  /** Clients of each fast kind, per node. */
  clients: number;
  /** The pause between two requests of a fast client. */
  pauseMs: number;
  /** Called for each successful response, with the node's address. */
  answered?(address: string): void;
}

type Kind = 'http1' | 'http2' | 'new' | 'slow';
interface Call {
  method: 'GET' | 'POST';
  path: string;
  body?: string;
}

const answerMsMax = 30_000;
/** A handshake costs as much as thirty requests. */
const newConnectionPauseMs = 50;
const postBody = 'x'.repeat(500);

export class GatewayLoad {
  readonly #options: GatewayLoadOptions;
  readonly #tls;
  readonly #agent: Agent;
  readonly #sessions = new Map<string, ClientHttp2Session>();
  readonly #loops: Promise<void>[] = [];
  readonly #result: GatewayLoadResult = {
    sent: 0,
    failed: 0,
    refusedStreams: 0,
    failures: [],
    byKind: { http1: 0, http2: 0, new: 0, slow: 0 },
  };
  #isRunning = true;

  constructor(options: GatewayLoadOptions) {
    this.#options = options;
    this.#tls = { servername: options.host, rejectUnauthorized: false, secureContext: createSecureContext() };
    this.#agent = new Agent({ keepAlive: true });
    for (const address of options.addresses) {
      for (let client = 0; client < options.clients; client++)
        this.#loops.push(this.#loop(address, 'http1'), this.#loop(address, 'http2'));
      this.#loops.push(this.#loop(address, 'new'), this.#loop(address, 'slow'));
    }
  }

  get sent(): number {
    return this.#result.sent;
  }

  async stop(): Promise<GatewayLoadResult> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
    this.#agent.destroy();
    for (const session of this.#sessions.values()) session.destroy();
    return this.#result;
  }

  async #loop(address: string, kind: Kind): Promise<void> {
    const result = this.#result;
    const pauseMs = kind === 'new' ? newConnectionPauseMs : this.#options.pauseMs;
    const { page, file } = this.#options.paths ?? { page: '/json', file: '/json' };
    let turn = 0;
    while (this.#isRunning) {
      turn++;
      const path = kind === 'slow' ? `${page}?delay=${300 + (turn % 5) * 300}` : kind === 'new' ? file : page;
      const call: Call = turn % 2 === 0 ? { method: 'GET', path } : { method: 'POST', path, body: postBody };
      const isHttp2 = kind === 'http2' || (kind === 'slow' && turn % 4 < 2);
      result.sent++;
      result.byKind[kind]++;
      try {
        const status = await (isHttp2
          ? this.#http2(address, call)
          : this.#http1(address, call, kind === 'new'));
        if (status !== 200) throw new Error(`status ${status}`);
        this.#options.answered?.(address);
      } catch (error) {
        const what = `${new Date().toISOString()} ${kind} ${call.method} via ${address}`;
        if (++result.failed <= 10) result.failures.push(`${what}: ${(error as Error).message}`);
      }
      if (pauseMs > 0) await sleep(pauseMs);
    }
  }

  #http1(address: string, { method, path, body }: Call, isNew: boolean): Promise<number | undefined> {
    const headers = { host: this.#options.host };
    const options = { ...this.#tls, host: address, method, path, headers, agent: !isNew && this.#agent };
    return new Promise((resolve, reject) => {
      const read = (response: IncomingMessage): void =>
        void response
          .on('error', reject)
          .on('end', () => resolve(response.statusCode))
          .resume();
      const call = request({ ...options, timeout: answerMsMax }, read);
      call
        .on('timeout', () => call.destroy(new Error('no answer')))
        .on('error', reject)
        .end(body);
    });
  }

  #http2(address: string, call: Call): Promise<number | undefined> {
    const { method, path, body } = call;
    const length = body === undefined ? {} : { 'content-length': body.length };
    const headers = { ':authority': this.#options.host, ':method': method, ':path': path, ...length };
    const stream = this.#sessionTo(address).request(headers);
    return new Promise((resolve, reject) => {
      let status: number | undefined;
      let failure: Error | undefined;
      stream.setTimeout(answerMsMax, () => stream.destroy(new Error('no answer')));
      stream.on('response', (answer) => (status = answer[':status']));
      stream.on('error', (error: Error) => (failure = error));
      stream.on('close', () => {
        if (stream.rstCode === constants.NGHTTP2_REFUSED_STREAM) {
          this.#result.refusedStreams++;
          resolve(this.#http2(address, call));
        } else if (failure !== undefined || stream.rstCode !== 0)
          reject(failure ?? new Error(`reset ${stream.rstCode}`));
        else resolve(status);
      });
      stream.resume().end(body);
    });
  }

  #sessionTo(address: string): ClientHttp2Session {
    const known = this.#sessions.get(address);
    if (known !== undefined && !known.closed && !known.destroyed) return known;
    // Session errors can be ignored here, because the session's streams also receive them.
    const session = connect(`https://${address}`, this.#tls).on('error', () => undefined);
    this.#sessions.set(address, session);
    return session;
  }
}
