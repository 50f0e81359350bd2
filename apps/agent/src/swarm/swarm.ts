/**
 * `docker swarm init`, `join` and `leave` on this node, one at a time. The new state is saved to disk before the node
 * acts on it, so that a restart at any moment continues the operation.
 */
import { Turns } from '#libs/concurrency';
import {
  EnxameError,
  invalidArgument,
  joinHostPort,
  swarmLocked,
  type FaultDomain,
  type FaultDomains,
  type NodeConfig,
} from '#libs/model';
import { parseJoinToken, type ManagerRoster } from '#libs/pki';
import type { NodeStatus } from '../node/node-status.js';
import { notInSwarm } from '../node/identity.js';
import type { Log } from '#libs/log';
import type { ManagerProcess } from '../node/manager-process.js';
import { readManagerFailure } from '../node/manager-socket.js';
import {
  addressesOf,
  parseRemoteAddress,
  resolveClusterAddress,
  resolveDataPathAddress,
  type Interfaces,
} from './addresses.js';
import { memberStateIn, removeMemberState, type ClusterMember } from './cluster-member.js';
import { initMembership } from './init-request.js';
import { leaveWarning, volumesWarning } from './leave-messages.js';
import type { ManagerApi } from './manager-api.js';
import { readSwarmState, writeSwarmState, type SwarmState } from './swarm-file.js';
import type { SwarmInitDto, SwarmJoinDto } from '../engine/front-door/swarm-requests.dto.js';
import { setTimeout as sleep } from 'node:timers/promises';

export interface SwarmOptions {
  config: NodeConfig;
  manager: ManagerProcess;
  managerApi: ManagerApi;
  /** Creates the cluster member, without starting it. */
  member(state: SwarmState, options: { joinWaitMsMax?: number }): ClusterMember;
  interfaces(): Interfaces;
  /** Returns whether any interface currently has the address. */
  hasAddress(address: string): boolean;
  /**
   * Returns the address of the machine's current default route, or the configured address. Undefined if there is none.
   * `before` asks for an address of the same family.
   */
  machineAddress(before?: string): string | undefined;
  /** Finds an address pool for the networks of a new cluster. */
  findAddressPool(): string;
  /** Makes the node's network use this underlay address. */
  useAddress(address: string, advertisedAddress?: string): void;
  /** Whether the kernel has WireGuard, for encrypted links to other nodes. */
  hasWireGuard(): boolean;
  /** Closes the engine port for other nodes. */
  closeEnginePort(): Promise<void>;
  /** Lets the automatic standbys take over this node's volumes without a loss. Throws if they do not, unless forced. */
  handOverVolumes(force: boolean): Promise<void>;
  leavingVolumes(): string[];
  /** Removes what the cluster has put on this node: the containers of its tasks and its networks. */
  clearWorkload(): Promise<void>;
  log: Log;
  /** The membership runs in its own fault domain. After a fault, the node reconnects to its cluster. */
  faults: FaultDomains;
}

/** Docker's timeout for `swarm init` and `join`. The join continues in the background after it. */
const readyWaitMs = 20_000;
/**
 * The extra wait for `swarm init`. It depends on no other machine, so unless the manager has failed, this one is just
 * slow.
 */
const slowInitWaitMs = 160_000;
const unreachableWaitMs = 5_000;
const addressWatchMs = 2_000;
/** Delay between a fault in the membership's domain and the next attempt to join. */
const faultPauseMs = 1_000;

const alreadyIn =
  'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.';
const notManager =
  'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.';
const locked =
  'Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.';
const joinGoesOn =
  'Timeout was reached before node joined. The attempt to join the swarm will continue in the background. Use the "docker info" command to see the current swarm status of your node.';

/** The request has timed out, but the node keeps trying. */
class StillJoining extends EnxameError {}

export class Swarm {
  readonly #options: SwarmOptions;
  #state: SwarmState;
  #member: ClusterMember | undefined;
  /** Runs init, join, leave and address changes one at a time. */
  readonly #turns = new Turns();
  readonly #stopping = new AbortController();
  /** True while the node belongs to a cluster but has no usable address. */
  #isWaiting = false;

  constructor(options: SwarmOptions) {
    this.#options = options;
    this.#state = readSwarmState(options.config);
  }

