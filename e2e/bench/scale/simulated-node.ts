/**
 * Simulates a node for the leader: it joins with a token, keeps a session open and reports each task as being in its
 * desired state. It runs no containers.
 */
import {
  statsPeriodMs,
  supportedFeatures,
  type StatsRequestItem,
  type TaskItem,
  type TaskState,
} from '#libs/model';
import { createCertificateRequest, heldTls, managerServerName } from '#libs/pki';
import { createRpcClient, session } from '#libs/rpc';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { issuedBy, rootShownBy } from '../../../apps/agent/src/node/certificate-calls.js';
import { reportOf, type Measured } from '../../../apps/agent/src/node/stats-sampler.js';

export interface Place {
  /** host:port of the leader. */
  target: string;
  joinToken: string;
  /**
   * The first two octets of the nodes' addresses. Defaults to a loopback range, for which real nodes create no routes.
   */
  subnet?: string;
}

export interface NodeWatcher {
  /** Called when a new task is assigned to the node. */
  placed(task: TaskItem): void;
  lost(reason: string): void;
}

interface HeldTask {
  item: TaskItem;
  state: TaskState | undefined;
  /** When it entered that state. */
  sinceMs: number;
  /** How long it has run, as last reported. */
  upMs?: number;
  uptimeTimer?: NodeJS.Timeout;
}

type AgentBody = NonNullable<session.AgentMessage['body']>;

const startWaitMs = 20;
const returnWaitMs = 1_000;
const resources = { nanoCpus: 64e9, memoryBytes: 2 ** 38 };
let rootCertificatePem: string | undefined;

export class SimulatedNode {
  readonly #watcher: NodeWatcher;
  readonly #tasks = new Map<string, HeldTask>();
  readonly #reports = new Set<HeldTask>();
  #client: session.AgentSessionClient | undefined;
  #stream: ClientDuplexStream<session.AgentMessage, session.LeaderMessage> | undefined;
  #heartbeat: NodeJS.Timeout | undefined;
  #periodMs = 0;
  #statsRequest: StatsRequestItem | undefined;
  #statsTimer: NodeJS.Timeout | undefined;
  #flush: NodeJS.Timeout | undefined;
  #tls: { certificatePem: string; rootCertificatePem: string } | undefined;
  #isDead = false;
  #generation = 0;
  /** The IDs of the tasks received so far, while a complete set of assignments is arriving in several parts. */
  #whole: Set<string> | undefined;
  isRegistered = false;
  /** The number of running tasks. */
  running = 0;
  /** The number and total size of the assignment messages received. */
  readonly told = { messages: 0, bytes: 0 };

  constructor(
    readonly hostname: string,
    readonly address: string,
    watcher: NodeWatcher,
  ) {
    this.#watcher = watcher;
  }

