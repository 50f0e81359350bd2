/**
 * Builds the nodes' assignment items purely from a view of the store. Peers, networks and load balancing items are the
 * same for every node that needs them. Tasks and their revisions are specific to a node.
 */
import {
  canLink,
  extended,
  hasCheck,
  hostNetwork,
  isNodeLocal,
  isPublicAddress,
  isTerminal,
  isWanted,
  isWhollyEncrypted,
  memoized,
  settingsOf,
  stackLabel,
  taskStateOrder,
  trafficEncryptionOf,
  type AssignmentItem,
  type AssignmentKind,
  type AttachmentItem,
  type BalanceItem,
  type ClusterView,
  type Config,
  type DesiredState,
  type EndpointItem,
  type InactiveTask,
  type Network,
  type NetworkId,
  type NetworkItem,
  type NetworkSpec,
  type Node,
  type NodeId,
  type NodeLocalNetwork,
  type PayloadItem,
  type PeerItem,
  type Revision,
  type RevisionItem,
  type Secret,
  type Service,
  type SettingsItem,
  type Task,
  type TaskItem,
} from '#libs/model';
import { scaleSettingsOf } from '#libs/orchestrator';
import { askedSubnets, subnetsOf } from '#libs/network';
import { carriesAnonymousVolumes, guardedVolumesOf } from '#libs/orchestrator';
import { hostnamesOf } from './hostnames.js';
import { mustLeaveFirst } from './removal-gate.js';
import { ownTargetPorts, servedPorts } from './served-ports.js';

export type ItemKey = `${AssignmentKind}:${string}`;

export function splitKey(key: string): { kind: string; id: string } {
  const at = key.indexOf(':');
  return { kind: key.slice(0, at), id: key.slice(at + 1) };
}

export function keyOf(item: { kind: AssignmentKind; id: string }): ItemKey {
  return `${item.kind}:${item.id}`;
}

/** Returns the desired state that is sent to a task's own node. See the removal gate. */
export type ShownDesiredState = (task: Readonly<Task>) => DesiredState;

/**
 * True for a task that may accept new connections. A task without a cluster address is not reachable by load balancing
 * or DNS.
 */
export function isEndpoint(task: Readonly<Task>, node: Readonly<Node> | undefined): boolean {
  return task.networks.length > 0 && isServing(task) && mayBalanceTo(node);
}

export function isServing(task: Readonly<Task> | undefined): boolean {
  return (
    task?.status.state === 'running' && (task.desiredState === 'running' || task.desiredState === 'complete')
  );
}

/** True if the node's tasks may take connections. */
export function mayBalanceTo(node: Readonly<Node> | undefined): boolean {
  return node !== undefined && node.status.state !== 'down';
}

/** True for a task that has its addresses and is about to become an endpoint. */
export function isComing(task: Readonly<Task>): boolean {
  return (
    task.networks.length > 0 &&
    isWanted(task) &&
    isTold(task) &&
    taskStateOrder[task.status.state] < taskStateOrder.running
  );
}

/**
 * Returns the draining tasks, which still have connections. If there is no endpoint, also returns one starting task,
 * which keeps nodes from removing the network between two tasks.
 */
function inactiveTasks(
  view: ClusterView,
  tasks: readonly Readonly<Task>[],
  hasEndpoints: boolean,
): InactiveTask[] {
  const coming = hasEndpoints ? undefined : tasks.find(isComing);
  return tasks
    .filter((task) => task === coming || (mustLeaveFirst(task) && task.networks.length > 0))
    .flatMap(({ id, nodeId, networks }) =>
      nodeId !== undefined && mayBalanceTo(view.nodes.get(nodeId)) ? { taskId: id, nodeId, networks } : [],
    );
}

/**
 * Undefined for a service that needs neither load balancing nor DNS names. The tasks in `kept` are endpoints whatever
 * their state. See `LastEndpoints`.
 */
