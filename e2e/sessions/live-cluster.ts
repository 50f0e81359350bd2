/**
 * A test cluster of managers and agents that use real gRPC and mutual TLS on loopback. It implements only what concerns
 * certificates. All managers share one store, and the test controls the clock.
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '#libs/concurrency/testing';
import { EnxameError, supportedFeatures, type ClusterEvent, type NodeConfig, type NodeId } from '#libs/model';
import {
  certificateLifeMsMin,
  checkCertificateRequest,
  createCertificateRequest,
  issueNodeCertificate,
  readNodeIdentity,
  writeNodeIdentity,
  type NodeIdentity,
  type RootCa,
} from '#libs/pki';
import { RpcServer, type ServerTls } from '#libs/rpc';
import { CertificateRenewer } from '../../apps/agent/src/node/certificate-renewer.js';
import { obtainIdentity, type IdentityOptions } from '../../apps/agent/src/node/identity.js';
import { FollowedCluster } from '../../apps/agent/src/session/followed-cluster.js';
import { KnownManagers } from '../../apps/agent/src/session/known-managers.js';
import { SessionClient } from '../../apps/agent/src/session/session-client.js';
import { certificateService } from '../../apps/manager/src/cluster/membership/certificate-service.js';
import { Membership } from '../../apps/manager/src/cluster/membership/membership.js';
import { RotationReconciler } from '../../apps/manager/src/cluster/rotation/rotation-reconciler.js';
import { SessionServer } from '../../apps/manager/src/cluster/sessions/session-server.js';
import { MemoryStore } from '../../apps/manager/src/cluster/sessions/testing/memory-store.js';

export const lookIntervalMs = 5;
const deadlineMs = 10_000;
const signerWaitMs = 2_000;
const log = (): void => undefined;
const random = { bytes: (length: number) => randomBytes(length), fraction: () => 0.5 };

export class LiveAgent {
  readonly renewer: CertificateRenewer;
  readonly #client: SessionClient;
  /** The numbers of sessions that have begun and ended. */
  begun = 0;
  ended = 0;
  renewals = 0;
  lastRefusal: EnxameError | undefined;

  constructor(options: IdentityOptions, identity: NodeIdentity, port: number) {
    this.renewer = new CertificateRenewer(options, identity, () => {
      this.renewals += 1;
      this.#client.tlsChanged();
    });
    this.#client = new SessionClient({
      managers: new KnownManagers([{ nodeId: '', address: `127.0.0.1:${port}` }], 0),
      followed: new FollowedCluster({ restoredAtMs: 0, keep: () => undefined }),
      identity: () => this.renewer.identity,
      address: '127.0.0.1',
      enginePort: 2378,
      describe: () => ({
        hostname: 'host',
        platform: { os: 'linux', architecture: 'x86_64' },
        resources: { nanoCpus: 1, memoryBytes: 1 },
        engine: { version: '1', labels: {} },
        features: [...supportedFeatures],
      }),
      appliedGeneration: () => 0,
      statuses: () => [],
      images: () => ({ images: [], tags: [], listsTags: true }),
      claims: () => [],
      startFault: () => undefined,
      onAssignment: () => undefined,
      onDirectives: ({ wantedTls, unlockKey }) => {
        if (unlockKey !== undefined) this.renewer.seal(unlockKey || undefined);
        if (wantedTls !== undefined) this.renewer.follow(wantedTls);
      },
      onUnknownTasks: () => undefined,
      onConnection: (connected) => (connected ? this.begun++ : this.ended++),
      onRefusal: (error) => (this.lastRefusal = error),
      fraction: () => 0.5,
      log,
    });
  }

  get id(): NodeId {
    return this.renewer.identity.identity.nodeId;
  }

  start(): void {
    this.renewer.start();
    void this.renewer.findTrust();
    this.#client.start();
  }

  stop(): void {
    this.renewer.stop();
    this.#client.stop();
  }
}

