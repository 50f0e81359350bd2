/**
 * The leader's side of every agent's session: which nodes are connected, what is sent to them and what they report.
 * Nothing here is persistent. A new leader rebuilds it from the store and from the agents that register again.
 */
import type { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import {
  EnxameError,
  heartbeatPeriodDefault,
  nanosecondsPerMillisecond,
  siteOf,
  type AppliedChange,
  type AwaitedPorts,
  type ClusterStore,
  type Node,
  type NodeId,
  type TaskId,
} from '#libs/model';
import { isWriter } from '#libs/orchestrator';
import type { CertifiedIdentity } from '#libs/pki';
import {
  hostOf,
  readyAgentSessionService,
  readyMessage,
  type ReadyMessage,
  type RpcService,
  type session,
  toServiceError,
} from '#libs/rpc';
import type { Telemetry } from '#libs/telemetry';
import type { ServerDuplexStream } from '@grpc/grpc-js';
import type { Hearing } from '../group/deaf-leader.js';
import type { Leaders } from '../group/leaders.js';
import { certifiedCaller } from '../membership/certificate-service.js';
import type { Membership } from '../membership/membership.js';
import type { Clock } from '../../timing/clock.js';
import {
  checkLinkKey,
  isLinkKeyTaken,
  requireOwnAddresses,
  type Claimant,
} from '../membership/node-claims.js';
import { roleOf } from '../membership/role.js';
import { AttachmentWriter } from './attachment-writer.js';
import { AwakeClock } from './awake-clock.js';
import { Dispatcher, type Feed } from './dispatcher.js';
import { builtImageItems } from './built-images.js';
import { ImageDirectory } from './image-directory.js';
import type { ItemKind } from './item-kinds.js';
import { networkAnswer } from './network-answer.js';
import { noteFact, type NodeFact } from './node-facts.js';
import { NodeObserver } from './node-observer.js';
import type { NodeReports } from './node-reports.js';
import { isAgentAway, missedPeriodsMax } from './node-states.js';
import { historyMessage, redirectToLeader } from './redirect.js';
import { protocolError, SessionStream, type AgentBody } from './session-stream.js';
import { DirectiveSender, type DirectedSession } from './directive-sender.js';
import { StatusWriter } from './status-writer.js';
import { decodeClaims, decodeEvent, decodeRegistration, decodeReport } from './wire.js';

export interface SessionServerOptions {
  store: ClusterStore;
  membership: Pick<Membership, 'requireMember'>;
  leaders: Pick<Leaders, 'whenKnown'>;
  telemetry: Pick<Telemetry, 'publishEvent'>;
  featureKinds?: readonly ItemKind[];
  onStats?(nodeId: NodeId, report: Buffer): void;
  /** Rejects if the leases cannot be renewed now. The node then gets no answer, and asks again. */
  renewLeases?(nodeId: NodeId, renewal: Buffer): Promise<Buffer>;
  /** Never rejects. */
  awaitedPorts?(nodeId: NodeId, query: session.PortsQuery): Promise<AwaitedPorts>;
  /** Whether a TCP connection opens, which it does even while the agent hangs. Never rejects. */
  accepts?(engine: LiveSession['engine']): Promise<boolean>;
  reports?: Pick<NodeReports, 'receive'>;
  /** Monotonic: see `steadyClock`. */
  clock: Clock;
  log: Log;
}

interface LiveSession extends DirectedSession, Claimant {
  stream: SessionStream;
  feed: Feed;
  relayId: string | undefined;
  /** Address of the node's engine port. */
  engine: { host: string; port: number };
  lastHeardMs: number;
  /** The heartbeat period that was last sent to the agent. */
  periodMs: number;
}

type Call = ServerDuplexStream<session.AgentMessage, session.LeaderMessage>;

const registerTimeoutMs = 5_000;
const checkIntervalMsMax = 1_000;
/**
 * In a cluster large enough to exceed this rate, the heartbeat period is lengthened. At this rate, heartbeats alone
 * cost a seventh of a CPU core.
 */
export const heartbeatsPerSecondMax = 1_000;

export class SessionServer {
  readonly #options: SessionServerOptions;
  readonly #dispatcher: Dispatcher;
  readonly #statuses: StatusWriter;
  readonly #attachments: AttachmentWriter;
  readonly #images: ImageDirectory;
  readonly #sessions = new Map<NodeId, LiveSession>();
  readonly #awake: AwakeClock;
  readonly #nodes: NodeObserver;
  readonly #directiveSender: DirectiveSender;
  #leading = false;
  #timer: NodeJS.Timeout | undefined;
  #unsubscribe: (() => void)[] = [];
  #startedAtMs = 0;
  /** When each node was last heard. An entry outlasts the node's session, until the next term. */
  readonly #heardAtMs = new Map<NodeId, number>();
  #answer: { periodMs: number; message: ReadyMessage } | undefined;

  constructor(options: SessionServerOptions) {
    this.#options = options;
    const { store, clock, log } = options;
    const heartbeatPeriodMs = (): number => this.heartbeatPeriodMs();
    this.#awake = new AwakeClock(clock, () => 2 * this.#checkIntervalMs());
    this.#nodes = new NodeObserver({ store, clock: this.#awake, log, heartbeatPeriodMs });
    this.#directiveSender = new DirectiveSender({ store, clock, sessions: this.#sessions });
    this.#images = new ImageDirectory({ store, engineOf: (nodeId) => this.#sessions.get(nodeId)?.engine });
    this.#dispatcher = new Dispatcher({
      store,
      clock,
      log,
      gateWaitMsMax: () => missedPeriodsMax * heartbeatPeriodMs(),
      isAgentAway: (nodeId) => isAgentAway(this.#nodes.of(nodeId), this.#awake.nowMs()),
      isUnheard: (nodeId) => this.#nodes.isUnheard(nodeId),
      featureKinds: [...(options.featureKinds ?? []), builtImageItems()],
    });
    this.#attachments = new AttachmentWriter({ store, clock, log });
    this.#statuses = new StatusWriter({
      store,
      clock,
      log,
      onUnknown: (nodeId, taskId) => this.#forget(nodeId, taskId),
    });
  }

  hearing(): Hearing {
    const nowMs = this.#awake.nowMs();
    return {
      periodMs: this.heartbeatPeriodMs(),
      ledMs: nowMs - this.#startedAtMs,
      silences: this.#silences(nowMs),
      relayIds: this.#options.store
        .view()
        .managers()
        .flatMap(({ id }) => this.#sessions.get(id)?.relayId ?? []),
    };
  }

  /** Lazy, because the first node usually settles the question. */
  *#silences(nowMs: number): Hearing['silences'] {
    for (const [id, atMs] of this.#heardAtMs) yield [id, nowMs - atMs];
  }

  get reconcilers(): Reconciler[] {
    return [this.#statuses.reconciler, this.#attachments.reconciler];
  }

  /**
   * Returns the gRPC service for every manager's cluster port. A manager that is not the leader redirects agents to the
   * leader.
   */
  service(): RpcService {
    return {
      definition: readyAgentSessionService,
      implementation: {
        connect: (call: Call) => {
          if (this.#leading) this.#connect(call);
          else
            redirectToLeader(call, this.#options).catch((error: unknown) =>
              call.emit('error', toServiceError(error)),
            );
        },
      },
    };
  }

  /**
   * Called at the start of a term, once the store has caught up. Sessions are accepted, and the agents' time to
   * reconnect starts, only when the dispatcher is ready.
   */
  async start(term: number, lost: AbortSignal): Promise<void> {
    const { store } = this.#options;
    await this.#dispatcher.start(term, lost);
    if (lost.aborted) return;
    this.#awake.start();
    this.#startedAtMs = this.#awake.nowMs();
    this.#heardAtMs.clear();
    this.#nodes.start();
    this.#statuses.start();
    this.#attachments.start();
    this.#unsubscribe.push(store.watch((event) => this.#follow(event.changes)));
    this.#leading = true;
    this.#scheduleCheck();
  }

  #follow(changes: readonly AppliedChange[]): void {
    const nodes = changes.filter((change) => change.table === 'nodes');
    // Nodes renew their certificates for a new root in turns: each renewal may give another node its turn.
    const isRotating = this.#options.store.view().cluster?.rootRotation !== undefined;
    const concernsAll =
      changes.some(({ table }) => table === 'clusters') ||
      nodes.some(({ before, after }) => isRotating || isManager(before) || isManager(after));
    if (nodes.length === 0 && !concernsAll) return;
    for (const { id, after } of nodes)
      if (after === undefined) {
        this.#endRemoved(id);
        this.#heardAtMs.delete(id);
      }
    if (concernsAll) this.#directiveSender.sendAll();
    else for (const { id } of nodes) this.#directiveSender.send(id);
    this.#dispatcher.checkGates();
  }

  /** See `Dispatcher.isLeaving`. */
  isLeaving(taskId: Parameters<Dispatcher['isLeaving']>[0]): boolean {
    return this.#dispatcher.isLeaving(taskId);
  }

  /** Called when leadership is lost. Ends all sessions, so that the agents look for the next leader. */
  stop(): void {
    this.#leading = false;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe();
    this.#dispatcher.stop();
    void this.#statuses.stop();
    this.#attachments.stop();
    const sessions = [...this.#sessions.values()];
    this.#sessions.clear();
    this.#images.clear();
    this.#nodes.stop();
    this.#directiveSender.stop();
    const notLeading = new EnxameError('not-manager', 'this manager is not the leader');
    for (const { stream } of sessions) stream.end(notLeading);
  }

  connectedNodes(): NodeId[] {
    return [...this.#sessions.keys()].sort();
  }

  heartbeatPeriodMs(): number {
    const { cluster, nodes } = this.#options.store.view();
    const period = cluster?.spec.Dispatcher?.HeartbeatPeriod || heartbeatPeriodDefault;
    // Rounded to whole seconds, because each new period must be sent to every node.
    const shortestMs = Math.floor(nodes.size / heartbeatsPerSecondMax) * 1_000;
    return Math.max(period / nanosecondsPerMillisecond, shortestMs);
  }

  /** Returns the reply to a heartbeat, which is encoded once per period value. */
  #heartbeat(periodMs: number): ReadyMessage {
    if (this.#answer?.periodMs !== periodMs) {
      const message = readyMessage({ body: { $case: 'heartbeat', heartbeat: { periodMs } } });
      this.#answer = { periodMs, message };
    }
    return this.#answer.message;
  }

  #connect(call: Call): void {
    let caller: CertifiedIdentity;
    try {
      const certified = certifiedCaller(call);
      if (!certified)
        throw new EnxameError('unauthorized', 'a node certificate is required to connect to the leader');
      caller = certified;
      this.#options.membership.requireMember(caller);
    } catch (error) {
      call.emit('error', toServiceError(error));
      return;
    }
    const stream = new SessionStream(call);
    let live: LiveSession | undefined;
    const waiting = setTimeout(
      () => stream.end(protocolError('the node connected to the leader but did not register in time')),
      registerTimeoutMs,
    );
    stream.open({
      message: (body) => {
        if (live) {
          this.#receive(live, body);
          return;
        }
        if (body.$case !== 'register')
          throw protocolError(`the node sent a "${body.$case}" message before it registered with the leader`);
        clearTimeout(waiting);
        live = this.#register(caller.nodeId, stream, body.register, hostOf(call));
      },
      drained: () => live && this.#dispatcher.drained(live.feed),
      ended: (reason, by) => {
        clearTimeout(waiting);
        if (live) this.#ended(live, reason, by);
      },
    });
  }

  #register(nodeId: NodeId, stream: SessionStream, register: session.Register, remote: string): LiveSession {
    const { log } = this.#options;
    const site = siteOf(register.address, remote);
    const registration = { ...decodeRegistration(register), ...(site === undefined ? {} : { site }) };
    requireOwnAddresses(this.#options.store.view(), { nodeId, remote }, registration);
    if (registration.linkKey !== undefined && !this.#mayUseKey({ nodeId, remote }, registration.linkKey))
      delete registration.linkKey;
    const previous = this.#sessions.get(nodeId);
    if (previous) {
      this.#sessions.delete(nodeId);
      previous.stream.end(
        new EnxameError(
          'unavailable',
          'the leader closed this connection, because the same node opened a newer one',
        ),
      );
    }
    this.#nodes.registered(nodeId, registration);
    const periodMs = this.heartbeatPeriodMs();
    const registered = {
      heartbeatPeriodMs: periodMs,
      history: historyMessage(this.#options.store.view()),
      checksImageAccess: true,
    };
    stream.send({ $case: 'registered', registered });
    const feed = this.#dispatcher.attach(nodeId, {
      appliedGeneration: register.appliedGeneration,
      send: (message) => stream.sendReady(message),
    });
    const live: LiveSession = {
      nodeId,
      remote,
      stream,
      feed,
      relayId: register.relayId,
      directives: '',
      engine: { host: register.address, port: register.enginePort },
      lastHeardMs: this.#awake.nowMs(),
      periodMs,
    };
    this.#sessions.set(nodeId, live);
    this.#directiveSender.send(nodeId);
    log('info', 'node registered', { node: nodeId, address: register.address });
    void this.#nodes.reconcile(nodeId);
    return live;
  }

  /** Machines cloned from one image share a key until their first renewal, so a duplicate is ignored, not refused. */
  #mayUseKey(claimant: Claimant, linkKey: string): boolean {
    const { store, log } = this.#options;
    if (!isLinkKeyTaken(store.view(), claimant, linkKey)) return true;
    log('warn', "ignoring a node's WireGuard key: another node has the same key", { node: claimant.nodeId });
    return false;
  }

  #receive(live: LiveSession, body: AgentBody): void {
    const { telemetry } = this.#options;
    live.lastHeardMs = this.#awake.nowMs();
    const observation = this.#nodes.of(live.nodeId);
    if (observation) observation.lastHeardMs = live.lastHeardMs;
    switch (body.$case) {
      case 'register':
        throw protocolError('the node registered twice on one connection');
      case 'heartbeat':
        live.periodMs = this.heartbeatPeriodMs();
        live.stream.sendReady(this.#heartbeat(live.periodMs));
        return;
      case 'statuses':
        for (const report of body.statuses.reports) {
          const { taskId, status } = decodeReport(report);
          this.#statuses.add({ taskId, status, nodeId: live.nodeId });
        }
        return;
      case 'applied':
        this.#dispatcher.acknowledge(live.feed, body.applied.generation, body.applied.busyTaskIds);
        return;
      case 'images':
        this.#images.set(live.nodeId, body.images);
        return;
      case 'events':
        for (const event of body.events.events.map(decodeEvent)) {
          if (event !== undefined) telemetry.publishEvent({ ...event, nodeId: live.nodeId });
        }
        return;
      case 'stats':
        this.#options.onStats?.(live.nodeId, body.stats.report);
        return;
      case 'report':
        this.#options.reports?.receive(live.nodeId, body.report);
        return;
      case 'linkKey':
        checkLinkKey(body.linkKey.linkKey);
        if (this.#mayUseKey(live, body.linkKey.linkKey)) this.#noteFact(live.nodeId, body);
        return;
      case 'tls':
      case 'startFault':
      case 'described':
      case 'stopping':
        this.#noteFact(live.nodeId, body);
        return;
      case 'farewell':
        if (observation) observation.left = true;
        return;
      case 'restart':
        if (observation) observation.restarting = true;
        return;
      case 'imageQuery':
        live.stream.send({
          $case: 'imageLocations',
          imageLocations: this.#images.locate(live.nodeId, body.imageQuery),
        });
        return;
      case 'imageCleanupQuery':
        live.stream.send({
          $case: 'imageCleanup',
          imageCleanup: this.#images.cleanup(live.nodeId, body.imageCleanupQuery),
        });
        return;
      case 'imageAccessQuery':
        live.stream.send({ $case: 'imageAccess', imageAccess: this.#images.access(body.imageAccessQuery) });
        return;
      case 'attachments':
        this.#attachments.set(live.nodeId, decodeClaims(body.attachments.claims));
        return;
      case 'leaseRenewal': {
        const { queryId, body: renewal } = body.leaseRenewal;
        this.#options.renewLeases?.(live.nodeId, renewal).then(
          (answer) => live.stream.send({ $case: 'leaseAnswer', leaseAnswer: { queryId, body: answer } }),
          () => undefined,
        );
        return;
      }
      case 'portsQuery': {
        const { queryId } = body.portsQuery;
        void this.#options
          .awaitedPorts?.(live.nodeId, body.portsQuery)
          .then((ports) => live.stream.send({ $case: 'portsAnswer', portsAnswer: { queryId, ...ports } }));
        return;
      }
      case 'networkQuery':
        live.stream.send({
          $case: 'networkAnswer',
          networkAnswer: networkAnswer(this.#options.store.view(), body.networkQuery),
        });
        return;
    }
  }

  #noteFact(nodeId: NodeId, fact: NodeFact): void {
    const observation = this.#nodes.of(nodeId);
    if (observation) noteFact(observation, fact);
    void this.#nodes.reconcile(nodeId);
  }

  #forget(nodeId: NodeId, taskId: TaskId): void {
    this.#sessions.get(nodeId)?.stream.send({
      $case: 'unknownTasks',
      unknownTasks: { taskIds: [taskId] },
    });
  }

  #ended(live: LiveSession, reason: string, by: 'agent' | 'manager'): void {
    this.#dispatcher.detach(live.feed);
    // The end of a replaced session does not affect its node's state.
    if (this.#sessions.get(live.nodeId) !== live) return;
    this.#sessions.delete(live.nodeId);
    this.#images.disconnect(live.nodeId);
    this.#attachments.delete(live.nodeId);
    const observation = this.#nodes.of(live.nodeId);
    if (observation) {
      observation.connected = false;
      observation.hungUp = by === 'agent';
    }
    this.#options.log('warn', 'session ended', { node: live.nodeId, reason });
    void this.#nodes.reconcile(live.nodeId);
  }

  #endRemoved(nodeId: NodeId): void {
    const live = this.#sessions.get(nodeId);
    // Tell the removed node to stop the tasks that write data, because their replacements start on other nodes.
    const view = this.#options.store.view();
    for (const task of view.tasksOfNode(nodeId)) if (isWriter(view, task)) this.#forget(nodeId, task.id);
    live?.stream.end(new EnxameError('forbidden', `node ${nodeId} is not part of this cluster`));
    this.#nodes.forget(nodeId);
    this.#images.forget(nodeId);
  }

  #testMachine({ nodeId, engine }: LiveSession): void {
    const observation = this.#nodes.of(nodeId);
    if (observation === undefined || observation.silence?.sinceMs === observation.lastHeardMs) return;
    const silence = (observation.silence = {
      sinceMs: observation.lastHeardMs,
      isMachineUp: false as boolean,
    });
    void this.#options.accepts?.(engine).then((isUp) => (silence.isMachineUp = isUp));
  }

  #checkIntervalMs(): number {
    return Math.min(this.heartbeatPeriodMs() / 4, checkIntervalMsMax);
  }

  #scheduleCheck(): void {
    this.#timer = setTimeout(() => {
      this.#check();
      this.#scheduleCheck();
    }, this.#checkIntervalMs());
  }

  #check(): void {
    const nowMs = this.#awake.nowMs();
    for (const [id, live] of this.#sessions) {
      this.#heardAtMs.set(id, live.lastHeardMs);
      if (nowMs - live.lastHeardMs > 1.5 * live.periodMs) this.#testMachine(live);
      // Use the period that was last sent to this node, which may not know the current one yet.
      if (nowMs - live.lastHeardMs < missedPeriodsMax * live.periodMs) continue;
      live.stream.end(new EnxameError('unavailable', 'heartbeat failure'));
    }
    this.#dispatcher.checkGates();
    this.#directiveSender.timePassed();
    void this.#nodes.timePassed();
  }
}

function isManager(node: Readonly<Node> | undefined): boolean {
  return node !== undefined && roleOf(node) === 'manager';
}
