/** What a session needs from the rest of the agent, and the message that introduces the node to the leader. */
import type { Log } from '#libs/log';
import type {
  AssignmentDelta,
  AttachmentClaim,
  HeldTls,
  MachineStop,
  NodeDescription,
  TaskId,
  TaskStatusReport,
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
  /** Read at every connection: certificates are renewed. */
  identity(): NodeIdentity;
  address: string;
  enginePort: number;
  /** Where overlay traffic to this node goes, where that is not its address. */
  dataPathAddress?: string;
  /** MTU of the device that has that address. Absent: not told. */
  dataPathMtu?(): number;
  /** Of its encrypted links; undefined where it can have none. */
  linkKey?(): string | undefined;
  /** Where its own connections to IPv4 addresses come from, if overlay traffic goes by IPv6. */
  ipv4Address?(): string | undefined;
  /** A manager that does not lead tells how to reach the others. Resolves when the kernel has it. */
  learnLinks?(links: LearnedLinks): Promise<void>;
  describe(): NodeDescription;
  /** Newest generation this node has applied. */
  appliedGeneration(): number;
  /** Statuses of all tasks, which every session begins with. */
  statuses(): TaskStatusReport[];
  images(): session.ImageList;
  /** Containers that are to be on networks of the cluster. */
  claims(): readonly AttachmentClaim[];
  /** Tasks that have left this node's gateway but still have requests in flight there. */
  busyTasks?(): string[];
  /** Why the node cannot start containers now; absent when it can. */
  startFault(): string | undefined;
  onAssignment(delta: AssignmentDelta): void;
  onUnknownTasks(taskIds: TaskId[]): void;
  /** Called with this node's directives. The managers are known to `managers` already. */
  onDirectives(directives: NodeDirectives): void;
  onConnection(connected: boolean): void;
  nowMs(): number;
  /** A random number in [0, 1). */
  fraction(): number;
  log: Log;
}

/** What the leader tells this node: its role, and the certificate and keys that it should hold. */
export interface NodeDirectives {
  role: NodeRole;
  managersChanged: boolean;
  /** The certificate that the node is to have; absent where it may keep the one it has. */
  wantedTls?: HeldTls;
  /** Key that is to seal the node's private key on disk, empty for none; absent where it is to stay as it is. */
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
  const managersChanged = managers.replaceRoster(message.roster) || hasNewList;
  const { wantedTls, unlockKey } = message;
  return {
    role: message.role === 'manager' ? 'manager' : 'worker',
    managersChanged,
    ...(wantedTls ? { wantedTls } : {}),
    ...(unlockKey === undefined ? {} : { unlockKey }),
  };
}
