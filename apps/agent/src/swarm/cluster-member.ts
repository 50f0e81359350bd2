/**
 * A node's membership of a cluster, from its first certificate on: the session, the engine port for other nodes, and
 * the manager process while the node's certificate has the manager role.
 */
import { untilAborted } from '#libs/concurrency';
import {
  eventsDirectory,
  describeError,
  managerLockedFile,
  recoveryFile,
  restoredFile,
  unfinishedRestoreFile,
  type NodeConfig,
  type NodeId,
} from '#libs/model';
import {
  readStoredIdentity,
  storageKeysFile,
  type ManagerRoster,
  type NodeIdentity,
  type NodeRole,
} from '#libs/pki';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { engineVersion } from '#libs/configuration';
import type { EngineIdentity } from '../engine/front-door/peer.js';
import type { ManagerPeer } from '../node/cluster-access.js';
import type { NodeStatus } from '../node/node-status.js';
import { describeNode } from '../node/description.js';
import { CertificateRenewer } from '../node/certificate-renewer.js';
import { obtainIdentity } from '../node/identity.js';
import type { ManagerProcess } from '../node/manager-process.js';
import { readManagerFailure } from '../node/manager-socket.js';
import { clockMessage, refusalMessage } from '../node/refusal-messages.js';
import { untilManagerSeals, type ObtainedIdentity } from '../node/own-manager.js';
import { ClusterConnection, type ClusterConnectionOptions } from '../session/cluster-connection.js';
import type { NodeDirectives } from '../session/session-options.js';
import type { KnownManagers } from '../session/known-managers.js';

export interface ClusterMemberOptions
  extends Omit<ClusterConnectionOptions, 'identity' | 'description' | 'sessionBegun' | 'onDirectives'> {
  /** Configuration with the address and membership that this node has in its cluster. */
  config: NodeConfig;
  managers: KnownManagers;
  manager: ManagerProcess;
  /** Opens the engine port for other nodes, or updates its certificate. */
  useIdentity(identity: EngineIdentity): Promise<void>;
  /** How long a first join may take without reaching any manager. If absent, there is no limit. */
  joinWaitMsMax?: number;
  /**
   * Called if the certificate expires while the node is running. The node must then reconnect to its cluster as it does
   * at startup.
   */
  expired(): void;
  /** Called to save the list of managers and the roster when either changes. */
  keepManagers(peers: readonly ManagerPeer[], roster: ManagerRoster): void;
}

const answerPollMs = 50;

export class ClusterMember {
  readonly #options: ClusterMemberOptions;
  readonly #stopping = new AbortController();
  readonly #inSession = new AbortController();
  #renewer: CertificateRenewer | undefined;
  #connection: ClusterConnection | undefined;
  #error: string | undefined;
  /** Why the node has no certificate yet. */
  #waitsFor: string | undefined;
  #managing = false;
  /** The unlock key with which the leader wants this node's key sealed. Empty means unsealed. */
  #toSeal: string | undefined;
  #sealing = new AbortController();
  /** Serializes role changes. */
  #turn: Promise<void> = Promise.resolve();

  constructor(options: ClusterMemberOptions) {
    this.#options = options;
  }

  /** Aborts when the first session has begun. */
  get inSession(): AbortSignal {
    return this.#inSession.signal;
  }

  /** Undefined until the node has a certificate. */
  get connection(): ClusterConnection | undefined {
    return this.#connection;
  }

  get roster(): ManagerRoster {
    return this.#options.managers.roster;
  }

  get nodeId(): NodeId | undefined {
    return this.#renewer?.identity.identity.nodeId;
  }

