/**
 * The Raft transport over gRPC with mutual TLS. It has no server of its own: its `service` is added to the manager's
 * server. Libraries normally avoid importing each other, but this one needs `#libs/rpc` for protobuf and credentials.
 */
import type { ClientDuplexStream, ServerDuplexStream } from '@grpc/grpc-js';
import { EnxameError } from '#libs/model';
import {
  type CallerSubject,
  callerOf,
  type ClientTls,
  createRpcClient,
  hostOf,
  raft,
  type RpcService,
  toServiceError,
} from '#libs/rpc';
import type { MemberId } from '../core/types.js';
import type { AddressedTransport, OutgoingSnapshot, PeerMessage, TransportReceiver } from '../contract.js';
import { checkCertificate, checkHello, checkHolder, type PeerIdentity, protocolVersion } from './hello.js';
import {
  type PeerConnectionDependencies,
  type PeerConnectionLimits,
  PeerConnection,
} from './peer-connection.js';
import { PeerStream, type StreamLimits } from './peer-stream.js';
import { readSnapshotStream, type SnapshotLimits, writeSnapshotStream } from './snapshot-stream.js';

export interface TransportLimits extends PeerConnectionLimits, StreamLimits, SnapshotLimits {
  /** The most peers that may be connected without having been listed in `setPeers`. */
  unknownPeersMax: number;
}

export const defaultTransportLimits: TransportLimits = {
  redialMsMin: 50,
  redialMsMax: 2_000,
  politeMs: 300,
  outboxBytesMax: 64 * 1024 * 1024,
  envelopeBytesMax: 1024 * 1024,
  messageBytesMax: 80 * 1024 * 1024,
  helloTimeoutMs: 5_000,
  retireMs: 5_000,
  newsDelayMs: 50,
  askedLatelyMs: 1_000,
  snapshotPieceBytesMax: 512 * 1024,
  chunkBytesMax: 64 * 1024 * 1024,
  snapshotStallMs: 30_000,
  unknownPeersMax: 16,
};

/** TLS material of this member, and the cluster that peers must belong to. */
export interface PeerCredentials {
  clusterId: string;
  tls: Extract<ClientTls, { kind: 'mutual' }>;
}

export interface GrpcTransportOptions {
  id: MemberId;
  /** Host and port where others reach this member. */
  address: () => string;
  /** Reads a certificate's subject; undefined when it is not a node's. */
  identify: (subject: CallerSubject) => PeerIdentity | undefined;
  /**
   * Returns the id of the node that runs a member, or undefined if it is not known yet. Members never move between
   * nodes.
   */
  holderOf: (member: MemberId) => string | undefined;
  /**
   * Returns whether the node that presents a manager certificate is still accepted as a manager. Called for peers that
   * are not known members, at their hello and for each message. `validFrom` is the start of the certificate's validity.
   * Without this function, all such peers are accepted.
   */
  admits?: (peer: { member: MemberId; nodeId: string; validFrom: string }) => boolean;
  /** A sole member needs no credentials. Without them, the transport dials no peer and refuses all connections. */
  credentials?: PeerCredentials;
  /** In [0, 1). */
  random: () => number;
  /**
   * Called on every attempt in which a peer is refused or unreachable. The same reason always gives the same message.
   */
  log?: (message: string) => void;
  limits?: Partial<TransportLimits>;
}

export interface GrpcTransport extends AddressedTransport {
  /** Must be served at `address`, by a server that requests client certificates. */
  readonly service: RpcService;
  /** Sets or renews the credentials. The streams that this member opened are reopened with them. */
  setCredentials(credentials: PeerCredentials): void;
  close(): void;
}

/** A peer that dialed this member: the member id that it claims, and the facts from its certificate. */
interface Caller {
  member: MemberId;
  nodeId: string;
  validFrom: string;
}

export function createGrpcTransport(options: GrpcTransportOptions): GrpcTransport {
  return new Transport(options, { ...defaultTransportLimits, ...options.limits });
}

class Transport implements GrpcTransport {
  readonly service: RpcService;
  readonly #connections = new Map<MemberId, PeerConnection>();
  readonly #dependencies: PeerConnectionDependencies;
  readonly #incarnation: string;
  #credentials: PeerCredentials | undefined;
  #receiver: TransportReceiver | undefined;
  #told: ReadonlySet<MemberId> = new Set();
  #isClosed = false;
  readonly #options: GrpcTransportOptions;
  readonly #limits: TransportLimits;