export function balanceItem(
  view: ClusterView,
  service: Readonly<Service>,
  kept?: ReadonlySet<string>,
): BalanceItem | undefined {
  if (!service.endpoint) return undefined;
  const endpoints: EndpointItem[] = [];
  const tasks = view.tasksOfService(service.id);
  const targetsByRevision = new Map<string, EndpointItem['targetPorts']>();
  for (const task of tasks) {
    if (task.nodeId === undefined || task.networks.length === 0) continue;
    if (!isEndpoint(task, view.nodes.get(task.nodeId)) && !kept?.has(task.id)) continue;
    const { id, nodeId, slot, networks } = task;
    const endpoint: EndpointItem = { taskId: id, nodeId, slot, hostnames: hostnamesOf(view, task), networks };
    if (task.revisionId === service.traffic?.revisionId) endpoint.isNew = true;
    if (!targetsByRevision.has(task.revisionId))
      targetsByRevision.set(task.revisionId, ownTargetPorts(view, service, task));
    const targetPorts = targetsByRevision.get(task.revisionId);
    if (targetPorts !== undefined) endpoint.targetPorts = targetPorts;
    endpoints.push(endpoint);
  }
  const { virtualIps, ports } = service.endpoint;
  const stack = service.spec.Labels?.[stackLabel];
  const scaling = scaleSettingsOf(service.spec);
  const sleeps = scaling?.range.min === 0 && scaling.isCallable;
  const aliases = aliasesOf(view, service, sleeps);
  const inactive = inactiveTasks(view, tasks, endpoints.length > 0).filter(
    ({ taskId }) => !kept?.has(taskId),
  );
  if (
    endpoints.length + inactive.length + virtualIps.length + ports.length + Object.keys(aliases).length ===
    0
  )
    return undefined;
  return {
    kind: 'balance',
    id: service.id,
    name: service.spec.Name,
    ...(stack && { stack }),
    ...servedPorts(view, service, service.endpoint),
    aliases,
    endpoints,
    ...(inactive.length > 0 && { inactive }),
    ...(settingsOf(service.spec).balance.mode === 'local' && { prefersLocal: true }),
    ...(sleeps && { sleepsAfterMs: scaling.idleMs }),
    ...(service.traffic && { newPercent: service.traffic.percent }),
  };
}

/**
 * Returns the service's aliases by network. If the service can scale to zero (`sleeps`), networks without aliases are
 * listed too: with no tasks or virtual IP, nothing else shows on which networks its name resolves.
 */
function aliasesOf(
  view: ClusterView,
  service: Readonly<Service>,
  sleeps: boolean,
): Record<NetworkId, string[]> {
  const aliases: Record<NetworkId, string[]> = {};
  const attachments = service.spec.TaskTemplate.Networks ?? service.spec.Networks ?? [];
  for (const { Target, Aliases = [] } of attachments) {
    const names = new Set([...Aliases, ...(settingsOf(service.spec).compose.aliases ?? [])]);
    if (!Target || (names.size === 0 && !sleeps)) continue;
    const network = view.networks.get(Target) ?? view.networkByName(Target);
    if (network) aliases[network.id] = [...names].sort();
  }
  return aliases;
}

export function peerItem(node: Readonly<Node>): PeerItem | undefined {
  const { address, dataPathAddress, dataPathMtu, linkKey, linksNodes, enginePort, ipv4Address, site } =
    node.status;
  const managerPort = Number(node.manager?.address.split(':').at(-1));
  if (address === '') return undefined;
  return {
    kind: 'peer',
    id: node.id,
    hostname: node.description.hostname,
    index: node.index,
    address: dataPathAddress ?? address,
    ...(dataPathAddress === undefined ? {} : { advertisedAddress: address }),
    ...(ipv4Address === undefined ? {} : { ipv4Address }),
    ...(dataPathMtu === undefined ? {} : { mtu: dataPathMtu }),
    // The link uses the same port number as the engine port. They do not conflict, because the engine port is TCP.
    ...(linkKey === undefined || enginePort === undefined ? {} : { linkKey, linkPort: enginePort }),
    ...(linksNodes ? { linksNodes } : {}),
    ...(managerPort > 0 ? { managerPort } : {}),
    ...(site === undefined ? {} : { site }),
    ...(mayBalanceTo(node) ? {} : { isDown: true }),
  };
}

/** The option was validated when the network was created. */
function mtuOf({ Options }: NetworkSpec): Pick<NetworkItem, 'mtu'> {
  const mtu = Number(Options?.['com.docker.network.driver.mtu'] || 0);
  return mtu > 0 ? { mtu } : {};
}

