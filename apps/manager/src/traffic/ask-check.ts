/** Has a running task's node send its service's `enxame.check`. */
import {
  checkWaitMs,
  isWanted,
  taskCheckPath,
  type CheckOrder,
  type CheckRequest,
  type CheckResult,
  type ClusterView,
  type Service,
  type Task,
} from '#libs/model';
import { portSpecOf } from '#libs/orchestrator';
import { askNode } from '../api/engine/ask-node.js';
import type { EngineClient } from '../api/engine/engine-client.js';
import { checkRequestOf } from './check-request.js';
import { exposedPortOf } from './entry-ports.js';

const answerWaitMs = checkWaitMs + 3_000;
const textLengthMax = 4_096;

type Client = Pick<EngineClient, 'call'>;

/** False for a task on a node of the previous release. */
export function canBeChecked(view: ClusterView, { nodeId }: Readonly<Task>): boolean {
  return view.nodes.get(nodeId ?? '')?.description.features?.includes('rollout-checks') === true;
}

/** Checks one running task once, preferably of the current version. Undefined without a check, a task or an answer. */
export async function askCheck(
  client: Client,
  view: ClusterView,
  service: Readonly<Service>,
): Promise<CheckResult | undefined> {
  const tasks = view
    .tasksOfService(service.id)
    .filter((task) => isWanted(task) && task.status.state === 'running' && canBeChecked(view, task))
    .filter(({ nodeId = '' }) => view.nodes.get(nodeId)?.status.state === 'ready');
  const task = tasks.find(({ revisionId }) => revisionId === service.revisionId) ?? tasks[0];
  const request = task && checkRequestOf(portSpecOf(view, service, task), exposedPortOf(task));
  return request && sendCheck(client, task, request);
}

/** Undefined if the node gives no usable answer. */
export async function sendCheck(
  client: Client,
  { nodeId, status: { container } }: Readonly<Task>,
  request: CheckRequest,
): Promise<CheckResult | undefined> {
  if (nodeId === undefined || container === undefined) return undefined;
  const order: CheckOrder = { containerId: container.id, request };
  const answer = await askNode<Partial<CheckResult>>(client, nodeId, taskCheckPath, answerWaitMs, order);
  const { passes, text } = answer ?? {};
  if (typeof passes !== 'boolean' || typeof text !== 'string') return undefined;
  return { passes, text: text.slice(0, textLengthMax) };
}