export class LiveCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'enxame-live-'));
  readonly store: MemoryStore;
  readonly agents: LiveAgent[] = [];
  readonly managers: Membership[] = [];
  readonly events: ClusterEvent[] = [];
  /** How far the cluster's clock is ahead of the real clock. */
  aheadMs = 0;
  port = 0;
  /** The number of connection attempts so far, including those that `holdSessions` is blocking. */
  waiting = 0;
  #held: Promise<void> | undefined;
  #rpc: RpcServer | undefined;
  #sessions: SessionServer | undefined;
  #renewer: RotationReconciler | undefined;
  #term = 0;

  constructor() {
    this.store = new MemoryStore(() => this.nowMs());
  }

  readonly nowMs = (): number => Date.now() + this.aheadMs;

  /** Starts the first manager, which becomes the leader and serves RPCs. */
  async start(): Promise<void> {
    this.port = await freePort();
    const first = this.#membership('r1', undefined);
    await first.lead();
    first.start();
    await first.lead();
    this.#rpc = new RpcServer({ tls: first.tls(), services: [certificateService(first), this.#service()] });
    first.onCredentials((tls) => this.#rpc?.replaceCredentials(tls));
    await this.#rpc.listen({ host: '127.0.0.1', port: this.port });
    await this.lead();
  }

  /** Simulates a new leader, which takes over with no state except the store. */
  async lead(): Promise<void> {
    void this.#renewer?.stop();
    this.#sessions?.stop();
    const membership = this.managers[0];
    if (membership === undefined) throw new Error('no manager');
    const { store } = this;
    const clock = { nowMs: this.nowMs };
    this.#sessions = new SessionServer({
      store,
      membership,
      leaders: { whenKnown: async () => undefined },
      telemetry: { ...silentTelemetry, publishEvent: (event) => this.events.push(event) },
      clock,
      log,
    });
    this.#renewer = new RotationReconciler({ store, random, clock, log });
    await this.#sessions.start(++this.#term, new AbortController().signal);
    this.#renewer.start();
  }

  /** Blocks new sessions from registering until the returned function is called. */
  holdSessions(): () => void {
    let release = (): void => undefined;
    this.#held = new Promise((resolve) => {
      release = resolve;
    });
    return release;
  }

  /** Forwards each call to the current leader's session server, because the RPC server outlives leader changes. */
  #service() {
    const current = (): SessionServer => {
      if (this.#sessions === undefined) throw new Error('nobody leads');
      return this.#sessions;
    };
    const { definition } = new SessionServer({
      store: this.store,
      membership: this.managers[0]!,
      leaders: { whenKnown: async () => undefined },
      telemetry: silentTelemetry,
      clock: { nowMs: this.nowMs },
      log,
    }).service();
    const connect = async (call: unknown): Promise<void> => {
      this.waiting += 1;
      await this.#held;
      const { implementation } = current().service();
      (implementation['connect'] as (call: unknown) => unknown)(call);
    };
    return { definition, implementation: { connect } as never };
  }

  #membership(raftId: string, nodeIdentity: NodeIdentity | undefined): Membership {
    const membership = new Membership({
      store: this.store,
      config: this.#config('init'),
      raftId,
      ...(nodeIdentity === undefined ? {} : { nodeIdentity }),
      current: () => Promise.resolve(),
      clock: { nowMs: this.nowMs },
      random,
      log,
      signerWaitMs,
      renewalLookIntervalMs: lookIntervalMs,
    });
    this.managers.push(membership);
    return membership;
  }

  async addAgent(name: string, role: 'worker' | 'manager' = 'worker'): Promise<LiveAgent> {
    const options = this.#identityOptions(name, role);
    const agent = new LiveAgent(
      options,
      await obtainIdentity(options, AbortSignal.timeout(deadlineMs)),
      this.port,
    );
    this.agents.push(agent);
    agent.start();
    await eventually(`${name} registers`, () => agent.begun === 1);
    return agent;
  }

  /** Adds the agent on the first manager's node. */
  async addFirstAgent(): Promise<LiveAgent> {
    const [membership] = this.managers;
    const options = this.#identityOptions('first', 'manager');
    const { keyPem, requestPem } = await createCertificateRequest();
    const issued = await membership!.issueLocal(requestPem);
    const agent = new LiveAgent(
      options,
      writeNodeIdentity(options.config.stateDir, { keyPem, ...issued }),
      this.port,
    );
    this.agents.push(agent);
    agent.start();
    await eventually('the first agent registers', () => agent.begun === 1);
    return agent;
  }

  /** Adds a manager process to a node whose agent is already running. */
  async addManager(agent: LiveAgent, raftId: string): Promise<Membership> {
    await this.store.propose([
      {
        op: 'patch',
        table: 'nodes',
        id: agent.id,
        fields: { manager: { raftId, address: '127.0.0.1:1', reachability: 'reachable' } },
      },
    ]);
    const membership = this.#membership(raftId, agent.renewer.identity);
    membership.start();
    return membership;
  }

  /**
   * Writes an expired identity to `stateDir`, as if the agent had been off for longer than its certificate's lifetime.
   */
  async expire({ renewer }: LiveAgent, ca: RootCa, stateDir: string): Promise<NodeIdentity> {
    const { identity } = renewer.identity;
    const { keyPem, requestPem } = await createCertificateRequest();
    const request = await checkCertificateRequest(requestPem);
    const nowMs = this.nowMs() - 2 * certificateLifeMsMin;
    const certificatePem = await issueNodeCertificate({ ca, request, identity, nowMs, lifeMs: 0 });
    const pems = { keyPem, certificatePem, rootCertificatePem: ca.certificatePem };
    return writeNodeIdentity(stateDir, pems);
  }

  /** Restarts the manager process of this agent's node with an expired certificate. */
  async restartExpired(agent: LiveAgent, raftId: string, ca: RootCa): Promise<Membership> {
    return this.#membership(raftId, await this.expire(agent, ca, join(this.folder, 'expired')));
  }

  /** Gives the leader's cluster port a newly issued certificate. */
  async reissue(): Promise<void> {
    const { keyPem, requestPem } = await createCertificateRequest();
    this.#rpc?.replaceCredentials({ keyPem, ...(await this.managers[0]!.issueLocal(requestPem)) });
  }

  tlsOf(manager: number): ServerTls {
    return this.managers[manager]!.tls();
  }

  /** Reads the identity that an agent would find after a restart. */
  identityOnDisk(name: string): NodeIdentity | undefined {
    return readNodeIdentity(join(this.folder, name));
  }

  #identityOptions(name: string, role: 'worker' | 'manager'): IdentityOptions {
    return {
      config: this.#config('join', { stateDir: join(this.folder, name), nodeName: name }, role),
      managers: () => [`127.0.0.1:${this.port}`],
      nowMs: this.nowMs,
      fraction: () => 0.5,
      log,
      renewalLookIntervalMs: lookIntervalMs,
    };
  }

  identityOptions(name: string): IdentityOptions {
    return this.#identityOptions(name, 'worker');
  }

  #config(kind: 'init' | 'join', more: Partial<NodeConfig> = {}, role: 'worker' | 'manager' = 'worker') {
    const membership =
      kind === 'init'
        ? { kind, addressPools: ['10.64.0.0/10'], subnetSize: 16, dataPathPort: 4789 }
        : {
            kind,
            token: this.store.view().cluster?.joinTokens[role] ?? '',
            remoteAddresses: [`127.0.0.1:${this.port}`],
          };
    const own = { nodeName: 'n1', address: '127.0.0.1', clusterPort: this.port, enginePort: 2378 };
    const config = { ...own, membership, ...more };
    return config as NodeConfig;
  }

  async stop(): Promise<void> {
    for (const agent of this.agents) agent.stop();
    void this.#renewer?.stop();
    this.#sessions?.stop();
    for (const manager of this.managers) manager.stop();
    await this.#rpc?.close();
    rmSync(this.folder, { recursive: true });
  }
}

const silentTelemetry = { publishEvent: (_event: ClusterEvent) => undefined };

export async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => server.close(resolve));
  return port;
}
