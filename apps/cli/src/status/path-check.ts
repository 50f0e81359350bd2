/**
 * Summarizes the connectivity tests of `enxame check`. Each path between two nodes has passed, has failed or was not
 * tested. Pure.
 */
import { connectivityFindings, listed, type ClusterFacts, type Finding, type NodeFacts } from '#libs/status';
import { printable } from '../output.js';
import { counted, findingLines } from './screen.js';

export interface CheckResult {
  /** A path is an ordered pair of nodes. */
  paths: { passed: number; failed: number; notTested: number };
  /** Why paths were not tested. */
  notTested: string[];
  /** A node tried to test a path and could not. */
  isIncomplete: boolean;
  /** Nodes that sent no results, except those that are known to be blocked. */
  silent: string[];
  findings: Finding[];
}

export function checkResult(facts: ClusterFacts, login = 'root'): CheckResult {
  const { nodes, blocked } = facts;
  const known = new Set(blocked.map(({ into }) => into.name));
  let [passed, failed] = [0, 0];
  const namesByReason = new Map<string, string[]>();
  for (const { name, health } of nodes) {
    const { tried = 0, faults = [], untested = [] } = health?.links ?? {};
    const broken = new Set(faults.map(({ to }) => to));
    failed += broken.size;
    passed += tried - new Set([...broken, ...untested.map(({ to }) => to)]).size;
    for (const reason of new Set(gapsOf(health?.links, nodes.length - 1)))
      namesByReason.set(reason, [...(namesByReason.get(reason) ?? []), name]);
  }
  const shortList = (names: string[]): string => (names.length > 5 ? `${names.length} nodes` : listed(names));
  return {
    paths: { passed, failed, notTested: Math.max(0, nodes.length * (nodes.length - 1) - passed - failed) },
    notTested: Array.from(namesByReason, ([reason, names]) => `From ${shortList(names)}: ${reason}.`),
    isIncomplete: nodes.some(({ health }) => Boolean(health?.links?.untested?.length)),
    silent: nodes
      .filter(({ name, health }) => health?.links === undefined && !known.has(name))
      .map(({ name }) => name),
    findings: connectivityFindings(facts, login),
  };
}

function* gapsOf(links: NonNullable<NodeFacts['health']>['links'], others: number): Generator<string> {
  if (links === undefined || others === 0) return;
  const { tried, untested = [] } = links;
  if (tried === 0) return yield 'no overlay network leads to the other nodes yet';
  for (const { reason } of untested) yield `the overlay test could not run (${reason})`;
  if (tried < others) yield `only ${tried} of the other ${others} nodes were tried`;
}

export function checkLines({ paths, notTested, silent, findings }: CheckResult): string[] {
  const total = paths.passed + paths.failed + paths.notTested;
  const isClean = findings.length + silent.length === 0;
  if (total === 0 && isClean) return ['The cluster has one node, so there are no paths to test.'];
  return [
    `${counted(total, 'path')} between nodes: ${paths.passed} passed, ${paths.failed} failed, ${paths.notTested} not tested. The test connects to the cluster's ports and sends full-size packets over the overlay network.`,
    ...(silent.length > 0 ? [`No results from ${silent.join(', ')}. See "enxame status".`] : []),
    ...(notTested.length > 0 ? ['', 'Not tested', ...notTested.map((line) => `  ${printable(line)}`)] : []),
    ...(findings.length > 0 ? ['', 'Problems', ...findings.flatMap(findingLines)] : []),
    ...(isClean && paths.passed === total ? ['All paths are open, and the clocks agree.'] : []),
  ];
}
