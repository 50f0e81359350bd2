import type { ClusterNode } from '../machine-facts.js';

/** A healthy cluster of `count` nodes, whose first ones are its managers. */
export function nodesOf(managers: number, count: number): ClusterNode[] {
  return Array.from({ length: count }, (_, place) => {
    const number = place + 1;
    const address = `10.0.1.${10 + number}`;
    const isManager = number <= managers;
    const standing = { isManager, isLeader: number === 1, isUp: true, isWell: true };
    return { id: `n${number}`, name: `m${number}`, address, ...standing };
  });
}
