/** Short requests to a node's engine port that have their own time limit. */
import type { NodeId } from '#libs/model';
import type { EngineClient } from './engine-client.js';

type Client = Pick<EngineClient, 'call'>;

/** Sends a POST if there is a `body`, and otherwise a GET. Rejects if the node does not answer within `waitMs`. */
export function callNode(client: Client, nodeId: NodeId, path: string, waitMs: number, body?: object) {
  return client.call(nodeId, body ? 'POST' : 'GET', path, body, AbortSignal.timeout(waitMs), waitMs);
}

/** Like `callNode`, but returns only the body, or undefined if the node does not answer with status 200. */
export async function askNode<Answer>(...request: Parameters<typeof callNode>): Promise<Answer | undefined> {
  const answer = await callNode(...request).catch(() => undefined);
  return answer?.status === 200 ? (answer.body as Answer) : undefined;
}
