/** Says in words what is wrong with a task's port. The reasons are worded to follow "due to". */
import { formatDuration, type Task } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import type { Entrance, PortFault, PortFinding } from './entrance.js';

export const portless =
  'a route without a port: the image does not expose exactly one. Set the label enxame.http.port';

const hostOf = ({ input }: ServiceBoard, { nodeId }: Readonly<Task>) =>
  input.view.nodes.get(nodeId ?? '')?.description.hostname;

const nameOf = (board: ServiceBoard, task: Readonly<Task>): string =>
  `task ${board.service.spec.Name}.${task.slot || hostOf(board, task)}`;

export function noAnswer(board: ServiceBoard, task: Readonly<Task>): string {
  return `no answer from node ${hostOf(board, task)} about the ports of ${nameOf(board, task)}. Run "enxame check"`;
}

function factOf(fault: PortFault): string {
  const { port } = fault;
  if (fault.is === 'failing') return `listens on port ${port}, but ${fault.text}`;
  if (fault.is === 'loopback') return `listens on port ${port} only on ${fault.address ?? 'localhost'}`;
  return fault.others.length > 0
    ? `listens on ${fault.others.slice(0, 3).join(', ')}, but not on port ${port}`
    : `did not listen on port ${port}`;
}

/** `limitMs` is how long the task was given to start, unless it had finished starting. */
export function faultReason(
  board: ServiceBoard,
  task: Readonly<Task>,
  fault: PortFault,
  { kind, limitMs }: Pick<Entrance, 'kind'> & { limitMs: number | undefined },
): string {
  const fact = `${nameOf(board, task)} ${factOf(fault)}`;
  if (fault.is === 'failing')
    return limitMs === undefined
      ? `a failed check: ${fact}. Correct the label enxame.check`
      : `a check that failed for ${formatDuration(limitMs)}: ${fact}. See "enxame logs ${board.service.spec.Name}"`;
  const closed = `a closed ${kind === 'published' ? 'published ' : ''}port: ${fact}`;
  if (fault.is === 'loopback') return `${closed}. Make the program listen on 0.0.0.0`;
  if (fault.others.length > 0 || limitMs === undefined) return `${closed}. Correct the port`;
  return `${closed} within ${formatDuration(limitMs)}. If the program needs longer, set the label enxame.rollout.deadline`;
}

/** For `Rollout.unconfirmed`. */
export function doubtOf(board: ServiceBoard, task: Readonly<Task>, finding: PortFinding): string[] {
  if (finding.is === 'open' || finding.is === 'portless') return [];
  if (finding.is === 'unanswered') return [noAnswer(board, task)];
  if (finding.is === 'assumed') return [`${nameOf(board, task)} ${finding.doubt}`];
  const ending = finding.is === 'closed' && finding.others.length === 0 ? '. It may still be starting' : '';
  return [`a published port was closed: ${nameOf(board, task)} ${factOf(finding)}${ending}`];
}
