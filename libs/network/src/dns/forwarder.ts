/** Forwards queries for external names to upstream name servers, unchanged. */
import { connect, isIP } from 'node:net';
import { headerBytes, isFailure, isTruncated, messageBytesMax, sameQuestion } from './message.js';
import { QuerySockets } from './query-sockets.js';
import type { Upstream } from './query-sockets.js';

const upstreamTimeoutMsDefault = 2000;
/** Beyond this limit queries fail immediately, instead of queueing until their clients have given up. */
const inFlightMax = 1024;
/** The limit per client, so that one container cannot crowd out the others. */
const inFlightOfOneMax = 256;
const dnsPort = 53;

/** Parses an address. An IPv4 address may be followed by `:port`. */
export function parseUpstream(text: string): Upstream {
  if (isIP(text.replace(/%.*/, '')) !== 0) return { host: text, port: dnsPort };
  const [host = '', port] = text.split(':');
  return { host, port: Number(port ?? dnsPort) };
}

/** Sends a query to a server and returns its response, or undefined on a timeout or an error. Never rejects. */
export type Ask = (upstream: Upstream, message: Buffer, timeoutMs: number) => Promise<Buffer | undefined>;

export interface ForwardOptions {
  upstreams: readonly string[];
  transport: 'udp' | 'tcp';
  /** Identifies the client, for the per-client limit. */
  asker: string;
  /** Sends UDP queries. By default they are sent from the node's network. */
  ask?: Ask | undefined;
  /** True if the client has no external access, so that nothing may be sent for it from the node's network. */
  isIsolated?: boolean;
}

export class Forwarder {
  readonly #timeoutMs: number;
  #inFlight = 0;
  readonly #inFlightOf = new Map<string, number>();
  readonly #sockets = new QuerySockets();

  constructor(timeoutMs = upstreamTimeoutMsDefault) {
    this.#timeoutMs = timeoutMs;
  }

  close(): void {
    this.#sockets.close();
  }

  /**
   * Returns the first upstream response that is not a failure. Undefined if none arrives in time, or if too many
   * queries are in flight.
   */
  async forward(message: Buffer, options: ForwardOptions): Promise<Buffer | undefined> {
    const { asker, upstreams } = options;
    const own = this.#inFlightOf.get(asker) ?? 0;
    if (this.#inFlight >= inFlightMax || own >= inFlightOfOneMax || message.length < headerBytes)
      return undefined;
    this.#inFlight++;
    this.#inFlightOf.set(asker, own + 1);
    try {
      for (const upstream of upstreams.map(parseUpstream)) {
        const answer = await this.#askOne(upstream, message, options);
        if (answer && !isFailure(answer)) return answer;
      }
      return undefined;
    } finally {
      this.#inFlight--;
      const left = (this.#inFlightOf.get(asker) ?? 1) - 1;
      if (left > 0) this.#inFlightOf.set(asker, left);
      else this.#inFlightOf.delete(asker);
    }
  }

  async #askOne(
    upstream: Upstream,
    message: Buffer,
    { transport, ask, isIsolated }: ForwardOptions,
  ): Promise<Buffer | undefined> {
    const answer = await ask?.(upstream, message, this.#timeoutMs);
    if (isIsolated) return answer;
    if (transport === 'udp') return ask ? answer : this.#sockets.ask(upstream, message, this.#timeoutMs);
    if (answer && !isTruncated(answer)) return answer;
    return (await askTcp(upstream, message, this.#timeoutMs)) ?? answer;
  }
}

function askTcp(upstream: Upstream, message: Buffer, timeoutMs: number): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    let received = 0;
    const socket = connect(upstream.port, upstream.host);
    const finish = (answer: Buffer | undefined): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(answer !== undefined && sameQuestion(message, answer) ? answer : undefined);
    };
    const timer = setTimeout(() => finish(undefined), timeoutMs);
    socket.on('error', () => finish(undefined));
    socket.on('close', () => finish(undefined));
    socket.on('data', (chunk) => {
      chunks.push(chunk);
      received += chunk.length;
      if (received > messageBytesMax + 2) return finish(undefined);
      if (received < 2) return;
      const all = Buffer.concat(chunks);
      const length = all.readUInt16BE(0);
      if (all.length >= length + 2) finish(all.subarray(2, length + 2));
    });
    const header = Buffer.alloc(2);
    header.writeUInt16BE(message.length);
    socket.write(Buffer.concat([header, message]));
  });
}
