/**
 * The agent's end of its session with the leader. It connects, registers, sends its full state, and from then on sends
 * only changes. If the connection breaks, it reconnects and starts over. Nothing here touches a container.
 */
import {
  EnxameError,
  invalidArgument,
  type ClusterEvent,
  type ClusterHistory,
  type HeldTls,
  type MachineStop,
  type NodeDescription,
  type ReportKind,
  type StatsReport,
  type TaskId,
  type TaskStatusReport,
} from '#libs/model';
import type { LocatedImage } from '#libs/images';
import { heldTls, managerServerName } from '#libs/pki';
import { createRpcClient, fromServiceError, isClockError, session, unpackedAssignment } from '#libs/rpc';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { isDeepStrictEqual } from 'node:util';
import { throttled, type Log } from '#libs/log';
import type { FoundNetwork, ImageAccess, LeaderSession } from '../node/cluster-access.js';
import { assignmentOf, json, linksOf, networkOf, type AgentBody } from './messages.js';
import { ImageQueries } from './image-queries.js';
import { Outbox } from './outbox.js';
import { Questions } from './questions.js';
import type { Renewal, RenewalAnswer } from '#libs/leases';
import { Backoff } from '#libs/concurrency';
import { registerMessage, takeDirectives, type SessionClientOptions } from './session-options.js';
import { SessionRelay } from './session-relay.js';
import { setTimeout as sleep } from 'node:timers/promises';

type Stream = ClientDuplexStream<session.AgentMessage, session.LeaderMessage>;

const otherCluster =
  'the manager and this node belong to different copies of the cluster (restoring a backup created a second copy). This node stays in its own copy, which is still running';
/** Errors that the user has to act on, which `docker info` shows. */
const refusalCodes = new Set(['forbidden', 'unauthorized', 'conflict', 'invalid-argument']);
/** The wait is long, because a late answer from a busy leader still extends the lease. */
const renewalWaitMs = 10_000;
const registerTimeoutMs = 5_000;
/**
 * Used for a second consecutive attempt at the same unresponsive manager, because on a slow machine new handshakes only
 * delay it further.
 */
const repeatedRegisterTimeoutMs = 15_000;
const missedPeriodsMax = 3;
/** The minimum silence before the agent gives up on a leader, because a new leader is busy at first. */
const silenceMsMin = 6_000;
const backoffLimits = { firstMs: 100, maxMs: 1_000 };
const redirectSpreadMs = 100;
/** How soon to test the path to the leader again: while it has not answered, and while the session is relayed. */
const reviewAfterMs = { silent: 1_500, relayed: 15_000 };
const farewellWaitMs = 1_000;

/** Leaves the leader time to ask another node. */
const portsWaitMs = 10_000;

