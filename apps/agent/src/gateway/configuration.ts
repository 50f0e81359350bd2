/** Joins the cluster's assignment and this node's own facts into the configuration that HAProxy should have. */
import { renderGateway, type DesiredState, type EndpointsItem, type GatewayHost } from '#libs/gateway';
import { defaultCertificateId, type ServiceId } from '#libs/model';
import type { GatewayPort } from '#libs/network';
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { gatewayPorts, type GatewayAssignment } from './assignment.js';
import { certificateList, gatewayUserId, type Configuration } from './gateway-folder.js';
import { challengeSockets } from './haproxy-callbacks.js';

export interface NodeFacts {
  listeners: readonly GatewayPort[];
  /** See `NodeConfig.gatewayPortOffset`. */
  portOffset?: number;
  /** The source address for connections to tasks. */
  source: string;
  connectionsMax: number;
  /** Tasks that this node does not use, although the leader lists them. */
  avoided: ReadonlySet<string>;
  /** Services whose requests are held during a replacement. */
  paused?: ReadonlySet<ServiceId>;
  /** The routes to those services that hold no longer. */
  resumed?: ReadonlySet<string>;
  isShuttingDown?: boolean;
}

export function configurationOf(
  assignment: GatewayAssignment,
  node: NodeFacts,
  previous: DesiredState | undefined,
): Configuration {
  const { settings, routes, challenges } = assignment;
  const hasDefault = assignment.certificates.some(({ id }) => id === defaultCertificateId);
  const listeners = node.listeners.filter(({ port }) => hasDefault || port !== gatewayPorts.https);
  const bindsOf = (wanted: number): string[] =>
    listeners
      .filter(({ port }) => port === wanted)
      .map(
        ({ address, port }) =>
          `${address}:${port + (node.portOffset ?? 0)}${address.includes(':') ? ' v6only' : ''}`,
      );
  const binds = { http: bindsOf(gatewayPorts.http), https: bindsOf(gatewayPorts.https) };
  const certificates = binds.https.length === 0 ? [] : assignment.certificates;
  const host: GatewayHost = {
    binds,
    user: { uid: gatewayUserId, gid: gatewayUserId },
    connectionsMax: node.connectionsMax,
    // With SO_REUSEPORT, another HAProxy on this machine could silently share the ports.
    globalLines: ['chroot .', 'noreuseport'],
    nodeId: assignment.nodeId,
    source: node.source,
    certificateList,
    httpChallengeSocket: challengeSockets.http,
    ...(challenges.some(({ type }) => type === 'tls-alpn-01')
      ? { tlsChallengeSocket: challengeSockets.tls }
      : {}),
  };
  const state = renderGateway(
    {
      host,
      settings,
      routes,
      endpoints: new Map(assignment.endpoints.map((item) => [item.id, without(item, node.avoided)])),
      paused: node.paused,
      resumed: node.resumed,
      isShuttingDown: node.isShuttingDown,
      certifiedNames: new Set(certificates.flatMap(({ names }) => names)),
      challengedNames: new Set(challenges.filter(({ type }) => type === 'http-01').map(({ id }) => id)),
    },
    previous,
  );
  return { state, certificates: new Map(certificates.map((item) => [item.id, item])), listeners };
}

/**
 * Removes the avoided tasks. Returns the item unchanged if it has none of them, or only them: trying them is better
 * than refusing every request.
 */
function without(item: EndpointsItem, avoided: ReadonlySet<string>): EndpointsItem {
  if (avoided.size === 0) return item;
  const endpoints = item.endpoints.filter(({ taskId }) => !avoided.has(taskId));
  return endpoints.length === item.endpoints.length || endpoints.length === 0 ? item : { ...item, endpoints };
}

/**
 * Returns how many client connections this machine has memory and file descriptors for. Each may need a second
 * connection, to a task.
 */
export function connectionLimit(): number {
  const files = Number(/^Max open files +\d+ +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1]);
  return Math.floor(Math.min(100_000, totalmem() / (128 * 1024), files / 3));
}
