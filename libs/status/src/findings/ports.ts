/** Checks of published ports. */
import type { PortConfig, PortConflict } from '#libs/model';
import type { ClusterFacts, NodeAloneFacts } from '../facts.js';
import { aboutService, listed, problem, type Found, type Identified } from './finding.js';
import { statusOnManager } from './local-node.js';

/** One finding for each port, however many nodes have a program there. */
export function portConflicts(facts: ClusterFacts | NodeAloneFacts): Identified[] {
  const groups = new Map<string, { conflict: PortConflict; holders: string[] }>();
  for (const { name, health } of facts.kind === 'cluster' ? facts.nodes : [facts]) {
    for (const conflict of health?.portConflicts ?? []) {
      const { service, port, protocol, address, isKept, holder } = conflict;
      const key = `${service} ${port}/${protocol} ${address} ${isKept}`;
      groups.set(key, { conflict, holders: [...(groups.get(key)?.holders ?? []), `${holder} on ${name}`] });
    }
  }
  return [...groups.values()].map(({ conflict, holders }) =>
    aboutService(
      'port',
      conflict.service,
      finding(conflict, listed(holders), fixFor(facts, conflict)),
      `${conflict.port}/${conflict.protocol}`,
    ),
  );
}

function finding(
  { service, port, protocol, address, isKept }: PortConflict,
  holders: string,
  command: Found['commands'][number],
): Found {
  const where = address === undefined ? '' : ` at ${address}`;
  const outcome = isKept
    ? `On the affected nodes, connections to that port${where} do not reach the service`
    : 'The service opened the port first, so IPv4 connections reach the service and not the other program';
  const found = problem(
    `Port ${port}/${protocol} of service ${service} is also used${where} by ${holders}. ${outcome}.`,
    command,
  );
  // A conflict on a loopback address is only advice. External clients never use it, so both programs get their own
  // traffic.
  return isKept && address?.startsWith('127.') ? { ...found, kind: 'advice' } : found;
}

function fixFor(
  facts: ClusterFacts | NodeAloneFacts,
  { service, port, protocol }: PortConflict,
): Found['commands'][number] {
  // Only a manager can change a service.
  if (facts.kind === 'node') return statusOnManager(facts.managers[0] ?? 'localhost');
  const own = facts.services
    .find(({ name }) => name === service)
    ?.ports?.find(({ PublishedPort, Protocol = 'tcp' }) => PublishedPort === port && Protocol === protocol);
  if (own === undefined) return `docker service inspect --pretty ${service}   # then publish a fixed port`;
  return `${republish(
    service,
    own,
    facts.services.flatMap(({ ports = [] }) => ports),
  )}   # or stop the other program, or change its port`;
}

/** Returns the command that moves a published port to a nearby port that no service publishes. */
export function republish(service: string, port: PortConfig, published: readonly PortConfig[]): string {
  const { TargetPort, PublishedPort = 0, Protocol = 'tcp', PublishMode = 'ingress' } = port;
  const taken = new Set(published.map((each) => each.PublishedPort));
  let next =
    PublishedPort < 1024 || PublishedPort > 65_000 ? 8000 + (PublishedPort % 1024) : PublishedPort + 1;
  while (taken.has(next)) next++;
  const target = `target=${TargetPort}${Protocol === 'tcp' ? '' : `,protocol=${Protocol}`}${PublishMode === 'host' ? ',mode=host' : ''}`;
  return `docker service update --publish-rm ${target} --publish-add published=${next},${target} ${service}`;
}