  /**
   * Resolves when the node is connected to its cluster and its manager, if it has one, is responding. Rejects on
   * permanent errors. Temporary ones are retried until `stop()`.
   */
  async start(): Promise<void> {
    const { config, log, manager } = this.#options;
    try {
      if (this.#begunAsManager()) this.#startManager();
      const identity = await obtainIdentity(this.#identityOptions(), this.#stopping.signal);
      await this.#enter(identity);
      await this.#turn;
      while (this.#managing && !(await manager.isAnswering())) {
        await sleep(answerPollMs, undefined, { signal: this.#stopping.signal });
      }
      await untilAborted(AbortSignal.any([this.inSession, this.#stopping.signal]));
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      this.#error = describeError(error);
      log('error', 'this node cannot connect to its cluster', { error, address: config.address });
      throw error;
    }
  }

  status(): NodeStatus {
    const { config, managers } = this.#options;
    const held = this.#renewer?.identity;
    const identity = held?.identity;
    const common = { address: config.address, managers: [...managers.peers] };
    if (this.#managing && existsSync(managerLockedFile(config))) {
      return {
        ...common,
        state: 'locked',
        role: 'manager',
        nodeId: identity?.nodeId ?? readStoredIdentity(config.stateDir)?.facts.identity.nodeId ?? '',
      };
    }
    if (held) {
      const { nodeId, role } = held.identity;
      const refusal = this.#connection?.refusal;
      const failure = this.inSession.aborted ? undefined : readManagerFailure(config)?.message;
      // `status` is called for every request, and parsing certificates is slow.
      const nowMs = this.#options.nowMs();
      const isSuspect = refusal !== undefined || nowMs < held.notBeforeMs;
      const error =
        (isSuspect ? clockMessage(held, refusal, nowMs) : undefined) ??
        (refusal === undefined ? (failure ?? this.#connection?.startFault) : refusalMessage(refusal, role));
      return { ...common, state: 'active', nodeId, role, ...(error === undefined ? {} : { error }) };
    }
    if (this.#error !== undefined) return { ...common, state: 'error', error: this.#error };
    const why = this.#waitsFor === undefined ? {} : { error: this.#waitsFor };
    return { ...common, state: 'pending', role: this.#begunAsManager() ? 'manager' : 'worker', ...why };
  }

  /**
   * Disconnects from the cluster. Containers, the kernel's network configuration and the manager process are left as
   * they are.
   */
  stop(): void {
    this.#stopping.abort();
    this.#renewer?.stop();
    this.#connection?.stop();
  }

  /** Like `stop()`, but first tells the leader that the node is leaving the cluster or shutting down. */
  async leave(): Promise<void> {
    await this.#connection?.farewell();
    this.stop();
  }

  #identityOptions() {
    const { managers, network, followed } = this.#options;
    return {
      ...this.#options,
      managers: () => managers.addresses(),
      refuseServer: managers.refuseServer,
      linkKey: () => network.links.publicKey,
      waitsFor: (reason: string) => (this.#waitsFor = reason),
      trustFound: () => this.#restartManager(),
      isFollowed: (restoredAtMs: number) => followed.isSame(restoredAtMs),
    };
  }

  async #enter(identity: ObtainedIdentity): Promise<void> {
    const { config, log } = this.#options;
    const renewer = new CertificateRenewer(this.#identityOptions(), identity, (renewed) => {
      this.#useIdentity(renewed).catch((error: unknown) =>
        log('error', 'cannot start using the renewed certificate for connections from other nodes', {
          error,
        }),
      );
      this.#takeRole(renewed.identity.role);
      this.#connection?.tlsChanged();
    });
    await this.#useIdentity(identity);
    renewer.start();
    void renewer.findTrust();
    this.#renewer = renewer;
    this.#takeRole(identity.identity.role);
    this.#connection = new ClusterConnection({
      ...this.#options,
      identity: renewer,
      description: describeNode(config, engineVersion),
      sessionBegun: () => this.#inSession.abort(),
      onDirectives: (directives) => this.#follow(directives),
    });
    this.#connection.start();
  }

  #useIdentity(identity: NodeIdentity): Promise<void> {
    const { address, enginePort } = this.#options.config;
    return this.#options.useIdentity({
      ...identity,
      clusterId: identity.identity.clusterId,
      address,
      port: enginePort,
    });
  }

  #follow({ role, managersChanged, wantedTls, unlockKey }: NodeDirectives): void {
    const { managers, log } = this.#options;
    if (managersChanged) this.#options.keepManagers(managers.peers, managers.roster);
    if (!this.#renewer) return;
    if (unlockKey !== undefined) this.#seal(unlockKey);
    if (this.#renewer.identity.identity.role !== role) {
      log('info', "this node's role has changed; requesting a new certificate", { role });
      void this.#renewer.renewNow();
    } else if (wantedTls !== undefined) this.#renewer.follow(wantedTls);
  }

  /** Seals the node's private key with this unlock key, or unseals it if that is empty. Cancels any pending sealing. */
  #seal(unlockKey: string): void {
    const renewer = this.#renewer;
    if (unlockKey === this.#toSeal) return;
    this.#toSeal = unlockKey;
    this.#sealing.abort();
    this.#sealing = new AbortController();
    if (unlockKey === '') {
      renewer?.seal(undefined);
      return;
    }
    const signal = AbortSignal.any([this.#sealing.signal, this.#stopping.signal]);
    untilManagerSeals(this.#identityOptions(), unlockKey, signal).then(
      () => renewer?.seal(unlockKey),
      // The sealing was cancelled, because another key is wanted by now or the node is leaving.
      () => undefined,
    );
  }

  #takeRole(role: NodeRole): void {
    this.#turn = this.#turn
      .then(() => (role === 'manager' ? this.#startManager() : this.#endManager()))
      .catch((error: unknown) =>
        this.#options.log('error', `cannot change this node's role to ${role}`, { error }),
      );
  }

  #startManager(): void {
    if (this.#managing || this.#stopping.signal.aborted) return;
    this.#managing = true;
    const { config, manager, managers } = this.#options;
    // A node with an identity already belongs to a cluster, so its manager must join that one and never create another.
    const remoteAddresses = managers.addresses();
    const membership =
      readStoredIdentity(config.stateDir) === undefined
        ? config.membership
        : ({ kind: 'join', token: '', remoteAddresses } as const);
    manager.start({ ...config, membership });
  }

  /**
   * A manager that missed a root rotation trusts no other manager, so it cannot get the new root by Raft. A restart reads
   * it from disk.
   */
  #restartManager(): void {
    this.#turn = this.#turn.then(async () => {
      if (!this.#managing) return;
      await this.#options.manager.stop();
      this.#managing = false;
      this.#startManager();
    });
  }

  /** Called when a forced new cluster is up, so that the manager's next start does not force it again. */
  endForcing(): void {
    const { forceNewCluster: _done, ...config } = this.#options.config;
    this.#options.manager.configure({
      ...config,
      membership: { kind: 'join', token: '', remoteAddresses: [] },
    });
  }

  async #endManager(): Promise<void> {
    const { config, manager } = this.#options;
    // Check the disk too, because an earlier run may have exited after getting its worker certificate but before this
    // cleanup.
    if (!this.#managing && !hasManagerState(config.stateDir)) return;
    this.#managing = false;
    await manager.stop();
    // A member that was removed from the Raft group cannot rejoin with its old ID.
    removeManagerState(config.stateDir);
  }

  /** True if the node has a manager's certificate or, before it has any certificate, if it is creating the cluster. */
  #begunAsManager(): boolean {
    const { config } = this.#options;
    const stored = readStoredIdentity(config.stateDir);
    return stored ? stored.facts.identity.role === 'manager' : config.membership.kind === 'init';
  }
}

/** Files that a manager of this node writes. */
const managerState = ['raft', 'raft-id', 'raft-peers.json', 'manager.json', storageKeysFile] as const;

function hasManagerState(stateDir: string): boolean {
  return managerState.some((name) => existsSync(join(stateDir, name)));
}

/** The manager process must have ended. */
function removeManagerState(stateDir: string): void {
  // `managerState` omits the events directory, because one that was left behind must not block a join.
  for (const name of [eventsDirectory, ...managerState])
    rmSync(join(stateDir, name), { recursive: true, force: true });
}

/** The files, other than `swarm.json`, whose presence shows that the node has data of a cluster. */
const memberState = [...managerState, 'certificates', 'tasks', unfinishedRestoreFile, restoredFile] as const;

export function memberStateIn(stateDir: string): string[] {
  return memberState.filter((name) => existsSync(join(stateDir, name)));
}

export function removeMemberState(stateDir: string): void {
  for (const name of [eventsDirectory, recoveryFile, ...memberState])
    rmSync(join(stateDir, name), { recursive: true, force: true });
}
