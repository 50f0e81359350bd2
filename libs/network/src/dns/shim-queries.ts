/**
 * Serves the queries that containers send to 127.0.0.11 in their own network. Their shims forward them over a Unix
 * socket, which bypasses the node's firewall. libs/runtime/native/src/resolver.h defines the other end and the frames.
 */
import { EnxameError, undivided, type FaultDomains, type ResolverAsker } from '#libs/model';
import { randomInt } from 'node:crypto';
import { chmodSync, rmSync } from 'node:fs';
import { createServer, isIPv4, type Server, type Socket } from 'node:net';
import { parseIpv4 } from '../ipv4.js';
import type { Upstream } from './query-sockets.js';
import { headerBytes, sameQuestion, withId } from './message.js';
import type { Asker, Responder } from './responder.js';
import { containStream, serveQueries } from './stream-queries.js';
import { once } from 'node:events';

const frameTypes = { asker: 64, question: 65, answer: 66, ask: 67, heard: 68, rest: 69, streamAsker: 70 };
const frameHeaderBytes = 8;
const frameBytesMax = 1 << 20;
const placeBytes = 8;
/** How long a shim's connection may stay idle. Keeping it longer costs more than reconnecting for the next query. */
const idleMs = 30_000;
/** If a shim stops reading, responses beyond this limit are dropped like datagrams. */
const unsentBytesMax = 1 << 20;

interface Frame {
  type: number;
  payload: Buffer;
}

export class ShimQueries {
  readonly #socketPath: string;
  readonly #responder: Responder;
  readonly #faults: FaultDomains;
  #server: Server | undefined;
  readonly #connections = new Set<Socket>();
  /** The channels by container, for querying servers from that container's network. */
  readonly #channels = new Map<string, DatagramChannel>();

  constructor(socketPath: string, responder: Responder, faults: FaultDomains = undivided) {
    this.#socketPath = socketPath;
    this.#responder = responder;
    this.#faults = faults;
  }

  async start(): Promise<void> {
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      containStream(this.#faults, socket, () => this.#serve(socket));
    });
    // Remove a socket left by a killed agent. This agent has already ensured that it is the only one on the node.
    rmSync(this.#socketPath, { force: true });
    await once(server.listen(this.#socketPath), 'listening').catch((cause: unknown) => {
      throw new EnxameError('failed-precondition', `the DNS server cannot listen on ${this.#socketPath}`, {
        cause,
      });
    });
    server.on('error', () => undefined);
    chmodSync(this.#socketPath, 0o600);
    this.#server = server;
  }

  async close(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    for (const socket of this.#connections) socket.destroy();
    if (server) await new Promise<void>((resolve) => server.close(() => resolve()));
  }

  #serve(socket: Socket): void {
    this.#connections.add(socket);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#connections.delete(socket));
    let pending = Buffer.alloc(0);
    const hear = (chunk: Buffer): void => {
      pending = Buffer.concat([pending, chunk]);
      const first = takeFrame(pending);
      if (first === undefined) return;
      socket.off('data', hear);
      const asker = first === 'damaged' ? undefined : askerOf(first.frame);
      if (asker === undefined || first === 'damaged') return void socket.destroy();
      if (first.frame.type === frameTypes.streamAsker) this.#serveStream(socket, asker, first.rest);
      else this.#serveDatagrams(socket, asker, first.rest);
    };
    socket.on('data', hear);
  }

  #serveStream(socket: Socket, asker: ResolverAsker, first: Buffer): void {
    const reply = (message: Buffer): Promise<Buffer | undefined> => {
      const channel = this.#channels.get(asker.container);
      return this.#responder.reply(message, whoIs(asker, channel), 'tcp');
    };
    serveQueries(socket, reply, first);
  }

  #serveDatagrams(socket: Socket, asker: ResolverAsker, first: Buffer): void {
    const channel: DatagramChannel = new DatagramChannel(socket, (message) =>
      this.#responder.reply(message, whoIs(asker, channel), 'udp'),
    );
    this.#channels.set(asker.container, channel);
    socket.on('close', () => {
      if (this.#channels.get(asker.container) === channel) this.#channels.delete(asker.container);
    });
    channel.hear(first);
  }
}

function whoIs(
  { container, address = '', servers }: ResolverAsker,
  channel: DatagramChannel | undefined,
): Asker {
  return {
    container,
    address,
    servers,
    ...(channel === undefined ? {} : { ask: (...question) => channel.ask(...question) }),
  };
}

