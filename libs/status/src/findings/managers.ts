/** Checks of the managers as a group. */
import type { ClusterFacts } from '../facts.js';
import { advice, listed, problem, type Found } from './finding.js';
import { isSchedulable, revive } from './nodes.js';

export function quorum({ nodes, leaderFault }: ClusterFacts): Found[] {
  if (leaderFault === undefined) return [];
  const managers = nodes.filter(({ role }) => role !== 'worker');
  const needed = Math.floor(managers.length / 2) + 1;
  // Count a manager as up if it is only refused because of a wrong clock. Forcing a new cluster would be the wrong fix.
  const silent = managers.filter(({ health, silence }) => health === undefined && silence !== 'clock');
  const up = managers.length - silent.length;
  const restarts = silent.map(revive);
  if (up >= needed) return [problem(`The cluster has no leader at the moment: ${leaderFault}`, ...restarts)];
  const lost = problem(
    `The cluster has lost quorum: ${up} of ${managers.length} managers are reachable and ${needed} are needed.`,
    ...restarts,
    'docker swarm init --force-new-cluster   # on this manager, only if the others are permanently lost',
  );
  const details = [
    'Containers keep running, but nothing can be changed and failed tasks are not replaced. A service with enxame.failover=auto stops if its node cannot reach its standby either.',
    `Not responding: ${listed(silent.map(({ name }) => name))}. The cluster recovers by itself once ${needed} managers are up.`,
  ];
  return [{ ...lost, details }];
}

export function managerCount({ nodes, leaderFault }: ClusterFacts): Found[] {
  if (leaderFault !== undefined) return [];
  const managers = nodes.filter(({ role }) => role !== 'worker');
  const workers = nodes
    .filter((node) => node.role === 'worker' && isSchedulable(node))
    .map(({ id, name }) => id ?? name);
  if (managers.length === 1 && workers.length >= 2) {
    return [
      advice(
        `${managers[0]?.name} is the only manager. If it goes down, you cannot change the cluster until it is back.`,
        `docker node promote ${workers.slice(0, 2).join(' ')}`,
      ),
    ];
  }
  if (managers.length % 2 === 1) return [];
  const follower = managers.findLast(({ role }) => role === 'manager');
  return [
    advice(
      `The cluster has ${managers.length} managers. Use an odd number: an even number adds no fault tolerance.`,
      workers[0] === undefined
        ? `docker node demote ${follower?.id ?? follower?.name}   # or add another manager`
        : `docker node promote ${workers[0]}`,
    ),
  ];
}
