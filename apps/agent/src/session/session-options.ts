/** What a session needs from the rest of the agent, and the message that introduces the node to the leader. */
import type { Log } from '#libs/log';
import {
  EnxameError,
  type AssignmentDelta,
  type AttachmentClaim,
  type HeldTls,
  type MachineStop,
  type NodeDescription,
  type TaskId,
  type TaskStatusReport,
} from '#libs/model';
import type { LearnedLinks } from '#libs/network';
import type { NodeIdentity, NodeRole } from '#libs/pki';
import type { session } from '#libs/rpc';
import type { FollowedCluster } from './followed-cluster.js';
import type { KnownManagers } from './known-managers.js';
import { json } from './messages.js';

export interface SessionClientOptions {
  managers: KnownManagers;
  followed: FollowedCluster;
  /** Called for every connection, because certificates are renewed. */
  identity(): NodeIdentity;
  address: string;
  enginePort: number;
  /** The path for the socket of the `SessionRelay`. Without it, sessions are always direct. */
  relaySocket?: string;
  /** Called when the session begins or ceases to need a relay. */
  onReroute?(): void;
  /** The address for overlay traffic to this node, if it differs from `address`. */
  dataPathAddress?: string;
  /** Returns the MTU of the device with that address. If absent, no MTU is reported. */
  dataPathMtu?(): number;
  /** Returns the node's public key for encrypted links. Undefined if the node cannot have them. */
  linkKey?(): string | undefined;
  /** Returns the source address of the node's IPv4 connections, if its overlay traffic uses IPv6. */
  ipv4Address?(): string | undefined;
  /**
   * Sets up the encrypted links to the managers that a non-leader listed in its redirect. Resolves when they are in the
   * kernel.
   */
  learnLinks?(links: LearnedLinks): Promise<void>;
  describe(): NodeDescription;
  /** The newest generation that this node has received. Its consumers may still be applying it. */
  appliedGeneration(): number;
  /** Statuses of all tasks, which every session begins with. */
  statuses(): TaskStatusReport[];
  images(): session.ImageList;
  /** Returns the claims of this node's containers on cluster networks. */
  claims(): readonly AttachmentClaim[];
  /** Tasks that have left this node's gateway but still have requests in flight there. */
  busyTasks?(): string[];
  /** Why the node cannot start containers now; absent when it can. */
  startFault(): string | undefined;
  /** While this is true, the node has no session, so the leader marks it as down. */
  staysAway?(): boolean;
  onAssignment(delta: AssignmentDelta): void;
  onUnknownTasks(taskIds: TaskId[]): void;
  /** Called with this node's directives, after `managers` has been updated from them. */
  onDirectives(directives: NodeDirectives): void;
  onConnection(connected: boolean): void;
  /** Called each time that a manager refuses this node. */
  onRefusal?(error: EnxameError): void;
  /** A random number in [0, 1). */
  fraction(): number;
  log: Log;
}

/** What the leader tells this node: its role, and the certificate and keys that it should hold. */
export interface NodeDirectives {
  role: NodeRole;
  managersChanged: boolean;
  /** The certificate that the node should have. Absent if it may keep its current one. */
  wantedTls?: HeldTls;
  /** The key that should seal the node's private key on disk. Empty means unsealed, and absent means no change. */
  unlockKey?: string;
}

export function registerMessage(
  options: SessionClientOptions,
  node: { description: NodeDescription; tls: HeldTls; stopping: MachineStop | undefined },
): session.Register {
  return {
    description: json(node.description),
    address: options.address,
    enginePort: options.enginePort,
    appliedGeneration: options.appliedGeneration(),
    tls: node.tls,
    dataPathAddress: options.dataPathAddress ?? '',
    dataPathMtu: options.dataPathMtu?.() ?? 0,
    linkKey: options.linkKey?.() ?? '',
    linksNodes: true,
    ipv4Address: options.ipv4Address?.() ?? '',
    readsChanges: true,
    unpacks: true,
    stopping: node.stopping ?? '',
  };
}

/** Updates the known managers from the message, and returns the rest of it. */
export function takeDirectives(managers: KnownManagers, message: session.Directives): NodeDirectives {
  const hasNewList = managers.replace(message.managers);
  const managersChanged = managers.replaceRoster(message.roster!) || hasNewList;
  const { wantedTls, unlockKey } = message;
  return {
    role: message.role === 'manager' ? 'manager' : 'worker',
    managersChanged,
    ...(wantedTls ? { wantedTls } : {}),
    ...(unlockKey === undefined ? {} : { unlockKey }),
  };
}
