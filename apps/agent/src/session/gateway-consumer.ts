/** Gives the node's HTTP gateway its part of the assignments. */
import { type EndpointsItem, type FailoverItem, type GatewayItem, type RoutesItem } from '#libs/gateway';
import { publishedPortsOf, type CertificateItem, type ChallengeItem, type NodeId } from '#libs/model';
import { gatewayPorts, type GatewayAssignment } from '../gateway/assignment.js';
import type { AssignmentSet } from './assignment-set.js';
import type { Consumer } from './consumers.js';

export function gatewayConsumer(
  nodeId: NodeId,
  apply: (assignment: GatewayAssignment | undefined) => Promise<void>,
): Consumer {
  return {
    name: 'the gateway',
    kinds: [
      'gateway/settings',
      'gateway/routes',
      'gateway/endpoints',
      'gateway-failover/published',
      'certificates/certificate',
      'certificates/challenge',
      'settings',
      'balance',
      'task',
    ],
    apply: (set) => apply(gatewayAssignmentOf(set, nodeId)),
  };
}

/** Undefined if this node is not a gateway. */
function gatewayAssignmentOf(set: AssignmentSet, nodeId: NodeId): GatewayAssignment | undefined {
  const settings = set.items<GatewayItem>('gateway/settings').get('settings');
  const [failover] = set.items<FailoverItem>('gateway-failover/published').values();
  return (
    settings && {
      nodeId,
      settings,
      routes: [...set.items<RoutesItem>('gateway/routes').values()],
      endpoints: [...set.items<EndpointsItem>('gateway/endpoints').values()],
      certificates: [...set.items<CertificateItem>('certificates/certificate').values()],
      challenges: [...set.items<ChallengeItem>('certificates/challenge').values()],
      publishers: publishersOf(set),
      ...(failover && { failover }),
      ...(set.tables.settings.get('settings')?.blocksOutside && { blocksOutside: true }),
    }
  );
}

function publishersOf({ tables }: AssignmentSet): GatewayAssignment['publishers'] {
  const hasTaskHere = (id: string): boolean =>
    [...tables.task.values()].some(
      ({ serviceId, desiredState }) =>
        serviceId === id && (desiredState === 'ready' || desiredState === 'running'),
    );
  const wanted: number[] = Object.values(gatewayPorts);
  return [...tables.balance.values()].flatMap((item) =>
    publishedPortsOf(item)
      // Skip a port that is published only on specific IPv4 addresses. It needs no socket, so the gateway can keep
      // listening on that port for the node's other addresses.
      .filter(({ addresses }) => addresses?.some((address) => address.includes(':')) ?? true)
      .filter(({ Protocol, PublishedPort }) => Protocol === 'tcp' && wanted.includes(PublishedPort))
      .filter(({ PublishMode }) => PublishMode !== 'host' || hasTaskHere(item.id))
      .map(({ PublishedPort: port }) => ({ port, service: item.name })),
  );
}