/** Carries one container's datagrams: its clients' queries, and responses from name servers in its network. */
class DatagramChannel {
  readonly #socket: Socket;
  readonly #reply: (message: Buffer) => Promise<Buffer | undefined>;
  #pending: Buffer = Buffer.alloc(0);
  /** The number of frames received on this connection. */
  #heard = 0;
  readonly #asked = new Map<number, (from: string, answer: Buffer) => void>();

  constructor(socket: Socket, reply: (message: Buffer) => Promise<Buffer | undefined>) {
    this.#socket = socket;
    this.#reply = reply;
    socket.on('data', (chunk: Buffer) => this.hear(chunk));
    socket.on('end', () => socket.destroy());
    // Ask the shim to close the connection, which it does only if no query is in flight.
    socket.setTimeout(idleMs, () => this.#send(frameTypes.rest, u32(this.#heard)));
  }

  hear(chunk: Buffer): void {
    this.#pending = this.#pending.length === 0 ? chunk : Buffer.concat([this.#pending, chunk]);
    for (let next = takeFrame(this.#pending); next !== undefined; next = takeFrame(this.#pending)) {
      if (next === 'damaged') return void this.#socket.destroy();
      this.#pending = next.rest;
      this.#handle(next.frame);
    }
  }

  #handle({ type, payload }: Frame): void {
    this.#heard = (this.#heard + 1) >>> 0;
    if (payload.length < placeBytes + headerBytes) return;
    const place = Buffer.from(payload.subarray(0, placeBytes));
    const message = Buffer.from(payload.subarray(placeBytes));
    if (type === frameTypes.heard)
      this.#asked.get(message.readUInt16BE(0))?.(place.toString('latin1'), message);
    if (type !== frameTypes.question) return;
    void this.#reply(message).then((answer) => {
      if (answer !== undefined) this.#send(frameTypes.answer, place, answer);
    });
  }

  /** Asks from the container's own network, where `--dns` names servers that the node may not reach. */
  async ask({ host, port }: Upstream, message: Buffer, timeoutMs: number): Promise<Buffer | undefined> {
    if (!isIPv4(host) || this.#socket.destroyed) return undefined;
    const place = placeOf(host, port);
    let id = randomInt(65_536);
    while (this.#asked.has(id)) id = randomInt(65_536);
    let timer: NodeJS.Timeout | undefined;
    const answer = await new Promise<Buffer | undefined>((resolve) => {
      timer = setTimeout(() => resolve(undefined), timeoutMs);
      this.#asked.set(id, (from, heard) => {
        if (from === place.toString('latin1') && sameQuestion(message, heard)) resolve(heard);
      });
      this.#send(frameTypes.ask, place, withId(message, id));
    });
    clearTimeout(timer);
    this.#asked.delete(id);
    return answer && withId(answer, message.readUInt16BE(0));
  }

  #send(type: number, ...payload: Buffer[]): void {
    if (this.#socket.destroyed || this.#socket.writableLength > unsentBytesMax) return;
    const header = Buffer.alloc(frameHeaderBytes);
    header.writeUInt32LE(payload.reduce((sum, part) => sum + part.length, 0));
    header.writeUInt16LE(type, 4);
    this.#socket.write(Buffer.concat([header, ...payload]));
  }
}

/** The IPv4 address and the port in network order, followed by two bytes of padding. */
function placeOf(host: string, port: number): Buffer {
  const place = Buffer.alloc(placeBytes);
  place.writeUInt32BE(parseIpv4(host) ?? 0);
  place.writeUInt16BE(port, 4);
  return place;
}

function u32(value: number): Buffer {
  const buffer = Buffer.alloc(4);
  buffer.writeUInt32LE(value);
  return buffer;
}

function takeFrame(bytes: Buffer): { frame: Frame; rest: Buffer } | 'damaged' | undefined {
  if (bytes.length < frameHeaderBytes) return undefined;
  const end = frameHeaderBytes + bytes.readUInt32LE(0);
  if (end > frameBytesMax) return 'damaged';
  if (bytes.length < end) return undefined;
  return {
    frame: { type: bytes.readUInt16LE(4), payload: bytes.subarray(frameHeaderBytes, end) },
    rest: bytes.subarray(end),
  };
}

/** Returns undefined if the frame is not a valid greeting from a shim. */
function askerOf({ type, payload }: Frame): ResolverAsker | undefined {
  if (type !== frameTypes.asker && type !== frameTypes.streamAsker) return undefined;
  try {
    const { container, address, servers } = JSON.parse(payload.toString('utf8')) as Partial<ResolverAsker>;
    if (typeof container !== 'string') return undefined;
    return { container, address, servers: Array.isArray(servers) ? servers.map(String) : [] };
  } catch {
    return undefined;
  }
}
