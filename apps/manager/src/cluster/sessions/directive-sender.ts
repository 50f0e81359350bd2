/** Sends each node its directives when they change. */
import type { ClusterStore, NodeId } from '#libs/model';
import type { Clock } from '../../timing/clock.js';
import { roleOf } from '../membership/role.js';
import type { SessionStream } from './session-stream.js';
import { commonDirectives, unlockKeyFor, type CommonDirectives, type ToldSession } from './directives.js';

export interface DirectedSession extends ToldSession {
  stream: Pick<SessionStream, 'send'>;
  /** The directives that were last sent to the node. */
  directives: string;
}

export interface DirectiveSenderOptions {
  store: Pick<ClusterStore, 'view'>;
  clock: Clock;
  sessions: ReadonlyMap<NodeId, DirectedSession>;
}

export class DirectiveSender {
  readonly #options: DirectiveSenderOptions;
  /** Cached until a manager is added or removed, the cluster's settings change, or `timePassed` finds waiting nodes. */
  #common: CommonDirectives | undefined;

  /** Nodes whose turn to renew their certificate has not come. */
  readonly #waiting = new Set<NodeId>();

  constructor(options: DirectiveSenderOptions) {
    this.#options = options;
  }

  /** Recomputes the directives of all nodes, after a change that concerns each of them. */
  sendAll(): void {
    this.#common = undefined;
    for (const nodeId of this.#options.sessions.keys()) this.send(nodeId);
  }

  /** A node that does not renew its certificate in time loses its turn to the next one. */
  timePassed(): void {
    if (this.#waiting.size === 0) return;
    this.#common = undefined;
    const waiting = [...this.#waiting];
    for (const nodeId of waiting) this.send(nodeId);
  }

  send(nodeId: NodeId): void {
    const { store, clock, sessions } = this.#options;
    const session = sessions.get(nodeId);
    const node = store.view().nodes.get(nodeId);
    this.#waiting.delete(nodeId);
    if (!session || !node) return;
    const role = roleOf(node);
    this.#common ??= commonDirectives(store.view(), sessions, clock.nowMs());
    const { managers, roster, managersText, wanted, wantedText, isToWait } = this.#common;
    const isToHold = wanted !== undefined && !isToWait(node);
    if (wanted !== undefined && !isToHold) this.#waiting.add(nodeId);
    if (isToHold && session.toldIssuer?.publicKey !== wanted.issuerPublicKey)
      session.toldIssuer = { publicKey: wanted.issuerPublicKey, atMs: clock.nowMs() };
    const unlockKey = unlockKeyFor(node, store.view());
    const text = `${role} ${isToHold ? wantedText : ''} ${String(unlockKey)} ${managersText}`;
    if (text === session.directives) return;
    session.directives = text;
    const directives = {
      role,
      managers,
      roster: { ...roster, managerIds: [...roster.managerIds] },
      ...(unlockKey === undefined ? {} : { unlockKey }),
      ...(isToHold ? { wantedTls: wanted } : {}),
    };
    session.stream.send({ $case: 'directives', directives });
  }

  stop(): void {
    this.#waiting.clear();
    this.#common = undefined;
  }
}