  async join({ target, joinToken }: Place): Promise<void> {
    const { hostname, address } = this;
    const root = (rootCertificatePem ??= await rootShownBy(target));
    const { keyPem, requestPem } = await createCertificateRequest();
    const { certificatePem } = await issuedBy(
      target,
      { kind: 'server-only', rootCertificatePem: root, serverName: managerServerName },
      {
        requestPem,
        joinToken,
        hostname,
        address,
        availability: '',
        linkKey: '',
        earlyCertificatePem: '',
        enginePort: 0,
        features: [...supportedFeatures],
      },
    );
    this.#tls = { certificatePem, rootCertificatePem: root };
    const tls = { kind: 'mutual', keyPem, ...this.#tls, serverName: managerServerName } as const;
    this.#client = createRpcClient(session.AgentSessionClient, target, tls, { hasHeartbeats: true });
    this.#connect(this.#client, this.#tls);
    this.#reportStatsLater();
  }

  #reportStatsLater(): void {
    this.#statsTimer = setTimeout(() => {
      this.#reportStats();
      this.#reportStatsLater();
    }, this.#statsRequest?.periodMs ?? statsPeriodMs);
  }

  /** The same report as a real node's, with made-up numbers of the usual length. */
  #reportStats(): void {
    if (this.#statsRequest === undefined || !this.isRegistered) return;
    const containers: Measured[] = [];
    for (const { item, state } of this.#tasks.values()) {
      if (state !== 'running') continue;
      const labels = { 'com.docker.swarm.service.id': item.serviceId, 'com.docker.swarm.task.id': item.id };
      containers.push({ labels, usage: [120, 85_000_000, 14_000, 96_000] });
    }
    const report = reportOf([8_000, 2 ** 34, 0, 0], containers, this.#statsRequest.watched);
    this.#send({ $case: 'stats', stats: { report: json(report) } });
  }

  #connect(
    client: session.AgentSessionClient,
    tls: { certificatePem: string; rootCertificatePem: string },
  ): void {
    const { hostname, address } = this;
    const stream = client.connect();
    this.#stream = stream;
    stream.on('data', ({ body }: session.LeaderMessage) => this.#receive(body));
    stream.on('error', (error) => this.#lost(stream, error.message));
    stream.on('end', () => this.#lost(stream, 'the leader ended the session'));
    this.#send({
      $case: 'register',
      register: {
        description: json({
          hostname,
          platform: { os: 'linux', architecture: 'x86_64' },
          resources,
          engine: { version: '0.2.0', labels: {} },
          features: supportedFeatures,
        }),
        address,
        enginePort: 2378,
        appliedGeneration: this.#generation,
        // Without this, the leader would treat the node as waiting for its turn to renew its certificate.
        tls: heldTls(tls),
        dataPathAddress: '',
        dataPathMtu: 1500,
        linkKey: '',
        linksNodes: true,
        ipv4Address: '',
        readsChanges: true,
        unpacks: true,
        stopping: '',
      },
    });
  }

  /** Called when the session is lost. Reconnects after a delay, as real nodes do. */
  #lost(stream: unknown, reason: string): void {
    if (this.#isDead || this.#stream !== stream) return;
    this.#stream = undefined;
    this.isRegistered = false;
    this.#periodMs = 0;
    clearInterval(this.#heartbeat);
    this.#watcher.lost(reason);
    setTimeout(() => {
      if (!this.#isDead && this.#client && this.#tls) this.#connect(this.#client, this.#tls);
    }, returnWaitMs);
  }

  /** Simulates a power failure: the node stops sending and reading, without closing the connection. */
  die(): void {
    this.#isDead = true;
    clearInterval(this.#heartbeat);
    clearTimeout(this.#flush);
    clearTimeout(this.#statsTimer);
    this.#stream?.removeAllListeners('data');
    this.#stream?.pause();
  }

  leave(): void {
    this.die();
    this.#stream?.on('error', () => undefined);
    this.#stream?.cancel();
    this.#client?.close();
  }

  /** Reports one running task as failed, and returns it. Undefined if no task is running or the node has no session. */
  failOne(fraction: number): TaskItem | undefined {
    if (!this.isRegistered) return undefined;
    const running = [...this.#tasks.values()].filter(({ state }) => state === 'running');
    const task = running[Math.floor(fraction * running.length)];
    if (task === undefined) return undefined;
    this.#report(task, 'failed');
    return task.item;
  }

  #send(body: AgentBody): void {
    this.#stream?.write({ body });
  }

  #receive(body: session.LeaderMessage['body']): void {
    if (body?.$case === 'heartbeat') this.#beatEvery(body.heartbeat.periodMs);
    if (body?.$case === 'registered') {
      this.#beatEvery(body.registered.heartbeatPeriodMs);
      this.isRegistered = true;
      for (const task of this.#tasks.values()) if (task.state !== undefined) this.#reports.add(task);
      this.#tellSoon();
    }
    if (body?.$case !== 'assignment') return;
    // Tasks are never packed. Packed items are not unpacked here, because a real node would do that on its own CPU.
    const { generation, complete, put, remove, more, silent } = body.assignment;
    this.told.messages++;
    this.told.bytes += bytesOf(body.assignment);
    const request = put.find(({ kind }) => kind === 'stats/request');
    if (request !== undefined) this.#statsRequest = JSON.parse(request.body.toString()) as StatsRequestItem;
    const tasks = put.filter(({ kind }) => kind === 'task');
    for (const { body: text } of tasks) this.#take(JSON.parse(text.toString()));
    for (const { kind, id } of remove) if (kind === 'task') this.#forget(id);
    if (complete) this.#keepOnly(tasks, more);
    if (more) return;
    this.#generation = generation;
    if (!silent) this.#send({ $case: 'applied', applied: { generation, busyTaskIds: [] } });
  }

  #beatEvery(periodMs: number): void {
    if (periodMs === this.#periodMs) return;
    this.#periodMs = periodMs;
    clearInterval(this.#heartbeat);
    this.#heartbeat = setInterval(
      () => this.#send({ $case: 'heartbeat', heartbeat: { periodMs: 0 } }),
      periodMs,
    );
  }

  /**
   * Forgets the tasks that are missing from a complete set, because they were removed while the node was disconnected.
   */
  #keepOnly(tasks: readonly { id: string }[], more: boolean): void {
    const whole = (this.#whole ??= new Set());
    for (const { id } of tasks) whole.add(id);
    if (more) return;
    this.#whole = undefined;
    for (const id of this.#tasks.keys()) if (!whole.has(id)) this.#forget(id);
  }

  #take(item: TaskItem): void {
    const task = this.#tasks.get(item.id) ?? { item, state: undefined, sinceMs: 0 };
    if (!this.#tasks.has(item.id)) this.#watcher.placed(item);
    this.#tasks.set(item.id, task);
    task.item = item;
    const { desiredState } = item;
    if (desiredState === 'ready') {
      // A successor in an update is prepared before the task that it replaces ends.
      if (task.state === undefined) this.#report(task, 'ready');
    } else if (desiredState === 'running' || desiredState === 'complete') {
      if (task.state === undefined || task.state === 'ready') this.#report(task, 'running');
    } else if (task.state !== 'shutdown' && task.state !== 'failed') this.#report(task, 'shutdown');
    this.#reportUptime(task);
  }

  /** Reports the task's uptime whenever it passes one of `reportAfterMs`, because a rollout waits for that. */
  #reportUptime(task: HeldTask): void {
    clearTimeout(task.uptimeTimer);
    if (this.#isDead || task.state !== 'running') return;
    const upMs = Date.now() - task.sinceMs;
    const open = (task.item.reportAfterMs ?? []).filter((ms) => ms > (task.upMs ?? 0));
    if (open.some((ms) => ms <= upMs)) {
      task.upMs = upMs;
      this.#reports.add(task);
      this.#tellSoon();
    }
    const later = open.filter((ms) => ms > upMs);
    if (later.length > 0)
      task.uptimeTimer = setTimeout(() => this.#reportUptime(task), Math.min(...later) - upMs).unref();
  }

  #forget(id: string): void {
    const task = this.#tasks.get(id);
    clearTimeout(task?.uptimeTimer);
    if (task?.state === 'running') this.running--;
    this.#tasks.delete(id);
  }

  #report(task: HeldTask, state: TaskState): void {
    if (task.state === 'running') {
      this.running--;
      task.upMs = Date.now() - task.sinceMs;
    }
    if (state === 'running') this.running++;
    task.state = state;
    task.sinceMs = Date.now();
    this.#reports.add(task);
    this.#tellSoon(state === 'failed' ? 0 : startWaitMs);
  }

  #tellSoon(waitMs = startWaitMs): void {
    this.#flush ??= setTimeout(() => {
      this.#flush = undefined;
      if (!this.isRegistered || this.#reports.size === 0) return;
      const reports = [...this.#reports].map(({ item, state, sinceMs, upMs }) =>
        json({ taskId: item.id, status: { state, atMs: sinceMs, message: state, upMs } }),
      );
      this.#reports.clear();
      this.#send({ $case: 'statuses', statuses: { reports } });
    }, waitMs);
  }
}

/** Returns the size of the payloads, without the IDs and other fields around them. */
function bytesOf({ put, changes, packed }: session.Assignment): number {
  const bodies = [...put.map(({ body }) => body), ...changes, ...packed];
  return bodies.reduce((sum, { length }) => sum + length, 0);
}

function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}