export function networkItem(view: ClusterView, id: string): NetworkItem | undefined {
  const network = view.networks.get(id);
  if (network?.subnet === undefined || network.vni === undefined) return undefined;
  const [subnets = { subnet: network.subnet }, ...moreSubnets] = subnetsOf({
    ...network,
    subnet: network.subnet,
  });
  return {
    kind: 'network',
    id: network.id,
    name: network.spec.Name,
    ...subnets,
    ...(moreSubnets.length === 0 ? {} : { moreSubnets }),
    vni: network.vni,
    internal: network.spec.Internal ?? false,
    attachable: network.spec.Attachable ?? false,
    createdAtMs: network.createdAtMs,
    labels: network.spec.Labels ?? {},
    blocks: network.blocks,
    ...mtuOf(network.spec),
    ...(isWhollyEncrypted(view.cluster, network.spec) ? { encrypted: true } : {}),
  };
}

/** Undefined until the attachment has an address or an error. */
export function attachmentItem(view: ClusterView, id: string): AttachmentItem | undefined {
  const attachment = view.attachments.get(id);
  if (attachment === undefined) return undefined;
  const { nodeId, networkId, names, address, error } = attachment;
  if (address === undefined && error === undefined) return undefined;
  return {
    kind: 'attachment',
    id: attachment.id,
    nodeId,
    networkId,
    names,
    ...(address === undefined ? {} : { address }),
    ...(error === undefined ? {} : { error }),
  };
}

export function settingsItem(view: ClusterView): SettingsItem | undefined {
  const { cluster } = view;
  if (!cluster) return undefined;
  const chosenSubnets = view
    .networksOfKind('chosen')
    .flatMap(({ spec, subnet }) => (subnet === undefined ? [] : [subnet, ...askedSubnets(spec).slice(1)]));
  const encryption = trafficEncryptionOf(cluster);
  const taskLogDriver = cluster.spec.TaskDefaults?.LogDriver;
  const relay = encryption === 'off' ? undefined : relayOf(view);
  return {
    kind: 'settings',
    id: 'settings',
    dataPathPort: cluster.dataPathPort,
    addressPools: cluster.addressPools,
    ...(cluster.rehearsal?.allowsOutside === false ? { blocksOutside: true } : {}),
    ...(chosenSubnets.length === 0 ? {} : { chosenSubnets }),
    ...(encryption === 'auto' ? { encryptsPublicLinks: true } : {}),
    ...(encryption === 'on' ? { encryptsAllLinks: true } : {}),
    ...(relay === undefined ? {} : { relay }),
    ...(taskLogDriver?.Name ? { taskLogDriver } : {}),
  };
}

/**
 * Chooses the relay among the managers, because all nodes must agree on one relay and every node can reach the
 * managers.
 */
function relayOf(view: Pick<ClusterView, 'managers'>): NodeId | undefined {
  const managers = view
    .managers()
    .filter(({ status }) => status.state !== 'down' && canLink(status) && isPublicAddress(status.address));
  return managers.toSorted((a, b) => a.index - b.index)[0]?.id;
}

/** Returns the items that a node needs to reach the managers over encrypted links. Empty if encryption is off. */
export function managerLinks(view: ClusterView, node: Readonly<Node>): AssignmentItem[] {
  const settings = trafficEncryptionOf(view.cluster) === 'off' ? undefined : settingsItem(view);
  if (settings === undefined) return [];
  const nodes = new Map([node, ...view.managers()].map((each) => [each.id, each]));
  return [settings, ...[...nodes.values()].flatMap((each) => peerItem(each) ?? [])];
}

/**
 * True if the task is sent to its node. A global task has a node from its creation, but is sent only once the scheduler
 * has confirmed it.
 */
export function isTold({ nodeId, status }: Readonly<Task>): boolean {
  return (
    nodeId !== undefined &&
    taskStateOrder[status.state] >= taskStateOrder.assigned &&
    status.state !== 'orphaned'
  );
}

/**
 * True for a task on the host network, which may connect to any service. Also true for a task that has no networks and
 * whose revision is gone.
 */
export function isUnconfined(view: ClusterView, { networks, revisionId }: Readonly<Task>): boolean {
  if (networks.length > 0) return false;
  const template = view.revisions.get(revisionId)?.taskTemplate;
  return template === undefined || template.Networks?.some(({ Target }) => Target === hostNetwork) === true;
}

/**
 * Returns the items for a task: the task itself, its revision, and the revision's secrets and configs. Empty if the
 * task is not sent to any node.
 */