  constructor(options: GrpcTransportOptions, limits: TransportLimits) {
    this.#options = options;
    this.#limits = limits;

    this.#credentials = options.credentials;
    this.#incarnation = Math.floor(options.random() * 2 ** 48).toString(16);
    this.#dependencies = {
      self: options.id,
      limits,
      random: options.random,
      nowMs: () => performance.now(),
      dial: (connection, address) => this.#dial(connection, address),
      unreachable: (peer) => this.#receiver?.unreachable(peer),
      log: (message) => options.log?.(message),
    };
    this.service = {
      definition: raft.RaftPeerService,
      implementation: {
        connect: (call: ServerDuplexStream<raft.Envelope, raft.Envelope>) => this.#accept(call),
        sendSnapshot: (call: ServerDuplexStream<raft.SnapshotPart, raft.SnapshotProgress>) =>
          void this.#takeSnapshot(call),
      },
    };
  }

  send(to: MemberId, message: PeerMessage): void {
    this.#connections.get(to)?.send(message);
  }

  isReachable(peer: MemberId): boolean {
    return this.#connections.get(peer)?.isConnected ?? false;
  }

  listen(receiver: TransportReceiver): () => void {
    this.#receiver = receiver;
    return () => {
      this.#receiver = undefined;
    };
  }

  setPeers(addresses: ReadonlyMap<MemberId, string>): void {
    for (const id of this.#told) {
      if (addresses.has(id)) continue;
      this.#connections.get(id)?.close();
      this.#connections.delete(id);
    }
    this.#told = new Set(addresses.keys());
    for (const [id, address] of addresses) {
      if (id !== this.#options.id) this.#connectionTo(id).told(address);
    }
  }

  setCredentials(credentials: PeerCredentials): void {
    this.#credentials = credentials;
    for (const connection of this.#connections.values()) connection.renew();
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections.values()) connection.close();
    this.#connections.clear();
  }

  #connectionTo(id: MemberId): PeerConnection {
    let connection = this.#connections.get(id);
    if (connection === undefined) {
      connection = new PeerConnection(id, this.#dependencies);
      this.#connections.set(id, connection);
    }
    return connection;
  }

  #hello(to: MemberId): raft.Hello {
    return {
      protocolVersion,
      clusterId: this.#credentials?.clusterId ?? '',
      from: this.#options.id,
      to,
      address: this.#options.address(),
      incarnation: this.#incarnation,
    };
  }

  #dial(connection: PeerConnection, address: string): PeerStream | undefined {
    const credentials = this.#credentials;
    if (credentials === undefined || this.#isClosed) return undefined;
    const client = createRpcClient(raft.RaftPeerClient, address, credentials.tls);
    const call = client.connect();
    const stream: PeerStream = new PeerStream({ opener: 'self', stream: call }, this.#limits, {
      hello: (hello) => {
        const { clusterId } = credentials;
        const { identify, holderOf } = this.#options;
        const shown = call.getAuthContext()?.sslPeerCertificate?.subject as CallerSubject | undefined;
        checkHolder(connection.peer, checkCertificate(shown, clusterId, identify), holderOf(connection.peer));
        connection.established(
          stream,
          checkHello(hello, { clusterId, self: this.#options.id, from: connection.peer }),
        );
      },
      message: (message) => this.#receiver?.message(connection.peer, message),
      overflowed: () => this.#receiver?.unreachable(connection.peer),
      ended: (error) => {
        client.close();
        connection.ended(stream, error);
      },
    });
    stream.sendHello(this.#hello(connection.peer));
    return stream;
  }

  #accept(call: ServerDuplexStream<raft.Envelope, raft.Envelope>): void {
    let connection: PeerConnection | undefined;
    let caller: Caller | undefined;
    const stream: PeerStream = new PeerStream({ opener: 'peer', stream: call }, this.#limits, {
      hello: (hello) => {
        caller = this.#authorize(call, hello);
        this.#checkStream(caller);
        connection = this.#connectionTo(caller.member);
        stream.sendHello(this.#hello(''));
        connection.established(stream, hello);
      },
      message: (message) => {
        if (caller === undefined) return;
        this.#checkStream(caller);
        this.#receiver?.message(caller.member, message);
      },
      overflowed: () => connection && this.#receiver?.unreachable(connection.peer),
      ended: (error) => {
        if (connection === undefined)
          this.#options.log?.(`raft stream from ${hostOf(call)}: ${error.message}`);
        connection?.ended(stream, error);
        if (connection !== undefined && !connection.isKnown && !connection.isConnected)
          this.#forget(connection);
      },
    });
    try {
      // Checked before the hello: callers without a manager's certificate learn nothing.
      this.#checkCaller(call);
    } catch (error) {
      stream.end(error as EnxameError);
    }
  }

  #forget(connection: PeerConnection): void {
    connection.close();
    if (this.#connections.get(connection.peer) === connection) this.#connections.delete(connection.peer);
  }

  #checkCaller(call: Pick<ServerDuplexStream<unknown, unknown>, 'getAuthContext'>): PeerIdentity {
    const credentials = this.#credentials;
    const options = this.#options;
    if (credentials === undefined || this.#receiver === undefined || this.#isClosed) {
      throw new EnxameError('unavailable', 'raft: this member is not in a cluster yet');
    }
    return checkCertificate(callerOf(call), credentials.clusterId, options.identify);
  }

  #authorize(
    call: Pick<ServerDuplexStream<unknown, unknown>, 'getAuthContext'>,
    hello: raft.Hello | undefined,
  ): Caller {
    const caller = this.#checkCaller(call);
    const { id, holderOf } = this.#options;
    const { from } = checkHello(hello, { clusterId: caller.clusterId, self: id, to: id });
    checkHolder(from, caller, holderOf(from));
    if (!this.#connections.has(from)) {
      const unknown = [...this.#connections.values()].filter((connection) => !connection.isKnown).length;
      if (unknown >= this.#limits.unknownPeersMax) {
        throw new EnxameError(
          'resource-exhausted',
          `raft: connection refused: too many connections (${unknown}) from managers that are not yet in this manager's member list`,
        );
      }
    }
    const validFrom = call.getAuthContext().sslPeerCertificate?.valid_from ?? '';
    return { member: from, nodeId: caller.nodeId, validFrom };
  }

  /**
   * Throws if the caller is no longer accepted. A removed member keeps its stream, so that it can be told of its
   * removal.
   */
  #checkStream(caller: Caller): void {
    if (this.#receiver?.isRemoved?.(caller.member) !== true) this.#checkInForce(caller);
  }

  #checkInForce(caller: Caller): void {
    const { holderOf, admits } = this.#options;
    if (holderOf(caller.member) === caller.nodeId || admits?.(caller) !== false) return;
    throw new EnxameError('forbidden', `raft: node ${caller.nodeId} is not a manager of this cluster`);
  }

  async sendSnapshot(to: MemberId, snapshot: OutgoingSnapshot): Promise<void> {
    const credentials = this.#credentials;
    const limits = this.#limits;
    const address = this.#connections.get(to)?.address;
    if (credentials === undefined || address === undefined) {
      throw new EnxameError('unavailable', `raft: the address of member ${to} is not known`);
    }
    const client = createRpcClient(raft.RaftPeerClient, address, credentials.tls);
    try {
      const stream: ClientDuplexStream<raft.SnapshotPart, raft.SnapshotProgress> = client.sendSnapshot();
      await writeSnapshotStream(stream, { hello: this.#hello(to), snapshot, limits });
    } finally {
      client.close();
    }
  }

  async #takeSnapshot(call: ServerDuplexStream<raft.SnapshotPart, raft.SnapshotProgress>): Promise<void> {
    // `readSnapshotStream` detects a broken stream. This listener only keeps an `error` event from ending the process.
    call.on('error', () => undefined);
    try {
      this.#checkCaller(call);
      const intake = this.#receiver?.snapshots;
      if (intake === undefined) throw new EnxameError('unavailable', 'raft: this member is not running');
      await readSnapshotStream(call, {
        authorize: (hello) => {
          const caller = this.#authorize(call, hello);
          this.#checkInForce(caller);
          return caller.member;
        },
        intake,
        limits: this.#limits,
      });
      call.end();
    } catch (error) {
      call.emit('error', toServiceError(error));
    }
  }
}
