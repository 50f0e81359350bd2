/** Runs the self-test of a node or a cluster, and turns its result into findings. */
import {
  clusterSelfTest,
  selfTestStart,
  type ClusterSelfTest,
  type NodeSelfTest,
  type SelfTestFailure,
  type SelfTestStep,
  type TestedNode,
} from '#libs/model';
import { advice, forLogin, listed, onNode, problem, type Finding, type Found } from '#libs/status';
import { callEndpoint, unreachable } from '../endpoint/call-endpoint.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import { counted, findingLines } from '../status/screen.js';
import { UserError } from '../user-error.js';

export interface SelfTestReport {
  /** What passed and what was skipped. */
  summary: string[];
  findings: Finding[];
  nodesPassed: number;
}

const timeoutMs = 900_000;

const stepWords = {
  image: { name: 'storing an image', failure: 'cannot store an image' },
  network: { name: 'creating a network', failure: 'cannot create a network' },
  start: { name: 'container startup', failure: 'cannot start a container' },
  exec: { name: 'exec', failure: 'cannot run a command in a container' },
  user: { name: 'changing user', failure: 'does not let a container change its user' },
  signal: { name: 'signals', failure: "does not let a container's processes signal each other" },
  'shared-memory': { name: 'shared memory', failure: 'does not let a container use shared memory' },
  'memory-limit': { name: 'memory limits', failure: 'does not enforce memory limits' },
  dns: { name: 'DNS', failure: 'has no working DNS in containers' },
  outgoing: { name: 'outgoing traffic', failure: 'does not forward outgoing traffic of containers' },
  'published-port': { name: 'published ports', failure: 'does not answer on published ports' },
  vxlan: { name: 'VXLAN', failure: 'cannot create overlay networks' },
} as const satisfies Record<SelfTestStep, { name: string; failure: string }>;

/** One line for each reason why steps did not run. */
function untestedLines(nodes: readonly Pick<TestedNode, 'name' | 'steps'>[]): string[] {
  const byReason = new Map<string, { names: Set<string>; steps: Set<string> }>();
  for (const { name, steps = [] } of nodes) {
    for (const one of steps) {
      if (one.result !== 'not-tested') continue;
      const group = byReason.get(one.reason) ?? { names: new Set(), steps: new Set() };
      byReason.set(one.reason, group);
      group.names.add(name);
      group.steps.add(stepWords[one.step]?.name ?? one.step);
    }
  }
  return [...byReason].map(
    ([why, { names, steps }]) => `Not tested on ${listed([...names])}: ${[...steps].join(', ')} (${why}).`,
  );
}

export async function testNode(endpoint: Endpoint, name: string): Promise<SelfTestReport> {
  const result = await post<NodeSelfTest>(endpoint, selfTestStart);
  const found = result.failures.map((failure) => failureFinding(name, failure, (command) => command));
  const untested = untestedLines([{ name, ...result }]);
  if (found.length > 0)
    return { summary: ['Self-test failed.', ...untested], findings: forLogin(found, 'root'), nodesPassed: 0 };
  const summary = [
    'Self-test passed: a test container started, resolved a name, sent outgoing traffic and answered on a published port.',
    ...untested,
  ];
  return { summary, findings: [], nodesPassed: 1 };
}

export async function testCluster(endpoint: Endpoint, login: string): Promise<SelfTestReport> {
  return reportOf(await post<ClusterSelfTest>(endpoint, clusterSelfTest), login);
}

export function reportOf(
  { nodes, nodesReady, nodesNotReady }: ClusterSelfTest,
  login: string,
): SelfTestReport {
  const passed = nodes.filter(({ failures, error }) => failures.length === 0 && !error);
  const reached = nodes.filter((node) => node.reached !== undefined && node.reached.error === undefined);
  const sample = nodes.length < nodesReady ? ` (sampled at random from ${nodesReady} ready nodes)` : '';
  const summary = [
    `Self-test passed on ${passed.length} of ${counted(nodes.length, 'node')}${sample}. The test covers container startup, DNS, outgoing traffic and published ports.`,
    ...(nodesNotReady ? [`Not tested: ${counted(nodesNotReady, 'node')} that the leader cannot reach.`] : []),
    ...untestedLines(nodes),
    ...(reached.length > 0
      ? [`The published test port on ${counted(reached.length, 'node')} was reachable from another node.`]
      : []),
  ];
  return { summary, findings: forLogin(nodes.flatMap(nodeFindings), login), nodesPassed: passed.length };
}

export function selfTestLines({ summary, findings }: SelfTestReport): string[] {
  const section = (title: string, wanted: Finding['kind']): string[] => {
    const lines = findings.filter(({ kind }) => kind === wanted).flatMap(findingLines);
    return lines.length === 0 ? [] : ['', title, ...lines];
  };
  return [...summary, ...section('Problems', 'wrong'), ...section('Warnings', 'advice')];
}

function nodeFindings(node: TestedNode): Found[] {
  const { name, failures, error, reached } = node;
  const found = failures.map((failure) => failureFinding(name, failure, (command) => onNode(node, command)));
  if (error !== undefined)
    found.push(
      problem(`Node ${name} did not finish its self-test: ${error}`, onNode(node, 'journalctl -u enxame')),
    );
  // Not a problem: firewalls that allow only chosen ports are common, and the test port is random.
  if (reached?.error !== undefined) {
    found.push({
      ...advice(
        `A container on ${reached.from} cannot reach test port ${reached.port}, published on ${name}: ${reached.error}.`,
      ),
      details: [
        'Both nodes passed their own tests, so a firewall between them blocks the port.',
        "Open your services' published ports in that firewall. It is often your hosting provider's firewall.",
      ],
    });
  }
  return found;
}

function failureFinding(
  name: string,
  { step, error, suspects }: SelfTestFailure,
  at: (command: string) => Found['commands'][number],
): Found {
  return {
    ...problem(
      `Node ${name} ${stepWords[step]?.failure ?? `failed step ${step}`}: ${error}`,
      ...suspects.map(({ command }) => at(command)),
    ),
    details: suspects.map(({ reason }) => `Likely cause: ${reason}.`),
  };
}

async function post<T>(endpoint: Endpoint, path: string): Promise<T> {
  const { status, body } = await callEndpoint(endpoint, { method: 'POST', path, timeoutMs }).catch(
    (error: unknown) => Promise.reject(unreachable(endpoint, error)),
  );
  if (status !== 200) throw new UserError(`the self-test failed with status ${status}: ${body.trim()}`);
  return JSON.parse(body) as T;
}
