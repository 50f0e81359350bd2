/** A node's self-test: it runs real containers, and tests their sandbox and network. */

/** POST on a node: runs the local steps and answers with a `NodeSelfTest`. With `?keep=1` the container stays for other nodes. */
export const selfTestStart = '/_enxame/self-test';
/** POST `{ id, target }` on a node: connects from its kept container to another node's. Answers with a `SelfTestReach`. */
export const selfTestReach = '/_enxame/self-test/reach';
/** POST `{ id }` on a node: removes its kept container. */
export const selfTestFinish = '/_enxame/self-test/finish';
/** POST on a manager: tests the nodes and the paths between them. Answers with a `ClusterSelfTest`. */
export const clusterSelfTest = '/_enxame/cluster-self-test';

/** In the order in which they start. The last four run at the same time. */
export const selfTestSteps = [
  'image',
  'network',
  'start',
  'exec',
  'user',
  'signal',
  'shared-memory',
  'memory-limit',
  'dns',
  'outgoing',
  'published-port',
  'vxlan',
] as const;
export type SelfTestStep = (typeof selfTestSteps)[number];

export type SelfTestResult =
  | { step: SelfTestStep; result: 'passed' | 'failed' }
  | { step: SelfTestStep; result: 'not-tested'; reason: string };

export interface SelfTestFailure {
  step: SelfTestStep;
  error: string;
  /** Settings that are the likely cause, the most likely first. */
  suspects: { reason: string; command: string }[];
}

export interface NodeSelfTest {
  /** Empty if the node passed. */
  failures: SelfTestFailure[];
  /** One for each step. */
  steps: SelfTestResult[];
  /** With `?keep=1`, if the node passed. The container answers with `id` on this published port. */
  kept?: { id: string; port: number };
}

export interface SelfTestTarget {
  address: string;
  port: number;
  id: string;
}

export interface SelfTestReach {
  /** Absent if the other node's container answered. */
  error?: string;
}

export interface ClusterSelfTest {
  /** A large cluster tests a sample. */
  nodesReady: number;
  /** The nodes that could not be tested, because they are not ready. Absent if there are none. */
  nodesNotReady?: number;
  nodes: TestedNode[];
}

export interface TestedNode {
  name: string;
  address: string;
  failures: SelfTestFailure[];
  /** Absent if the node sent no result. */
  steps?: SelfTestResult[];
  /** Why the node sent no result. */
  error?: string;
  /** The connection to this node's published port from a container on node `from`. */
  reached?: SelfTestReach & { from: string; port: number };
}
