/**
 * The kinds of assignment items that several nodes share. Each is declared once: how its items are built, which changes affect
 * them, and which nodes receive them. Tasks, revisions, secrets and configs go to a task's own node: see `itemsOfTask`.
 */
import {
  trafficEncryptionOf,
  type AppliedChange,
  type AssignmentItem,
  type AssignmentKind,
  type ClusterView,
  type Node,
  type ServiceId,
  type Task,
} from '#libs/model';
import {
  attachmentItem,
  balanceItem,
  isComing,
  isEndpoint,
  mayBalanceTo,
  networkItem,
  peerItem,
  settingsItem,
} from './assignment-items.js';
import { mustLeaveFirst } from './removal-gate.js';

export interface ItemKind {
  /** A feature's kind is named `FEATURE/NOUN`. */
  kind: AssignmentKind;
  /** Every id that may have an item. A new leader starts from these. */
  ids(view: ClusterView): Iterable<string>;
  /**
   * Returns undefined if there is no such item. A kind with `reaches` is keyed by service, and gets that service's
   * tasks that stay endpoints whatever their state: see `LastEndpoints`.
   */
  build(view: ClusterView, id: string, kept?: ReadonlySet<string>): AssignmentItem | undefined;
  /** Calls `rebuild` for each item that a change of the store may affect. Runs for every change, so it must be quick. */
  onChange?(change: AppliedChange, view: ClusterView, rebuild: (id: string) => void): void;
  /** Like `onChange`, for sources outside the store. Returns a function that stops watching. */
  watch?(rebuild: (id: string) => void): () => void;
  /**
   * Selects the nodes that receive all items of a feature's kind. Defaults to all nodes. Swarm's kinds go to the nodes
   * whose traffic needs them instead: see `NodeNeeds`.
   */
  audience?(node: Readonly<Node>): boolean;
  /** If this is true for any node, the audience is limited to such nodes. */
  prefers?(node: Readonly<Node>): boolean;
  /**
   * The services whose tasks the audience connects to because of this item. All nodes get the networks and peers that lead to them,
   * and those tasks stop only when no node has a request in flight to them.
   */
  reaches?(item: AssignmentItem): readonly ServiceId[];
}

const settings: ItemKind = {
  kind: 'settings',
  ids: () => ['settings'],
  build: settingsItem,
  onChange({ table, before, after }, _view, rebuild) {
    const isAffected =
      table === 'clusters' ||
      // Address blocks come and go with tasks; the settings hold only subnets.
      (table === 'networks' && (before?.spec !== after?.spec || before?.subnet !== after?.subnet)) ||
      // One of the managers is the relay for the other nodes.
      (table === 'nodes' && (after ?? before)?.manager !== undefined);
    if (isAffected) rebuild('settings');
  },
};

const network: ItemKind = {
  kind: 'network',
  ids: (view) => Array.from(view.networks.all(), ({ id }) => id),
  build: networkItem,
  onChange({ table, id, before, after }, view, rebuild) {
    if (table === 'networks') rebuild(id);
    if (table === 'clusters' && trafficEncryptionOf(before) !== trafficEncryptionOf(after))
      for (const each of view.networks.all()) rebuild(each.id);
  },
};

const peer: ItemKind = {
  kind: 'peer',
  ids: (view) => Array.from(view.nodes.all(), ({ id }) => id),
  build(view, id) {
    const node = view.nodes.get(id);
    return node && peerItem(node);
  },
  onChange({ table, id }, _view, rebuild) {
    if (table === 'nodes') rebuild(id);
  },
};

const balance: ItemKind = {
  kind: 'balance',
  ids: (view) => Array.from(view.services.all(), ({ id }) => id),
  build(view, id) {
    const service = view.services.get(id);
    return service && balanceItem(view, service);
  },
  onChange({ table, id, before, after }, view, rebuild) {
    if (table === 'services') rebuild(id);
    if (
      table === 'tasks' &&
      (isListed(view, before) || isListed(view, after) || inactivityOf(before) !== inactivityOf(after))
    )
      rebuild((after ?? before)!.serviceId);
    if (table === 'nodes' && mayBalanceTo(before) !== mayBalanceTo(after))
      for (const task of view.tasksOfNode(id)) rebuild(task.serviceId);
  },
};

function isListed(view: ClusterView, task: Readonly<Task> | undefined): boolean {
  return task?.nodeId !== undefined && isEndpoint(task, view.nodes.get(task.nodeId));
}

function inactivityOf(task: Readonly<Task> | undefined): 'draining' | 'coming' | undefined {
  if (task === undefined) return undefined;
  if (mustLeaveFirst(task)) return 'draining';
  return isComing(task) ? 'coming' : undefined;
}

const attachment: ItemKind = {
  kind: 'attachment',
  ids: (view) => Array.from(view.attachments.all(), ({ id }) => id),
  build: attachmentItem,
  onChange({ table, id }, _view, rebuild) {
    if (table === 'attachments') rebuild(id);
  },
};

export const swarmItemKinds: readonly ItemKind[] = [settings, network, peer, balance, attachment];
