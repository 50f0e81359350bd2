/** Checks of published ports. */
import type { PortConflict } from '#libs/model';
import type { ClusterFacts, NodeAloneFacts } from '../facts.js';
import { aboutService, listed, problem, type Found, type Identified } from './finding.js';

/** One finding for each port, however many nodes have a program there. */
export function portConflicts(facts: Pick<ClusterFacts, 'kind' | 'nodes'> | NodeAloneFacts): Identified[] {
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
      finding(conflict, listed(holders)),
      `${conflict.port}/${conflict.protocol}`,
    ),
  );
}

function finding({ service, port, protocol, address, isKept }: PortConflict, holders: string): Found {
  const where = address === undefined ? '' : ` at ${address}`;
  const outcome = isKept
    ? `On the affected nodes, connections to that port${where} do not reach the service`
    : 'The service opened the port first, so IPv4 connections reach the service and not the other program';
  const found = problem(
    `Port ${port}/${protocol} of service ${service} is also used${where} by ${holders}. ${outcome}.`,
    `docker service update --publish-rm TARGET/${protocol} --publish-add NEW_PORT:TARGET/${protocol} ${service}   # TARGET is the container port. Or stop the other program, or change its port`,
  );
  // Clients outside never use a loopback address, so both get what is meant for them.
  return isKept && address?.startsWith('127.') ? { ...found, kind: 'advice' } : found;
}
