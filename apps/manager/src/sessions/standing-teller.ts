/** Tells nodes their standing, where it has changed since they were told last. */
import type { ClusterStore, NodeId } from '#libs/model';
import type { Clock } from '../clock.js';
import { roleOf } from '../membership/role.js';
import type { SessionStream } from './session-stream.js';
import { commonStanding, unlockKeyFor, type CommonStanding, type ToldSession } from './standing.js';

export interface StandingSession extends ToldSession {
  stream: Pick<SessionStream, 'send'>;
  /** The node's standing as last sent. */
  standing: string;
}

export interface StandingTellerOptions {
  store: Pick<ClusterStore, 'view'>;
  clock: Clock;
  sessions: ReadonlyMap<NodeId, StandingSession>;
}

export class StandingTeller {
  readonly #options: StandingTellerOptions;
  /** Holds until a manager comes or goes, the cluster's settings change, or the next look. */
  #common: CommonStanding | undefined;

  /** Nodes whose turn to renew their certificate has not come. */
  readonly #waiting = new Set<NodeId>();

  constructor(options: StandingTellerOptions) {
    this.#options = options;
  }

  /** Recomputes the directives of all nodes, after a change that concerns each of them. */
  tellAll(): void {
    this.#common = undefined;
    for (const nodeId of this.#options.sessions.keys()) this.tell(nodeId);
  }

  /** A node that does not renew its certificate in time loses its turn to the next one. */
  timePassed(): void {
    if (this.#waiting.size === 0) return;
    this.#common = undefined;
    const waiting = [...this.#waiting];
    for (const nodeId of waiting) this.tell(nodeId);
  }

  tell(nodeId: NodeId): void {
    const { store, clock, sessions } = this.#options;
    const session = sessions.get(nodeId);
    const node = store.view().nodes.get(nodeId);
    this.#waiting.delete(nodeId);
    if (!session || !node) return;
    const role = roleOf(node);
    this.#common ??= commonStanding(store.view(), sessions, clock.nowMs());
    const { managers, roster, managersText, wanted, wantedText, isToWait } = this.#common;
    const isToHold = wanted !== undefined && !isToWait(node);
    if (wanted !== undefined && !isToHold) this.#waiting.add(nodeId);
    if (isToHold && session.toldIssuer?.publicKey !== wanted.issuerPublicKey)
      session.toldIssuer = { publicKey: wanted.issuerPublicKey, atMs: clock.nowMs() };
    const unlockKey = unlockKeyFor(node, store.view());
    const text = `${role} ${isToHold ? wantedText : ''} ${String(unlockKey)} ${managersText}`;
    if (text === session.standing) return;
    session.standing = text;
    const standing = {
      role,
      managers,
      roster: { ...roster, managerIds: [...roster.managerIds] },
      ...(unlockKey === undefined ? {} : { unlockKey }),
      ...(isToHold ? { wantedTls: wanted } : {}),
    };
    session.stream.send({ $case: 'standing', standing });
  }

  stop(): void {
    this.#waiting.clear();
    this.#common = undefined;
  }
}