export function itemsOfTask(
  view: ClusterView,
  task: Readonly<Task>,
  shown: ShownDesiredState,
): AssignmentItem[] {
  if (!isTold(task)) return [];
  const item: TaskItem = {
    kind: 'task',
    id: task.id,
    serviceId: task.serviceId,
    revisionId: task.revisionId,
    slot: task.slot,
    networks: task.networks,
    // Send an ended task as `shutdown`. Otherwise a node with no record of its end, such as a restored one, would rerun
    // it.
    desiredState: isWanted(task) && isTerminal(task.status.state) ? 'shutdown' : shown(task),
  };
  if (task.reportAfterMs) item.reportAfterMs = task.reportAfterMs;
  if (task.genericResources) item.genericResources = task.genericResources;
  const guardedVolumes = guardedVolumesOf(view, task);
  if (guardedVolumes.length > 0) item.guardedVolumes = guardedVolumes;
  const service = view.services.get(task.serviceId);
  if (!carriesAnonymousVolumes(view, task)) item.isOneOff = true;
  else if (
    task.cause === 'update' ||
    (service && (hasCheck(service.spec) || service.rollouts?.at(-1)?.awaitsAnyPort))
  )
    Object.assign(item, { awaitsPorts: true, isUpdate: true });
  else if (task.cause !== 'create') item.awaitsPorts = true;
  const hostPorts = (service?.endpoint?.ports ?? [])
    .filter(({ PublishMode, PublishedPort }) => PublishMode === 'host' && PublishedPort !== 0)
    .map(({ Protocol: protocol, PublishedPort: port }) => ({ protocol, port }));
  // A task on the host network gets no `hostPorts`, because its own program binds them.
  if (hostPorts.length > 0 && task.networks.length > 0) item.hostPorts = hostPorts;
  const revision = view.revisions.get(task.revisionId);
  return revision === undefined
    ? [item]
    : [item, revisionItem(view, revision), ...payloadsOf(view, revision)];
}

/** All nodes that run the revision share one object, so it is held in memory and encoded only once. */
const sharedTemplateItem = memoized(templateItem);

function revisionItem(view: ClusterView, revision: Readonly<Revision>): RevisionItem {
  const item = sharedTemplateItem(revision);
  const nodeLocalNetworks = nodeLocalNetworksOf(view, revision);
  return nodeLocalNetworks.length === 0 ? item : extended(item, { nodeLocalNetworks });
}

function templateItem(revision: Readonly<Revision>): RevisionItem {
  const { id, serviceId, serviceName, serviceLabels, taskTemplate, registryAuth } = revision;
  return {
    kind: 'revision',
    id,
    serviceId,
    serviceName,
    serviceLabels,
    taskTemplate,
    ...(registryAuth === undefined ? {} : { registryAuth }),
  };
}

export function nodeLocalItem({ id, spec }: Readonly<Network>): NodeLocalNetwork | undefined {
  if (!isNodeLocal(spec)) return undefined;
  const { Name: name, Driver: driver = '', ConfigFrom: from } = spec;
  return { id, name, driver, configFrom: from?.Network ?? '', spec };
}

function nodeLocalNetworksOf(view: ClusterView, { taskTemplate }: Readonly<Revision>): NodeLocalNetwork[] {
  return (taskTemplate.Networks ?? []).flatMap(({ Target: target = '' }) => {
    const network = view.networks.get(target) ?? view.networkByName(target);
    return (network && nodeLocalItem(network)) ?? [];
  });
}

/** Leaves out deleted secrets and configs: the node reports a missing one in the task's status. */
export function payloadsOf(view: ClusterView, revision: Readonly<Revision>): PayloadItem[] {
  const { Secrets = [], Configs = [] } = revision.taskTemplate.ContainerSpec ?? {};
  if (Secrets.length + Configs.length === 0) return [];
  const itemOf = (
    kind: PayloadItem['kind'],
    payload: Readonly<Secret | Config> | undefined,
  ): PayloadItem[] => {
    if (payload === undefined) return [];
    const { Name: name, Data: data = '', Templating } = payload.spec;
    return [{ kind, id: payload.id, name, data, isTemplate: Boolean(Templating?.Name) }];
  };
  return [
    ...Secrets.flatMap(({ SecretID = '' }) => itemOf('secret', view.secrets.get(SecretID))),
    ...Configs.flatMap(({ ConfigID = '' }) => itemOf('config', view.configs.get(ConfigID))),
  ];
}
