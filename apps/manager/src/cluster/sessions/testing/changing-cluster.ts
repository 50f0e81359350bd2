/**
 * A small cluster whose nodes, services, tasks and attachments are added and removed at random, and a reference model
 * of the items that each node needs.
 */
import type { BalanceItem, Change, ClusterView, NodeId, ServiceId, TaskId } from '#libs/model';
import { isTold, keyOf, type ItemKey } from '../assignment-items.js';
import { plainNode, plainTask, sharedItems } from './example-cluster.js';

export const nodes = Array.from({ length: 8 }, (_, index) => `n${index}`);
export const services = ['web', 'db', 'plain'];
export const networks = ['front', 'back', 'own'];
export const reach = 1;

/** Maps random numbers to a change of the cluster. Returns no change if it would be invalid. */
export function step(view: ClusterView, [verb, a, b, c]: readonly number[]): Change[] {
  const nodeId = nodes[a! % nodes.length]!;
  const serviceId = services[b! % services.length]! as ServiceId;
  const taskId = `t${c! % 8}` as TaskId;
  const on = (place: number) => ({
    networkId: networks[place % networks.length] as never,
    address: '10.0.0.1',
  });
  const known = view.services.get(serviceId);
  switch (verb) {
    case 0:
      return view.nodes.get(nodeId) === undefined
        ? [{ op: 'put', table: 'nodes', object: plainNode(nodeId, nodes.indexOf(nodeId) + 1, 'ready') }]
        : [{ op: 'delete', table: 'nodes', id: nodeId as NodeId }];
    case 1: {
      const PublishMode = a! % 2 === 0 ? ('ingress' as const) : ('host' as const);
      const port = { Protocol: 'tcp' as const, TargetPort: 80, PublishedPort: 80, PublishMode };
      const endpoint = {
        mode: 'vip' as const,
        virtualIps: c! % 4 === 1 ? [] : [on(c!)],
        ports: c! > 5 ? [port] : [],
      };
      if (known) return [{ op: 'patch', table: 'services', id: serviceId, fields: { endpoint } }];
      const spec = { Name: serviceId, TaskTemplate: {} };
      return [
        { op: 'put', table: 'services', object: { id: serviceId, spec, revisionId: 'r' as never, endpoint } },
      ];
    }
    case 2:
      return known ? [{ op: 'delete', table: 'services', id: serviceId }] : [];
    case 3: {
      if (view.tasks.get(taskId)) return [{ op: 'delete', table: 'tasks', id: taskId }];
      const task = plainTask(taskId, nodeId, c! % 3 === 0 ? 'pending' : 'running', 'running');
      const own = a! % 5 === 0 ? [] : [on(b!), on(c!)].slice(0, 1 + (a! % 2));
      const revisionId = (b! % 2 === 0 ? 'on-host' : 'on-bridge') as never;
      return [{ op: 'put', table: 'tasks', object: { ...task, serviceId, revisionId, networks: own } }];
    }
    case 4: {
      if (!view.tasks.get(taskId)) return [];
      const state = a! % 2 === 0 ? ('running' as const) : ('orphaned' as const);
      return [
        { op: 'patch', table: 'tasks', id: taskId, fields: { status: { state, atMs: b!, message: '' } } },
      ];
    }
    default: {
      const id = `a${c! % 3}` as never;
      if (view.attachments.get(id)) return [{ op: 'delete', table: 'attachments', id }];
      const attachment = {
        id,
        containerId: 'c' as never,
        names: [],
        address: '10.0.0.9',
        nodeId: nodeId as NodeId,
      };
      return [{ op: 'put', table: 'attachments', object: { ...attachment, networkId: on(b!).networkId } }];
    }
  }
}

/** The rules of `NodeNeeds`, computed from the whole cluster at once. */
export function neededBy(view: ClusterView, nodeId: NodeId): Set<ItemKey> {
  const items = [...sharedItems(view)];
  const tasks = [...view.tasks.all()].filter(isTold);
  const balance = items.filter((item): item is BalanceItem => item.kind === 'balance');
  const isPublished = ({ endpoint }: BalanceItem) =>
    endpoint.ports.some(({ PublishMode }) => PublishMode !== 'host');
  const tasksOf = ({ endpoints, inactive = [] }: BalanceItem) => [...endpoints, ...inactive];
  const networksOf = (id: NodeId): Set<string> =>
    new Set([
      ...tasks
        .filter((task) => task.nodeId === id)
        .flatMap((task) => task.networks.map(({ networkId }) => networkId)),
      ...[...view.attachments.all()].filter((each) => each.nodeId === id).map(({ networkId }) => networkId),
    ]);
  const publishes = (id: string): boolean =>
    tasks.some(
      (task) => task.nodeId === id && balance.some((item) => item.id === task.serviceId && isPublished(item)),
    );
  const ring = [...view.nodes.all()]
    .sort((one, other) => one.index - other.index)
    .map(({ id }) => id as string);
  const own = networksOf(nodeId);
  if (
    tasks.some(
      (task) => task.nodeId === nodeId && task.networks.length === 0 && task.revisionId === 'on-host',
    )
  )
    return new Set(items.map(keyOf));
  const isNeeded = (item: (typeof items)[number]): boolean => {
    switch (item.kind) {
      case 'network':
        return (
          own.has(item.id) ||
          view.networks.get(item.id)?.spec.Ingress === true ||
          balance.some(
            (each) =>
              isPublished(each) && tasksOf(each).some((end) => end.networks[0]?.networkId === item.id),
          )
        );
      case 'balance': {
        const reachable = [...item.endpoint.virtualIps, ...tasksOf(item).flatMap((end) => end.networks)];
        const runsHere = tasks.some((task) => task.nodeId === nodeId && task.serviceId === item.id);
        return isPublished(item) || runsHere || reachable.some(({ networkId }) => own.has(networkId));
      }
      case 'attachment':
        return own.has(item.networkId);
      case 'peer': {
        const apart = Math.abs(ring.indexOf(nodeId) - ring.indexOf(item.id));
        const isNear = Math.min(apart, ring.length - apart) <= reach;
        const shares = [...networksOf(item.id)].some((network) => own.has(network));
        return isNear || shares || publishes(item.id) || publishes(nodeId);
      }
      default:
        return true;
    }
  };
  return new Set(items.filter(isNeeded).map(keyOf));
}

const firstNetworks: Change[] = networks.map((name) => ({
  op: 'put',
  table: 'networks',
  object: {
    id: name as never,
    spec: { Name: name, Ingress: name === 'own' },
    subnet: '10.0.0.0/24',
    vni: 1,
    blocks: {},
  },
}));

const firstRevisions: Change[] = ['host', 'bridge'].map((Target) => ({
  op: 'put',
  table: 'revisions',
  object: {
    id: `on-${Target}` as never,
    serviceId: 'plain' as ServiceId,
    serviceName: 'plain',
    serviceLabels: {},
    taskTemplate: { Networks: [{ Target }] },
  },
}));

/** The objects that `step` assumes to exist. */
export const firstChanges = [...firstNetworks, ...firstRevisions];
