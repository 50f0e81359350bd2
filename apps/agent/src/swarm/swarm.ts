/**
 * `docker swarm init`, `join` and `leave` on this node, one at a time. What the node becomes is on disk before it
 * acts on it, so that a restart at any moment goes on with it.
 */
import {
  EnxameError,
  swarmLocked,
  type FaultDomain,
  type FaultDomains,
  type NodeConfig,
  joinHostPort,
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
import { leaveWarning } from './leave-messages.js';
import type { ManagerApi } from './manager-api.js';
import { readSwarmState, writeSwarmState, type SwarmState } from './swarm-file.js';
import type { SwarmInitDto, SwarmJoinDto } from '../engine/front-door/swarm-requests.dto.js';

export interface SwarmOptions {
  config: NodeConfig;
  manager: ManagerProcess;
  managerApi: ManagerApi;
  /** The node's life in a cluster, not begun yet. */
  member(state: SwarmState, options: { joinWaitMsMax?: number }): ClusterMember;
  interfaces(): Interfaces;
  /** Whether one of them has it now. */
  hasAddress(address: string): boolean;
  /**
   * Address of the machine's default route now, or the configured one; undefined while there is none. `before`: one of the same
   * family is wanted.
   */
  machineAddress(before?: string): string | undefined;
  /** Addresses for the networks of a new cluster. */
  findAddressPool(): string;
  /** The node's network is to use this underlay address. */
  useAddress(address: string, advertisedAddress?: string): void;
  /** Whether the kernel has WireGuard, for encrypted links to other nodes. */
  hasWireGuard(): boolean;
  /** Closes the engine port for other nodes. */
  closeEnginePort(): Promise<void>;
  /** Removes what the cluster has put on this node: the containers of its tasks and its networks. */
  clearWorkload(): Promise<void>;
  log: Log;
  /** The membership gets a domain: a fault in it makes the node come to its cluster again. */
  faults: FaultDomains;
}

/** Docker's own patience with `swarm init` and `join`; the joining goes on after it. */
const readyWaitMs = 20_000;
/** A new cluster depends on no other machine: if its manager has not failed, the machine is only slow. */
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
  /** Serialises init, join, leave and the like. */
  #turn: Promise<unknown> = Promise.resolve();
  readonly #stopping = new AbortController();
  /** The node belongs to a cluster and has no address to be there with. */
  #isWaiting = false;

  constructor(options: SwarmOptions) {
    this.#options = options;
    this.#state = readSwarmState(options.config);
  }

  /** Goes on with what the node has become, or does as its configuration says. */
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

  /** Where the node can be reached now: at the address that its cluster knows, else at the machine's. */
  #presentAddress(): string | undefined {
    const { hasAddress, machineAddress } = this.#options;
    if (hasAddress(this.#state.address)) return this.#state.address;
    const address = machineAddress(this.#state.address);
    return address !== undefined && hasAddress(address) ? address : undefined;
  }

  /** An address may come long after the agent, and another one may come to a running node: from DHCP, with a cable, by hand. */
  #watchAddress(): void {
    const timer = setInterval(() => {
      if (this.#hasNewAddress()) void this.#inTurn(() => this.#moveToAddress());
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
    // An init, join or leave that had its turn meanwhile may have changed everything.
    if (!this.#hasNewAddress()) return;
    this.#isWaiting = false;
    if (this.#member !== undefined) {
      this.#member.stop();
      // Manager and engine port listen at the address that is gone.
      await this.#options.manager.stop();
      await this.#options.closeEnginePort();
    }
    this.#followAddress();
    this.#begin({}).catch(() => undefined);
  }

  /** Finishes an interrupted leave. What fails is tried again at the next start: the node works without it. */
  #endLeaving(): void {
    this.#inTurn(() => this.#leave()).catch((error: unknown) => {
      this.#options.log('error', 'cannot finish leaving the cluster', { error });
    });
  }

  /** A node whose machine has got another address comes back to its cluster under the one it is configured with. */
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
    // The only manager of a cluster would else be looked for where it was.
    const managers = this.#state.managers.map((manager) =>
      manager.address === joinHostPort(address, clusterPort)
        ? { ...manager, address: joinHostPort(now, clusterPort) }
        : manager,
    );
    this.#keep({ ...this.#state, address: now, managers });
  }

  /** Does what a start of the agent does, without one. */
  rejoin(): void {
    void this.#inTurn(async () => {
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

  /** Stops the session and the watch on addresses; the node stays a member of its cluster. */
  stop(): void {
    this.#stopping.abort();
    this.#member?.stop();
  }

  /** Resolves with the id of this node. */
  init(request: SwarmInitDto): Promise<string> {
    return this.#inTurn(async () => {
      // Where there is no cluster to go on with, it is an ordinary new one, as Docker has it.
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
      const { address, port, dataPath } = this.#clusterAddress(request);
      await this.#joinCluster({ membership, address, clusterPort: port, managers: [], ...dataPath }, {});
      try {
        await this.#options.managerApi.adjust(request);
      } catch (error) {
        // A cluster that is not as it was asked for is not made.
        await this.#leave();
        throw error;
      }
      return this.status().nodeId ?? '';
    });
  }

  join(request: SwarmJoinDto): Promise<void> {
    return this.#inTurn(async () => {
      this.#requireInactive();
      parseJoinToken(request.JoinToken);
      const remoteAddresses = request.RemoteAddrs.map(parseRemoteAddress);
      // A machine of both families is in its cluster by the one that leads there.
      const wayIn = remoteAddresses.find((remote) => remote.startsWith('['));
      const { address, port, dataPath } = this.#clusterAddress(request, this.#options.machineAddress(wayIn));
      const own = joinHostPort(address, port);
      if (remoteAddresses.includes(own)) {
        throw new EnxameError(
          'invalid-argument',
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
          address,
          clusterPort: port,
          ...dataPath,
          managers: remoteAddresses.map((remote) => ({ nodeId: '', address: remote })),
        },
        { joinWaitMsMax: unreachableWaitMs },
      );
      const { role, nodeId } = this.status();
      if (role === 'manager' && nodeId !== undefined) await this.#options.managerApi.untilVoting(nodeId);
    });
  }

  leave(force: boolean): Promise<void> {
    return this.#inTurn(async () => {
      const { state, role } = this.status();
      if (state === 'inactive') throw new EnxameError('not-manager', notInSwarm);
      if (state === 'locked' && !force) throw new EnxameError('not-manager', locked);
      if (role === 'manager' && !force) {
        throw new EnxameError('not-manager', leaveWarning(await this.#options.managerApi.countManagers()));
      }
      if (role === 'manager' && state === 'active') await this.#options.managerApi.resign(this.status());
      await this.#leave();
    });
  }

  #inTurn<T>(verb: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(verb);
    this.#turn = result.catch(() => undefined);
    return result;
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
  ): { address: string; port: number; dataPath: Pick<SwarmState, 'dataPathAddress'> } {
    const { config, interfaces } = this.#options;
    const chosen = resolveClusterAddress(
      { listen: request.ListenAddr ?? '', advertise: request.AdvertiseAddr ?? '' },
      { address: usual ?? config.address, interfaces: interfaces() },
    );
    if (chosen.port === config.enginePort) {
      throw new EnxameError(
        'invalid-argument',
        `port ${chosen.port} is reserved for API requests between nodes. Choose another port`,
      );
    }
    const dataPathAddress = resolveDataPathAddress(request.DataPathAddr ?? '', {
      address: chosen.address,
      interfaces: interfaces(),
    });
    return { ...chosen, dataPath: dataPathAddress === undefined ? {} : { dataPathAddress } };
  }

  /** Becomes a member, or stays what it was when that cannot be. */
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

  /** The new cluster stands, however long it took: the manager's next start is an ordinary one. */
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

  /** The node has gone over to a cluster that came from a backup then. */
  follow(restoredAtMs: number): void {
    this.#keep({ ...this.#state, restoredAtMs });
  }

  keepManagers(managers: SwarmState['managers'], roster: ManagerRoster): void {
    this.#keep({ ...this.#state, managers, roster });
  }

  async #leave(): Promise<void> {
    const { config, manager, log } = this.#options;
    const member = this.#member;
    // From here on a restart finds a node without a cluster, whatever else is still there.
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
   * After the loss of a majority for good: this manager goes on alone, with all that its log holds, at the address
   * it is given now. A restart in between goes on with it, too.
   */
  async #forceNewCluster(request: SwarmInitDto): Promise<string> {
    const { manager } = this.#options;
    const { state, role } = this.status();
    if (role !== 'manager') throw new EnxameError('not-manager', notManager);
    // A locked manager could only start the new cluster after an unlock, perhaps days later.
    if (state === 'locked') throw new EnxameError('not-manager', swarmLocked);
    const { membership, restoredAtMs, address: addressBefore, dataPathAddress: dataPathBefore } = this.#state;
    const { address, port, dataPath } = this.#clusterAddress(request, addressBefore);
    // Overlay traffic keeps its way, unless it was asked for another or the node moves.
    const keepsDataPath = !request.DataPathAddr && address === addressBefore && dataPathBefore !== undefined;
    this.#member?.stop();
    await manager.stop();
    this.#keep({
      membership,
      address,
      clusterPort: port,
      ...(keepsDataPath ? { dataPathAddress: dataPathBefore } : dataPath),
      managers: [],
      ...(restoredAtMs === undefined ? {} : { restoredAtMs }),
      forceNewCluster: true,
    });
    await withDeadline(this.#begin({}), readyWaitMs);
    await this.#options.managerApi.adjust(request);
    return this.status().nodeId ?? '';
  }
}

async function withDeadline(work: Promise<void>, waitMs: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new StillJoining('unavailable', joinGoesOn)), waitMs);
  });
  // A failure after the deadline shows in the node's status.
  work.catch(() => undefined);
  try {
    await Promise.race([work, late]);
  } finally {
    clearTimeout(timer);
  }
}
