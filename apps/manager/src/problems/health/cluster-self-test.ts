/**
 * `enxame check`: the ready nodes, or a random sample of them in a large cluster, test themselves. Then each connects
 * to the published port of the next.
 */
import {
  describeError,
  selfTestFinish,
  selfTestReach,
  selfTestStart,
  type ClusterSelfTest,
  type Node,
  type NodeSelfTest,
  type SelfTestReach,
  type TestedNode,
} from '#libs/model';
import { randomInt } from 'node:crypto';
import type { EngineClient } from '../../api/engine/engine-client.js';
import { callNode } from '../../api/engine/ask-node.js';
import { byHostname } from '../../objects/nodes/node.presenter.js';

const testedNodesMax = 32;
/** Generous, so that a node that is merely slow does not count as broken. */
const answerWaitMs = 400_000;

type Client = Pick<EngineClient, 'call'>;

interface Started {
  node: Readonly<Node>;
  result: TestedNode;
  kept?: NodeSelfTest['kept'];
}

export async function testCluster(
  nodes: readonly Readonly<Node>[],
  client: Client,
): Promise<ClusterSelfTest> {
  const ready = nodes.filter(({ status }) => status.state === 'ready');
  const sample = [...ready];
  while (sample.length > testedNodesMax) sample.splice(randomInt(sample.length), 1);
  sample.sort(byHostname);
  const started = await Promise.all(sample.map((node) => start(node, client)));
  const ring = started.filter(({ kept }) => kept !== undefined);
  if (ring.length > 1) await Promise.all(ring.map((to, index) => reach(ring.at(index - 1)!, to, client)));
  // A node that misses this call removes its container after a timeout.
  await Promise.allSettled(
    ring.map(({ node, kept }) => post(client, node, selfTestFinish, { id: kept?.id })),
  );
  const nodesNotReady = nodes.length - ready.length;
  return {
    nodesReady: ready.length,
    ...(nodesNotReady > 0 && { nodesNotReady }),
    nodes: started.map(({ result }) => result),
  };
}

async function start(node: Readonly<Node>, client: Client): Promise<Started> {
  const result = { name: node.description.hostname, address: node.status.address, failures: [] };
  try {
    const { failures, steps, kept } = await post<NodeSelfTest>(client, node, `${selfTestStart}?keep=1`, {});
    return { node, result: { ...result, failures, steps }, kept };
  } catch (error) {
    return { node, result: { ...result, error: describeError(error) } };
  }
}

async function reach(from: Started, to: Started, client: Client): Promise<void> {
  const { id, port } = to.kept!;
  const request = { id: from.kept?.id, target: { address: to.result.address, port, id } };
  try {
    const answer = await post<SelfTestReach>(client, from.node, selfTestReach, request);
    to.result.reached = { ...answer, from: from.result.name, port };
  } catch (error) {
    from.result.error = describeError(error);
  }
}

async function post<T>(client: Client, node: Readonly<Node>, path: string, body: object): Promise<T> {
  const answer = await callNode(client, node.id, path, answerWaitMs, body);
  if (answer.status === 200) return answer.body as T;
  const { message = `status ${answer.status}` } = (answer.body ?? {}) as { message?: string };
  throw new Error(message);
}
