/** The unix sockets on which HAProxy's workers reach the agent: for questions, for their log, and for ACME challenges. */
import { listenUnix } from '#libs/files';
import {
  encodeVerdict,
  gatewayFiles,
  parseLog,
  parseQuestion,
  type Question,
  type RequestRecord,
  type Verdict,
} from '#libs/gateway';
import type { Log } from '#libs/log';
import type { ChallengeItem, FaultDomains } from '#libs/model';
import { createServer, type Server, type Socket } from 'node:net';
import { ChallengeResponder } from './challenge-responder.js';
import { gatewayUserId, type GatewayFolder } from './gateway-folder.js';

export const challengeSockets = { http: 'http-challenge.sock', tls: 'tls-challenge.sock' } as const;
/** Twice HAProxy's limit for a request head. */
const questionBytesMax = 64 * 1024;
/** The pause between reads of HAProxy's log. Waking up for every line would cost more than the request itself. */
const logPauseMs = 50;
/** A read of this size means that more is waiting. */
const backlogBytesMin = 32 * 1024;
const failed: Verdict = { isAllowed: false, status: 500 };

export interface HaproxyCallbacksOptions {
  folder: GatewayFolder;
  /** `gone` aborts when HAProxy closes the connection. */
  answer(question: Question, gone: AbortSignal): Promise<Verdict>;
  finished(record: RequestRecord): void;
  challenges(): ReadonlyMap<string, ChallengeItem>;
  faults: FaultDomains;
  log: Log;
}

export class HaproxyCallbacks {
  readonly #options: HaproxyCallbacksOptions;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();

  constructor(options: HaproxyCallbacksOptions) {
    this.#options = options;
  }

  /** Does nothing if already started. */
  async start(): Promise<void> {
    if (this.#servers.length > 0) return;
    const { folder, challenges } = this.#options;
    const { http, tls } = new ChallengeResponder(challenges);
    const servers = {
      [gatewayFiles.askSocket]: this.#server((socket) => this.#answer(socket)),
      [gatewayFiles.logSocket]: this.#server((socket) => this.#readLog(socket)),
      [challengeSockets.http]: http,
      [challengeSockets.tls]: tls,
    };
    this.#servers.push(...Object.values(servers));
    try {
      for (const [file, server] of Object.entries(servers))
        await listenUnix(server, folder.pathOf(file), { mode: 0o660, group: String(gatewayUserId) });
    } catch (error) {
      this.stop();
      throw error;
    }
  }

  stop(): void {
    for (const server of this.#servers.splice(0)) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #server(serve: (socket: Socket) => void): Server {
    const { faults } = this.#options;
    // With a minimal buffer, a paused socket really stops reading.
    return createServer({ highWaterMark: 1 }, (socket) => {
      this.#sockets.add(socket);
      socket.on('error', () => socket.destroy()).on('close', () => this.#sockets.delete(socket));
      const domain = {
        kind: 'gateway',
        name: 'HAProxy',
        isOpen: () => true,
        faulted: () => socket.destroy(),
      };
      faults.within(domain, () => {
        faults.adopt(socket);
        serve(socket);
      });
    });
  }

  #answer(socket: Socket): void {
    const { answer, log } = this.#options;
    let received = Buffer.alloc(0);
    const read = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk]);
      if (received.length > questionBytesMax) return void socket.destroy();
      const question = parseQuestion(received);
      if (question === undefined) return;
      socket.off('data', read);
      const gone = new AbortController();
      socket.once('close', () => gone.abort());
      void answer(question, gone.signal)
        .catch((error: unknown) => {
          log('warn', 'the gateway cannot authenticate a request', { error });
          return failed;
        })
        .then((verdict) => socket.end(encodeVerdict(verdict)));
    };
    socket.on('data', read);
  }

  #readLog(socket: Socket): void {
    let rest = '';
    socket.setEncoding('latin1').on('data', (chunk: string) => {
      const text = rest + chunk;
      const end = text.lastIndexOf('\n') + 1;
      rest = text.slice(end);
      for (const record of parseLog(text.slice(0, end))) this.#options.finished(record);
      if (chunk.length >= backlogBytesMin) return;
      socket.pause();
      setTimeout(() => socket.resume(), logPauseMs).unref();
    });
  }
}
