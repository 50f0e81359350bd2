/** Finds objects as Docker does: by id, by name or by a unique id prefix. */
import {
  EnxameError,
  invalidArgument,
  taskNameOf,
  type ClusterView,
  type Config,
  type Network,
  type Node,
  type NodeId,
  type Secret,
  type Service,
  type TableView,
  type Task,
} from '#libs/model';

export function findService(view: ClusterView, reference: string): Readonly<Service> {
  const exact = view.services.get(reference) ?? view.serviceByName(reference);
  return exact ?? byPrefix(view.services, reference, 'service');
}

/** Returns undefined if the cluster has no such network. The node may still have a local network with that name. */
export function findNetwork(view: ClusterView, reference: string): Readonly<Network> | undefined {
  const exact = view.networks.get(reference) ?? view.networkByName(reference);
  return exact ?? onlyOne(prefixMatches(view.networks, reference), reference, 'network');
}

/** The docker CLI uses the reference `self` for the manager's own node. */
export function findNode(view: ClusterView, reference: string, self: NodeId | undefined): Readonly<Node> {
  const id = reference === 'self' && self !== undefined ? self : reference;
  const exact = view.nodes.get(id);
  if (exact !== undefined) return exact;
  const named = [...view.nodes.all()].filter(
    (node) => node.description.hostname === reference || node.spec.Name === reference,
  );
  return onlyOne(named, reference, 'node') ?? byPrefix(view.nodes, reference, 'node');
}

export function findTask(view: ClusterView, reference: string): Readonly<Task> {
  const named = view.tasks.get(reference.slice(reference.lastIndexOf('.') + 1));
  if (named !== undefined && (named.id === reference || taskName(view, named) === reference)) return named;
  return byPrefix(view.tasks, reference, 'task');
}

/** Returns `web.1.<task id>` or `agent.<node id>.<task id>`. The task's container has the same name. */
export function taskName(view: ClusterView, task: Readonly<Task>): string {
  const service =
    view.services.get(task.serviceId)?.spec.Name ??
    view.revisions.get(task.revisionId)?.serviceName ??
    task.serviceId;
  return taskNameOf(service, task);
}

export function findPayload(
  view: ClusterView,
  noun: 'secret' | 'config',
  reference: string,
): Readonly<Secret | Config> {
  if (noun === 'secret') {
    const exact = view.secrets.get(reference) ?? view.secretByName(reference);
    return exact ?? byPrefix(view.secrets, reference, noun);
  }
  const exact = view.configs.get(reference) ?? view.configByName(reference);
  return exact ?? byPrefix(view.configs, reference, noun);
}

function byPrefix<T>(table: TableView<T>, reference: string, noun: string): Readonly<T> {
  const found = onlyOne(prefixMatches(table, reference), reference, noun);
  if (found === undefined) throw new EnxameError('not-found', `${noun} ${reference} not found`);
  return found;
}

function onlyOne<T>(found: readonly T[], reference: string, noun: string): T | undefined {
  if (found.length > 1) {
    const words = `${noun} ${reference} is ambiguous (${found.length} matches found)`;
    throw invalidArgument(words);
  }
  return found[0];
}

function prefixMatches<T>(table: TableView<T>, reference: string): readonly Readonly<T>[] {
  return reference === '' ? [] : table.startingWith(reference);
}

/** Parses the `version` parameter of an update, which is the `Version.Index` that the client last read. */
export function parseObjectVersion(text: string | undefined): number {
  if (text === undefined || !/^\d{1,16}$/.test(text)) {
    throw invalidArgument(
      'invalid version: the "version" parameter must be the Version.Index of the object to update',
    );
  }
  return Number(text);
}