export class SessionClient implements LeaderSession {
  readonly #options: SessionClientOptions;
  readonly #logRefusal: Log;
  readonly #backoff: Backoff;
  readonly #outbox = new Outbox({
    isOpen: () => this.#registered,
    send: (body) => this.#send(body),
  });
  readonly #questions = new Questions();
  readonly #images = new ImageQueries({
    questions: this.#questions,
    send: (body) => this.#send(body),
    sessionAgeMs: () => (this.#registered ? performance.now() - this.#registeredAtMs : undefined),
    isStopped: () => !this.#started,
    identity: () => this.#options.identity(),
    isManager: (nodeId) => this.#options.managers.roster.managerIds.includes(nodeId),
  });
  #client: InstanceType<typeof session.AgentSessionClient> | undefined;
  #stream: Stream | undefined;
  /** The address of the manager that the stream is connected to. */
  #target = '';
  #registered = false;
  #registeredAtMs = 0;
  #refusal: EnxameError | undefined;
  /** This node's certificate state as last reported to the leader. */
  #toldTls: HeldTls | undefined;
  #toldDescription: NodeDescription | undefined;
  #parts: session.Assignment[] = [];
  /** The newest generation that the leader wants acknowledged, and the newest that has been acknowledged. */
  #awaitedGeneration = 0;
  #toldGeneration = 0;
  #heartbeatPeriodMs = registerTimeoutMs;
  #heartbeat: NodeJS.Timeout | undefined;
  #watchdog: NodeJS.Timeout | undefined;
  /** The manager on which the last attempt timed out before this node was registered. */
  #silentTarget: string | undefined;
  #reconnect: NodeJS.Timeout | undefined;
  readonly #relay: SessionRelay;
  /** The address of the latest known leader. */
  #leader: string | undefined;
  #awaitsAnswer = false;
  #isReviewPlanned = false;
  #reviewedAtMs = 0;
  #started = false;
  #stopping: MachineStop | undefined;

  constructor(options: SessionClientOptions) {
    this.#options = options;
    this.#relay = new SessionRelay(options);
    this.#logRefusal = throttled(options.log);
    this.#backoff = new Backoff({ ...backoffLimits, fraction: options.fraction });
  }

  get connected(): boolean {
    return this.#registered;
  }

  get warnings(): string[] {
    return this.#registered && this.#isRelayed
      ? [
          `WARNING: A manager cannot connect to the leader at ${this.#target}, and goes through another manager. Check the firewalls and the network between them.`,
        ]
      : [];
  }

  get #isRelayed(): boolean {
    return this.#relay.relayTo(this.#target) !== undefined;
  }

  start(): void {
    this.#started = true;
    this.#connect();
  }

  stop(): void {
    this.#started = false;
    clearTimeout(this.#reconnect);
    this.#outbox.flushEvents();
    this.#stream?.end();
    this.#relay.close();
    this.#leave();
  }

  /**
   * Switches to a new leader at once, even from one that is hanging. If that manager is not the leader, it redirects
   * the node.
   */
  leaderIs(address: string, history?: ClusterHistory): void {
    if (!this.#started || (this.#registered && this.#target === address)) return;
    if (!this.#options.followed.believes(history)) throw new EnxameError('conflict', otherCluster);
    this.#leave();
    this.#sendTo(address);
    this.#reconnect = setTimeout(() => this.#connect(), redirectSpreadMs * this.#options.fraction());
  }

  /**
   * Tells the leader that this node is leaving the cluster or shutting down, so that it is marked down at once. Waits
   * briefly for the message to be received.
   */
  farewell(): Promise<void> {
    return this.#endWith({ $case: 'farewell', farewell: {} });
  }

  /**
   * Tells the leader that the agent is restarting while its containers keep running, and waits briefly for the message
   * to be received.
   */
  restarting(): Promise<void> {
    return this.#endWith({ $case: 'restart', restart: {} });
  }

  /** Tells this leader and every later one that the machine is shutting down. Undefined takes that back. */
  announceStop(reason: MachineStop | undefined): void {
    this.#stopping = reason;
    this.#send({ $case: 'stopping', stopping: { reason: reason ?? '' } });
  }

  async #endWith(lastWord: AgentBody): Promise<void> {
    const stream = this.#stream;
    if (!this.#registered || stream === undefined) return;
    this.#started = false;
    this.#outbox.flushEvents();
    this.#send(lastWord);
    stream.end();
    await Promise.race([new Promise((resolve) => stream.once('end', resolve)), sleep(farewellWaitMs)]);
  }

  /** `isStep` marks an intermediate state that nothing waits for and that is soon superseded. */
  report(report: TaskStatusReport, isStep: boolean): void {
    this.#outbox.report(report, isStep);
  }

  /** Acknowledges the generation, if the leader is waiting for it or for an earlier one. */
  applied(generation: number): void {
    if (!this.#registered || this.#awaitedGeneration > generation) return;
    if (this.#awaitedGeneration <= this.#toldGeneration) return;
    this.#toldGeneration = generation;
    this.busyTasksChanged();
  }

  /** Repeats the last acknowledgement with the current list of busy tasks. */
  busyTasksChanged(): void {
    if (this.#toldGeneration === 0) return;
    const busyTaskIds = this.#options.busyTasks?.() ?? [];
    this.#send({ $case: 'applied', applied: { generation: this.#toldGeneration, busyTaskIds } });
  }

  publishEvent(event: ClusterEvent): void {
    this.#outbox.event(event);
  }

  publishStats(report: StatsReport): void {
    if (this.#registered) this.#send({ $case: 'stats', stats: { report: json(report) } });
  }

  publishReport(kind: ReportKind, body: unknown): void {
    if (this.#registered) this.#send({ $case: 'report', report: { kind, body: json(body) } });
  }

  /** Why a manager has rejected this node since its last session, if one has. */
  get refusal(): EnxameError | undefined {
    return this.#refusal;
  }

  /** Tells the leader why this node cannot start containers, or that it can again. */
  startFaultChanged(): void {
    const reason = this.#options.startFault() ?? '';
    if (this.#registered) this.#send({ $case: 'startFault', startFault: { reason } });
  }

  /** Tells the leader that this node's certificate or trusted root has changed. */
  tlsChanged(): void {
    const tls = heldTls(this.#options.identity());
    if (!this.#registered || isDeepStrictEqual(tls, this.#toldTls)) return;
    this.#toldTls = tls;
    this.#send({ $case: 'tls', tls });
  }

  /** Sends this node's description to the leader if it has changed. */
  descriptionChanged(): void {
    const description = this.#options.describe();
    if (!this.#registered || isDeepStrictEqual(description, this.#toldDescription)) return;
    this.#toldDescription = description;
    this.#send({ $case: 'described', described: { description: json(description) } });
  }

  /** Tells the leader the public key that encrypted links to this node need from now on. */
  linkKeyChanged(): void {
    const linkKey = this.#options.linkKey?.();
    if (this.#registered && linkKey !== undefined) this.#send({ $case: 'linkKey', linkKey: { linkKey } });
  }

  /** Tells the leader which images this node has now. */
  imagesChanged(): void {
    if (this.#registered) this.#send({ $case: 'images', images: this.#options.images() });
  }

  /** Sends the leader the current claims of this node's containers on cluster networks. */
  claimsChanged(): void {
    if (!this.#registered) return;
    this.#send({ $case: 'attachments', attachments: { claims: this.#options.claims().map(json) } });
  }

  locateImage(reference: string, options: { isHeld: boolean }): Promise<LocatedImage | undefined> {
    return this.#images.locate(reference, options);
  }

  askCleanup(images: session.UnusedImage[], volumes: string[]): Promise<session.ImageCleanup | undefined> {
    return this.#images.cleanup(images, volumes);
  }

  imageAccess(nodeId: string, references: string[]): Promise<ImageAccess | undefined> {
    return this.#images.access(nodeId, references);
  }

  async findNetwork(reference: string): Promise<FoundNetwork | undefined> {
    if (!this.#registered) return undefined;
    const answer = await this.#questions.ask<session.NetworkAnswer>((queryId) =>
      this.#send({ $case: 'networkQuery', networkQuery: { queryId, reference } }),
    );
    return answer && networkOf(answer);
  }

  /** Undefined if no leader answers. */
  async awaitedPorts(taskId: TaskId, exposedPort = 0): Promise<session.PortsAnswer | undefined> {
    if (!this.#registered) return undefined;
    return this.#questions.ask<session.PortsAnswer>(
      (queryId) => this.#send({ $case: 'portsQuery', portsQuery: { queryId, taskId, exposedPort } }),
      portsWaitMs,
    );
  }

  async renewLeases(renewal: Renewal): Promise<RenewalAnswer | undefined> {
    if (!this.#registered) return undefined;
    const answer = await this.#questions.ask<session.LeaseMessage>(
      (queryId) => this.#send({ $case: 'leaseRenewal', leaseRenewal: { queryId, body: json(renewal) } }),
      renewalWaitMs,
    );
    return answer && (JSON.parse(answer.body.toString()) as RenewalAnswer);
  }

  #connect(): void {
    if (this.#options.staysAway?.()) return this.#reconnectLater();
    const { managers, log } = this.#options;
    const target = managers.next();
    if (target === undefined)
      throw invalidArgument('cannot connect to the cluster: no manager address is known');
    const identity = this.#options.identity();
    const tls = {
      ...identity,
      kind: 'mutual',
      serverName: managerServerName,
      refuseServer: managers.refuseServer,
    } as const;
    const client = createRpcClient(session.AgentSessionClient, this.#relay.targetFor(target), tls, {
      hasHeartbeats: true,
    });
    const stream: Stream = client.connect();
    this.#target = target;
    this.#client = client;
    this.#stream = stream;
    stream.on('data', (message: session.LeaderMessage) => {
      if (this.#stream === stream) this.#receive(message);
    });
    stream.on('error', (error: Error) => {
      if (this.#stream !== stream) return;
      const broken = fromServiceError(error);
      const fields = { manager: target, code: broken.code, reason: broken.message };
      if (refusalCodes.has(broken.code) || isClockError(broken)) {
        this.#refusal = broken;
        this.#options.onRefusal?.(broken);
        this.#logRefusal('warn', 'the managers refuse this node', fields);
      } else log(this.#registered ? 'warn' : 'debug', 'the connection to a manager failed', fields);
      this.#reconnectLater();
    });
    stream.on('end', () => {
      if (this.#stream === stream) this.#reconnectLater();
    });
    this.#restartWatchdog(target === this.#silentTarget ? repeatedRegisterTimeoutMs : registerTimeoutMs);
    this.#silentTarget = undefined;
    this.#reviewLater();
    this.#toldTls = heldTls(identity);
    this.#toldDescription = this.#options.describe();
    const node = { description: this.#toldDescription, tls: this.#toldTls, stopping: this.#stopping };
    this.#send({
      $case: 'register',
      register: { ...registerMessage(this.#options, node), relayId: this.#relay.relayTo(target) },
    });
  }

  #sendTo(leader: string): void {
    if (leader !== this.#leader) this.#relay.close();
    this.#leader = leader;
    this.#options.managers.sendTo(leader);
  }

  /**
   * Looks for another path to the leader well before the watchdog ends the session, because by then the leader has
   * given up on this node.
   */
  #reviewLater(): void {
    const review = async (): Promise<void> => {
      const [leader, wasRelayed] = [this.#leader, this.#isRelayed];
      const isDue = wasRelayed && performance.now() - this.#reviewedAtMs > reviewAfterMs.relayed;
      if (!this.#started || leader === undefined || !(isSilent() || isDue)) return;
      this.#reviewedAtMs = performance.now();
      if (!(await this.#relay.review(leader)) || !this.#started || leader !== this.#leader) return;
      // The leader has answered meanwhile, so keep the direct connection.
      if (!wasRelayed && !isSilent()) return this.#relay.close();
      this.#options.log('warn', 'connecting to the leader in another way', {
        leader,
        to: this.#relay.targetFor(leader),
      });
      this.#options.onReroute?.();
      this.#leave();
      this.#sendTo(leader);
      this.#connect();
    };
    const isSilent = (): boolean => !this.#registered || this.#awaitsAnswer;
    if (this.#isReviewPlanned) return;
    this.#isReviewPlanned = true;
    setTimeout(() => {
      void review()
        .catch((error: unknown) => this.#logRefusal('warn', 'cannot relay the session', { error }))
        .finally(() => {
          this.#isReviewPlanned = false;
          if (this.#started && isSilent()) this.#reviewLater();
        });
    }, reviewAfterMs.silent).unref();
  }

  #reconnectLater(): void {
    this.#leave();
    if (!this.#started) return;
    this.#reconnect = setTimeout(() => this.#connect(), this.#backoff.next());
  }

  #leave(): void {
    const wasRegistered = this.#registered;
    this.#registered = false;
    clearTimeout(this.#heartbeat);
    clearTimeout(this.#watchdog);
    clearTimeout(this.#reconnect);
    this.#parts = [];
    this.#awaitedGeneration = 0;
    this.#toldGeneration = 0;
    this.#questions.abandon();
    const { stream, client } = { stream: this.#stream, client: this.#client };
    this.#stream = undefined;
    this.#client = undefined;
    stream?.cancel();
    client?.close();
    if (wasRegistered) this.#options.onConnection(false);
  }

  #receive(message: session.LeaderMessage): void {
    if (this.#options.staysAway?.()) return this.#reconnectLater();
    const { body } = message;
    if (!body) return;
    this.#restartWatchdog(this.#silenceMsMax());
    if (this.#registered) this.#options.followed.heard();
    try {
      switch (body.$case) {
        case 'registered':
          if (!this.#isFollowed(body.registered.history)) return this.#reconnectLater();
          this.#beginSession(body.registered.heartbeatPeriodMs);
          break;
        case 'heartbeat':
          this.#awaitsAnswer = false;
          this.#heartbeatPeriodMs = body.heartbeat.periodMs || this.#heartbeatPeriodMs;
          break;
        case 'assignment':
          this.#assign(body.assignment);
          break;
        case 'unknownTasks':
          this.#options.onUnknownTasks(body.unknownTasks.taskIds as TaskId[]);
          break;
        case 'imageLocations':
          this.#questions.answered(body.imageLocations);
          break;
        case 'imageCleanup':
          this.#questions.answered(body.imageCleanup);
          break;
        case 'imageAccess':
          this.#questions.answered(body.imageAccess);
          break;
        case 'networkAnswer':
          this.#questions.answered(body.networkAnswer);
          break;
        case 'portsAnswer':
          this.#questions.answered(body.portsAnswer);
          break;
        case 'leaseAnswer':
          this.#questions.answered(body.leaseAnswer);
          break;
        case 'directives':
          this.#options.onDirectives(takeDirectives(this.#options.managers, body.directives));
          break;
        case 'redirect':
          if (!this.#isFollowed(body.redirect.history)) return this.#reconnectLater();
          this.#redirected(body.redirect);
          break;
      }
    } catch (error) {
      this.#options.log('error', 'cannot process a message from the leader; reconnecting', { error });
      this.#reconnectLater();
    }
  }

  #isFollowed(history: session.History | undefined): boolean {
    const told = history && { atMs: history.restoredAtMs, takesOver: history.takesOver };
    if (this.#options.followed.follow(told)) return true;
    this.#logRefusal('warn', 'ignoring a manager', { manager: this.#target, reason: otherCluster });
    return false;
  }

  /**
   * Connects to the leader after a small random delay that spreads the nodes out. If there is no leader, goes back to
   * trying the managers in turn.
   */
  #redirected({ leaderAddress, managers, links }: session.Redirect): void {
    this.#options.managers.replace(managers);
    this.#leave();
    if (!this.#started) return;
    const learned = linksOf(links, this.#options.identity().identity.nodeId);
    // Do not wait: if the link is not ready for the session's first packet, that packet is retransmitted.
    if (learned !== undefined)
      this.#options
        .learnLinks?.(learned)
        .catch((error: unknown) =>
          this.#options.log('warn', 'cannot set up encrypted links to the managers', { error }),
        );
    if (leaderAddress !== '') this.#sendTo(leaderAddress);
    const delayMs = leaderAddress === '' ? this.#backoff.next() : redirectSpreadMs * this.#options.fraction();
    this.#reconnect = setTimeout(() => this.#connect(), delayMs);
  }

  #beginSession(heartbeatPeriodMs: number): void {
    this.#heartbeatPeriodMs = heartbeatPeriodMs;
    this.#registered = true;
    this.#awaitsAnswer = false;
    this.#leader = this.#target;
    this.#registeredAtMs = performance.now();
    this.#refusal = undefined;
    this.#backoff.reset();
    this.#restartWatchdog(this.#silenceMsMax());
    this.#scheduleHeartbeat();
    this.imagesChanged();
    this.claimsChanged();
    // The certificate may have been renewed while the leader was busy with the register message.
    this.tlsChanged();
    this.descriptionChanged();
    if (this.#options.startFault() !== undefined) this.startFaultChanged();
    this.#outbox.begin(this.#options.statuses());
    this.#options.onConnection(true);
  }

  #assign(part: session.Assignment): void {
    this.#parts.push(unpackedAssignment(part));
    if (part.more) return;
    const parts = this.#parts;
    this.#parts = [];
    if (!part.silent) this.#awaitedGeneration = part.generation;
    this.#options.onAssignment(assignmentOf(parts));
  }

  /** Sends a heartbeat every 0.9 to 1 periods, so that nodes that connected together drift apart and none is late. */
  #scheduleHeartbeat(): void {
    const delayMs = this.#heartbeatPeriodMs * (0.9 + 0.1 * this.#options.fraction());
    this.#heartbeat = setTimeout(() => {
      this.#send({ $case: 'heartbeat', heartbeat: { periodMs: 0 } });
      this.#awaitsAnswer = true;
      this.#reviewLater();
      this.#scheduleHeartbeat();
    }, delayMs);
  }

  #silenceMsMax(): number {
    return Math.max(this.#heartbeatPeriodMs * missedPeriodsMax, silenceMsMin);
  }

  #restartWatchdog(silenceMsMax: number): void {
    clearTimeout(this.#watchdog);
    this.#watchdog = setTimeout(() => {
      if (!this.#registered) this.#silentTarget = this.#target;
      this.#options.log('warn', 'the leader is not responding; reconnecting', { silenceMsMax });
      this.#reconnectLater();
    }, silenceMsMax);
  }

  #send(body: AgentBody): void {
    // A write after the end is an error, which would discard the final message.
    if (this.#stream?.writableEnded === false) this.#stream.write({ body });
  }
}