  /** Resumes the saved membership, or else follows the configuration. */
  start(): void {
    this.#watchAddress();
    if (this.#state.membership.kind === 'none') {
      if (this.#state.leaving) this.#endLeaving();
      return;
    }
    if (this.#presentAddress() === undefined) {
      this.#isWaiting = true;
      this.#options.log('warn', "waiting for this node's address to appear on a network interface", {
        address: this.#state.address,
      });
      return;
    }
    this.#followAddress();
    this.#begin({}).catch(() => undefined);
  }

  /**
   * Returns the node's current address: the one that its cluster knows if the machine still has it, and otherwise the
   * machine's.
   */
  #presentAddress(): string | undefined {
    const { hasAddress, machineAddress } = this.#options;
    if (hasAddress(this.#state.address)) return this.#state.address;
    const address = machineAddress(this.#state.address);
    return address !== undefined && hasAddress(address) ? address : undefined;
  }

  /**
   * Polls for address changes. An address may appear long after the agent starts, or change while it runs, through
   * DHCP, cabling or manual configuration.
   */
  #watchAddress(): void {
    const timer = setInterval(() => {
      if (this.#hasNewAddress()) void this.#turns.take(() => this.#moveToAddress());
    }, addressWatchMs);
    timer.unref();
    this.#stopping.signal.addEventListener('abort', () => clearInterval(timer));
  }

  #hasNewAddress(): boolean {
    const address = this.#presentAddress();
    if (address === undefined || this.#stopping.signal.aborted) return false;
    return this.#isWaiting || (this.#member !== undefined && address !== this.#state.address);
  }

  async #moveToAddress(): Promise<void> {
    // Check again, because an init, join or leave may have run meanwhile.
    if (!this.#hasNewAddress()) return;
    this.#isWaiting = false;
    if (this.#member !== undefined) {
      this.#member.stop();
      // The manager and the engine port are listening on the old address.
      await this.#options.manager.stop();
      await this.#options.closeEnginePort();
    }
    this.#followAddress();
    this.#begin({}).catch(() => undefined);
  }

  /** Finishes an interrupted leave. A failure is retried at the next start, and the node works in the meantime. */
  #endLeaving(): void {
    this.#turns
      .take(() => this.#leave())
      .catch((error: unknown) => {
        this.#options.log('error', 'cannot finish leaving the cluster', { error });
      });
  }

  /**
   * If the machine's address has changed, updates the saved state so that the node rejoins its cluster at the new
   * address.
   */
  #followAddress(): void {
    const { interfaces, log } = this.#options;
    const own = addressesOf(interfaces());
    const { address, dataPathAddress, ...state } = this.#state;
    const { clusterPort } = state;
    if (dataPathAddress !== undefined && !own.includes(dataPathAddress) && own.length > 0) {
      log(
        'warn',
        'the data path address is no longer assigned to this machine; using the advertise address instead',
        { address: dataPathAddress },
      );
      this.#keep({ ...state, address });
    }
    const now = this.#presentAddress();
    if (now === undefined || now === address) return;
    log('warn', "this node's address has changed", { before: address, now });
    // Update this node's own entry too, or a cluster's only manager would look for itself at its old address.
    const managers = this.#state.managers.map((manager) =>
      manager.address === joinHostPort(address, clusterPort)
        ? { ...manager, address: joinHostPort(now, clusterPort) }
        : manager,
    );
    this.#keep({ ...this.#state, address: now, managers });
  }

  /** Reconnects to the cluster as at startup, without restarting the agent. */
  rejoin(): void {
    void this.#turns.take(async () => {
      if (this.#member === undefined) return;
      this.#member.stop();
      this.#begin({}).catch(() => undefined);
    });
  }

  get member(): ClusterMember | undefined {
    return this.#member;
  }

  status(): NodeStatus {
    if (this.#isWaiting) {
      const error = `waiting for this node's address ${this.#state.address} to appear on a network interface`;
      return { state: 'pending', managers: [], error };
    }
    return this.#member?.status() ?? { state: 'inactive', managers: [] };
  }

  /** Stops the session and the address polling. The node stays a member of its cluster. */
  stop(): void {
    this.#stopping.abort();
    this.#member?.stop();
  }

  /** Resolves with the id of this node. */
  init(request: SwarmInitDto): Promise<string> {
    return this.#turns.take(async () => {
      // As in Docker, `--force-new-cluster` on a node without a cluster is an ordinary init.
      if (request.ForceNewCluster === true && this.#member !== undefined) {
        return this.#forceNewCluster(request);
      }
      this.#requireInactive();
      const { findAddressPool, config } = this.#options;
      const membership = initMembership(request, findAddressPool, config.encryption);
      if (membership.encryption === 'on' && !this.#options.hasWireGuard())
        throw new EnxameError(
          'failed-precondition',
          'encryption of all traffic between nodes needs WireGuard, which this node does not have. ' +
            'Install wireguard-tools and the WireGuard kernel module, then restart enxame',
        );
      await this.#joinCluster({ membership, ...this.#clusterAddress(request), managers: [] }, {});
      try {
        await this.#options.managerApi.adjust(request);
      } catch (error) {
        // Undo the init if the requested settings cannot be applied.
        await this.#leave();
        throw error;
      }
      return this.status().nodeId ?? '';
    });
  }

  join(request: SwarmJoinDto): Promise<void> {
    return this.#turns.take(async () => {
      this.#requireInactive();
      parseJoinToken(request.JoinToken);
      const remoteAddresses = request.RemoteAddrs.map(parseRemoteAddress);
      // On a dual-stack machine, use the address family that reaches the managers.
      const wayIn = remoteAddresses.find((remote) => remote.startsWith('['));
      const place = this.#clusterAddress(request, this.#options.machineAddress(wayIn));
      const own = joinHostPort(place.address, place.clusterPort);
      if (remoteAddresses.includes(own)) {
        throw invalidArgument(
          `invalid remoteAddr "${own}": this is the node's own address. Use the address of a manager in the cluster`,
        );
      }
      await this.#joinCluster(
        {
          membership: {
            kind: 'join',
            token: request.JoinToken,
            remoteAddresses,
            ...(request.Availability ? { availability: request.Availability } : {}),
          },
          ...place,
          managers: remoteAddresses.map((remote) => ({ nodeId: '', address: remote })),
        },
        { joinWaitMsMax: unreachableWaitMs },
      );
      const { role, nodeId } = this.status();
      if (role === 'manager' && nodeId !== undefined) await this.#options.managerApi.untilVoting(nodeId);
    });
  }

  leave(force: boolean): Promise<void> {
    return this.#turns.take(async () => {
      const { state, role } = this.status();
      if (state === 'inactive') throw new EnxameError('not-manager', notInSwarm);
      if (state === 'locked' && !force) throw new EnxameError('not-manager', locked);
      if (role === 'manager' && !force) {
        const warning = leaveWarning(await this.#options.managerApi.countManagers());
        throw new EnxameError('not-manager', warning + volumesWarning(this.#options.leavingVolumes()));
      }
      // Hand over the volumes before resigning, because a demotion that leaves two managers ends the automatic
      // failover.
      await this.#options.handOverVolumes(force);
      if (role === 'manager' && state === 'active') await this.#options.managerApi.resign(this.status());
      await this.#leave();
    });
  }

  #requireInactive(): void {
    if (this.#member !== undefined || this.#isWaiting) throw new EnxameError('not-manager', alreadyIn);
    const { stateDir } = this.#options.config;
    const present = memberStateIn(stateDir);
    if (present.length === 0) return;
    throw new EnxameError(
      'failed-precondition',
      `${stateDir} contains cluster data (${present.join(', ')}), but this node is not in a cluster. Either a ` +
        'restore was interrupted, or the data was copied here. Restore again, or delete the data',
    );
  }

  #clusterAddress(
    request: SwarmInitDto | SwarmJoinDto,
    usual = this.#options.machineAddress(),
  ): Pick<SwarmState, 'address' | 'clusterPort' | 'dataPathAddress'> {
    const { config, interfaces } = this.#options;
    const chosen = resolveClusterAddress(
      { listen: request.ListenAddr ?? '', advertise: request.AdvertiseAddr ?? '' },
      { address: usual ?? config.address, interfaces: interfaces() },
    );
    if (chosen.port === config.enginePort) {
      throw invalidArgument(
        `port ${chosen.port} is reserved for API requests between nodes. Choose another port`,
      );
    }
    const dataPathAddress = resolveDataPathAddress(request.DataPathAddr ?? '', {
      address: chosen.address,
      interfaces: interfaces(),
    });
    return { address: chosen.address, clusterPort: chosen.port, dataPathAddress };
  }

  /** Joins or creates the cluster. If that fails, the node leaves it again. After a mere timeout, it keeps trying. */
  async #joinCluster(state: SwarmState, options: { joinWaitMsMax?: number }): Promise<void> {
    this.#keep(state);
    try {
      const ready = this.#begin(options);
      await withDeadline(ready, readyWaitMs).catch((error: unknown) => {
        if (state.membership.kind !== 'init' || readManagerFailure(this.#options.config) !== undefined)
          throw error;
        return withDeadline(ready, slowInitWaitMs);
      });
    } catch (error) {
      const isLate = error instanceof StillJoining;
      const failure = isLate ? readManagerFailure(this.#options.config) : undefined;
      if (isLate && failure === undefined) throw error;
      await this.#leave();
      throw failure === undefined
        ? error
        : new EnxameError(failure.code, `this node's manager cannot start: ${failure.message}`);
    }
  }

  #begin(options: { joinWaitMsMax?: number }): Promise<void> {
    const state = this.#state;
    this.#options.useAddress(state.dataPathAddress ?? state.address, state.address);
    const member = this.#options.member(state, options);
    this.#member = member;
    const domain: FaultDomain = {
      kind: 'membership',
      name: state.address,
      isOpen: () => this.#member === member,
      faulted: () => {
        setTimeout(() => this.#member === member && this.rejoin(), faultPauseMs);
      },
    };
    return this.#options.faults.contain(domain, () => member.start()).then(() => this.#endForcing(member));
  }

  /** Once the forced cluster is up, however long that took, makes the manager's next start an ordinary one. */
  #endForcing(member: ClusterMember): void {
    if (this.#state.forceNewCluster !== true || this.#member !== member || !member.inSession.aborted) return;
    const { forceNewCluster: _done, ...state } = this.#state;
    this.#keep(state);
    member.endForcing();
  }

  #keep(state: SwarmState): void {
    writeSwarmState(this.#options.config.stateDir, state);
    this.#state = state;
  }

  /** Records that the node now follows a cluster that was restored from a backup at this time. */
  follow(restoredAtMs: number): void {
    this.#keep({ ...this.#state, restoredAtMs });
  }

  keepManagers(managers: SwarmState['managers'], roster: ManagerRoster): void {
    this.#keep({ ...this.#state, managers, roster });
  }

  async #leave(): Promise<void> {
    const { config, manager, log } = this.#options;
    const member = this.#member;
    // Save this state first. After a restart, the node is then in no cluster, whatever files are left.
    const state: SwarmState = {
      membership: { kind: 'none' },
      address: config.address,
      clusterPort: config.clusterPort,
      managers: [],
    };
    this.#keep({ ...state, leaving: true });
    this.#isWaiting = false;
    await member?.leave();
    await manager.stop();
    await this.#options.closeEnginePort();
    await this.#options.clearWorkload();
    removeMemberState(config.stateDir);
    this.#keep(state);
    this.#member = undefined;
    this.#options.useAddress(config.address);
    log('info', 'this node has left its cluster');
  }

  /**
   * Recovers from a permanent loss of quorum. This manager continues alone, with everything in its log, at the address
   * in the request. The operation survives a restart.
   */
  async #forceNewCluster(request: SwarmInitDto): Promise<string> {
    const { manager } = this.#options;
    const { state, role } = this.status();
    if (role !== 'manager') throw new EnxameError('not-manager', notManager);
    // Refuse a locked manager, which would start the new cluster only after an unlock, perhaps days later.
    if (state === 'locked') throw new EnxameError('not-manager', swarmLocked);
    const { membership, restoredAtMs, address: addressBefore, dataPathAddress: dataPathBefore } = this.#state;
    const place = this.#clusterAddress(request, addressBefore);
    // Keep the data path address, unless the request sets another one or the node's address changes.
    if (!request.DataPathAddr && place.address === addressBefore) place.dataPathAddress = dataPathBefore;
    this.#member?.stop();
    await manager.stop();
    this.#keep({ membership, ...place, managers: [], restoredAtMs, forceNewCluster: true });
    await withDeadline(this.#begin({}), readyWaitMs);
    await this.#options.managerApi.adjust(request);
    return this.status().nodeId ?? '';
  }
}

async function withDeadline(work: Promise<void>, waitMs: number): Promise<void> {
  // A failure after the deadline is not thrown. It shows in the node's status.
  const isLate = await Promise.race([work, sleep(waitMs, true, { ref: false })]);
  if (isLate) throw new StillJoining('unavailable', joinGoesOn);
}
