/**
 * The connection to another member: its address, and at most one established stream. Both ends may dial, because only
 * one of them may know the other's address. If there are two streams, `#replaces` makes both ends keep the same one.
 */
import { backoffMs, EnxameError, withJitter } from '#libs/model';
import type { raft } from '#libs/rpc';
import type { MemberId } from '../core/types.js';
import type { PeerMessage } from '../contract.js';
import type { PeerStream } from './peer-stream.js';

export interface PeerConnectionLimits {
  /**
   * The delay after a stream ends. Each failed dial doubles it, up to the maximum, and each delay is randomly cut by up
   * to half.
   */
  redialMsMin: number;
  redialMsMax: number;
  /** The member with the higher id waits this long, to let the other one dial first. */
  politeMs: number;
}

/** Streams that were opened within this time of each other may have been opened at once from both ends. */
const simultaneousMs = 2_000;

export interface PeerConnectionDependencies {
  self: MemberId;
  limits: PeerConnectionLimits;
  random(): number;
  nowMs(): number;
  /**
   * Opens a stream, which later calls `established` or `ended` on `link`. Returns undefined if there are no
   * credentials.
   */
  dial(link: PeerConnection, address: string): PeerStream | undefined;
  unreachable(peer: MemberId): void;
  log(message: string): void;
}

interface Established {
  stream: PeerStream;
  incarnation: string;
  sinceMs: number;
}

export class PeerConnection {
  #current: Established | undefined;
  #dialing: PeerStream | undefined;
  #retryTimer: NodeJS.Timeout | undefined;
  #failures = 0;
  #isClosed = false;
  /**
   * The last address from the manager's store. It overwrites `address` only when it changes, because the peer's hello
   * may have given a more recent one.
   */
  #toldAddress: string | undefined;
  address: string | undefined;
  readonly #dependencies: PeerConnectionDependencies;

  constructor(
    readonly peer: MemberId,
    dependencies: PeerConnectionDependencies,
  ) {
    this.#dependencies = dependencies;
  }

  get isConnected(): boolean {
    return this.#current !== undefined;
  }

  /** False for a peer that dialed this member but is not in the manager's store. */
  get isKnown(): boolean {
    return this.#toldAddress !== undefined;
  }

  told(address: string): void {
    if (address === this.#toldAddress) return;
    const isFirst = this.#toldAddress === undefined;
    this.#toldAddress = address;
    this.address = address;
    if (isFirst && this.isConnected) return;
    const { self, limits } = this.#dependencies;
    this.#dialAfter(isFirst && self > this.peer ? limits.politeMs : 0);
  }

  send(message: PeerMessage): boolean {
    this.#current?.stream.send(message);
    return this.isConnected;
  }

  /** Called once both hellos have been exchanged on a stream. */
  established(stream: PeerStream, hello: raft.Hello): void {
    if (stream === this.#dialing) this.#dialing = undefined;
    if (this.#isClosed) return stream.end();
    this.#failures = 0;
    if (hello.address !== '') this.address = hello.address;
    const fresh: Established = {
      stream,
      incarnation: hello.incarnation,
      sinceMs: this.#dependencies.nowMs(),
    };
    const current = this.#current;
    if (current !== undefined && !this.#replaces(fresh, current)) return stream.retire();
    this.#current = fresh;
    current?.stream.retire();
    // Do not cancel a dial in progress: `#replaces` will decide. The peer may already have accepted it, and if both
    // ends cancelled their dials, no stream would be left.
    clearTimeout(this.#retryTimer);
    this.#retryTimer = undefined;
  }

  #replaces(fresh: Established, standing: Established): boolean {
    if (fresh.stream.opener === standing.stream.opener) return true;
    // The peer has restarted, so the old stream is dead, even if this end has not noticed.
    if (fresh.incarnation !== standing.incarnation) return true;
    // If the streams were opened far apart, the newer one wins: this end missed the end of the old one, or the dialer
    // has renewed its credentials. Otherwise both ends dialed at once, and the stream opened by the lower id wins.
    if (fresh.sinceMs - standing.sinceMs > simultaneousMs) return true;
    const preferred = this.#dependencies.self < this.peer ? 'self' : 'peer';
    return fresh.stream.opener === preferred;
  }

  ended(stream: PeerStream, error: EnxameError): void {
    if (stream === this.#current?.stream) {
      this.#current = undefined;
      this.#dependencies.unreachable(this.peer);
    } else if (stream === this.#dialing) {
      this.#dialing = undefined;
      // The dial is no longer needed, because the peer has connected to this member.
      if (this.isConnected) return;
      this.#failures++;
    } else return;
    this.#dependencies.log(`raft member ${this.peer} at ${this.address ?? 'unknown'}: ${error.message}`);
    if (!this.#isClosed && this.#dialing === undefined) this.#dialAfter(this.#backoffMs());
  }

  /**
   * Dials again with the current credentials, unless the peer opened the stream. The new stream replaces the old one.
   */
  renew(): void {
    if (this.#current === undefined || this.#current.stream.opener === 'self') this.#dialAfter(0);
  }

  close(): void {
    this.#isClosed = true;
    this.#stopDialing();
    this.#current?.stream.end();
  }

  #stopDialing(): void {
    clearTimeout(this.#retryTimer);
    this.#retryTimer = undefined;
    const dialing = this.#dialing;
    this.#dialing = undefined;
    dialing?.end();
  }

  #dialAfter(delayMs: number): void {
    this.#stopDialing();
    this.#retryTimer = setTimeout(() => {
      this.#retryTimer = undefined;
      if (this.address !== undefined) this.#dialing = this.#dependencies.dial(this, this.address);
    }, delayMs);
  }

  #backoffMs(): number {
    const { redialMsMin: first, redialMsMax: max } = this.#dependencies.limits;
    return withJitter(backoffMs({ first, max }, this.#failures + 1), this.#dependencies.random());
  }
}
