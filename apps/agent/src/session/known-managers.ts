/**
 * The managers that this node can contact, and whose certificates it accepts. It tries a redirect target first, then
 * all managers in turn.
 */
import { judgeManager, type ManagerRoster } from '#libs/pki';
import type { PeerCertificate } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import type { ManagerPeer } from '../node/cluster-access.js';

export class KnownManagers {
  #peers: readonly ManagerPeer[];
  #sentTo: string | undefined;
  #next: number;
  #roster: ManagerRoster;

  /**
   * `fraction`, in [0, 1), makes nodes start with different managers. `roster` is absent until a leader has sent one.
   */
  constructor(peers: readonly ManagerPeer[], fraction: number, roster?: ManagerRoster) {
    this.#roster = roster ?? { managerIds: idsOf(peers), demotedAtMs: {} };
    this.#peers = peers;
    this.#next = Math.floor(fraction * peers.length);
  }

  get peers(): readonly ManagerPeer[] {
    return this.#peers;
  }

  get roster(): ManagerRoster {
    return this.#roster;
  }

  /** Stores the leader's roster. Returns false if nothing changed. */
  replaceRoster({ managerIds, demotedAtMs }: ManagerRoster): boolean {
    if (isDeepStrictEqual({ managerIds, demotedAtMs }, this.#roster)) return false;
    this.#roster = { managerIds, demotedAtMs };
    return true;
  }

  /** For TLS connections to managers: a former manager must not pose as the leader or the CA. */
  readonly refuseServer = ({ subject, valid_from: validFrom }: PeerCertificate): Error | undefined => {
    const nodeId = String(subject.CN);
    if (judgeManager(this.#roster, { nodeId, validFrom }) !== 'revoked') return undefined;
    return new Error(`node ${nodeId} is no longer a manager of this cluster`);
  };

  addresses(): string[] {
    return this.#peers.map(({ address }) => address);
  }

  /** Stores the cluster's list of managers. An empty list is ignored. Returns false if nothing changed. */
  replace(peers: readonly ManagerPeer[]): boolean {
    const sorted = [...peers].sort((a, b) => (a.address < b.address ? -1 : 1));
    if (sorted.length === 0 || JSON.stringify(sorted) === JSON.stringify(this.#peers)) return false;
    this.#peers = sorted;
    return true;
  }

  /** Makes this the next address to try. */
  sendTo(address: string): void {
    this.#sentTo = address;
  }

  /** Undefined when no manager is known. */
  next(): string | undefined {
    const sentTo = this.#sentTo;
    this.#sentTo = undefined;
    if (sentTo !== undefined) return sentTo;
    if (this.#peers.length === 0) return undefined;
    return this.#peers[this.#next++ % this.#peers.length]?.address;
  }
}

function idsOf(peers: readonly ManagerPeer[]): string[] {
  return peers.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== '');
}
