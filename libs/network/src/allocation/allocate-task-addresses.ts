/** Addresses for tasks the scheduler has just placed. */
import type { Change, ClusterView, NetworkId, NodeId, Task, TaskId, TaskNetwork } from '#libs/model';
import { formatIpv4 } from '../ipv4.js';
import { addressSpaces, type AddressSpace } from './address-space.js';
import { networksOfTasks } from './attachments.js';

export interface TaskPlacement {
  task: Readonly<Task>;
  nodeId: NodeId;
}

export interface TaskAddresses {
  /** Addresses of each task that got all it needs, in the order of its spec. */
  networks: Map<TaskId, TaskNetwork[]>;
  /** Block patches; they belong in the transaction that places the tasks. */
  changes: Change[];
  /** The reason why each remaining task must wait. */
  failures: Map<TaskId, string>;
}

/**
 * Allocates one address per network for each newly placed task, from its node's blocks if the subnet has blocks. A node
 * gets a block when it needs one, in a patch that is guarded by the network's version. A task gets all its addresses or
 * none.
 */
export function allocateTaskAddresses(
  view: ClusterView,
  placements: readonly TaskPlacement[],
): TaskAddresses {
  const result: TaskAddresses = { networks: new Map(), changes: [], failures: new Map() };
  const attachments = placements.map(({ task }) => task).map(networksOfTasks(view));
  const wanted = new Set<NetworkId>();
  for (const entry of attachments) {
    if ('networks' in entry) for (const network of entry.networks) wanted.add(network.id);
  }
  const spaces = addressSpaces(view, wanted);
  for (const [index, { task, nodeId }] of placements.entries()) {
    const entry = attachments[index];
    if (!entry || 'missing' in entry) {
      result.failures.set(task.id, entry?.missing ?? "the task's networks are not known");
      continue;
    }
    const given: { space: AddressSpace; address: number }[] = [];
    let failure: string | undefined;
    for (const network of entry.networks) {
      const space = spaces.get(network.id);
      const address = space?.allocate(task.id, nodeId) ?? `network ${network.spec.Name} has no subnet yet`;
      if (!space || typeof address === 'string') {
        failure = String(address);
        break;
      }
      given.push({ space, address });
    }
    if (failure !== undefined) {
      for (const { space, address } of given) space.release(address);
      result.failures.set(task.id, failure);
      continue;
    }
    result.networks.set(
      task.id,
      given.map(({ space, address }) => ({ networkId: space.network.id, address: formatIpv4(address) })),
    );
  }
  for (const space of spaces.values()) result.changes.push(...space.changes());
  return result;
}
