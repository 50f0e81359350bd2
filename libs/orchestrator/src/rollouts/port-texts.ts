/** Says in words what is wrong with a task's port. */
import { formatDuration, type Task } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import type { ClosedPort, Entrance, PortFinding } from './entrance.js';

export const portless =
  'a route without a port: the image does not expose exactly one. Set the label enxame.http.port';

const protocolHints: Record<string, string> = {
  http: ': https for TLS, h2c for gRPC',
  https: ', or make the program accept TLS without a server name (SNI) or a client certificate',
};

const hostOf = ({ input }: ServiceBoard, { nodeId }: Readonly<Task>) =>
  input.view.nodes.get(nodeId ?? '')?.description.hostname;

const nameOf = (board: ServiceBoard, task: Readonly<Task>): string =>
  `task ${board.service.spec.Name}.${task.slot || hostOf(board, task)}`;

export function noAnswer(board: ServiceBoard, task: Readonly<Task>): string {
  return `no answer from node ${hostOf(board, task)} about the ports of ${nameOf(board, task)}. Run "enxame check"`;
}

function factOf({ is, port, others, protocol, address = 'localhost' }: ClosedPort): string {
  return {
    loopback: `listens on port ${port} only on ${address}`,
    elsewhere: `listens on ${others.slice(0, 3).join(', ')}, but not on port ${port}`,
    silent: `did not listen on port ${port}`,
    mismatch: `does not speak ${protocol} on port ${port}`,
    mute: `listens on port ${port}, but did not answer a test connection`,
  }[is];
}

/** Worded to follow "due to". `limitMs` is how long the task was given to start, unless it was serving already. */
export function closedReason(
  board: ServiceBoard,
  task: Readonly<Task>,
  closed: ClosedPort & Pick<Entrance, 'isPublished'> & { limitMs?: number },
): string {
  const advice = {
    loopback: '. Make the program listen on 0.0.0.0',
    elsewhere: '. Correct the port, or give a slow program a health check',
    silent:
      closed.limitMs === undefined
        ? '. Correct the port'
        : ` within ${formatDuration(closed.limitMs)}. If the program needs longer or waits for the old task to exit, give it a health check`,
    mismatch: `. Correct the route's protocol${protocolHints[closed.protocol!] ?? ''}`,
    mute:
      closed.limitMs === undefined
        ? '. Correct the port'
        : ` within ${formatDuration(closed.limitMs)}. If the program needs longer, give it a health check`,
  }[closed.is];
  const kind =
    closed.is === 'mismatch' ? 'wrong protocol' : `closed ${closed.isPublished ? 'published ' : ''}port`;
  return `a ${kind}: ${nameOf(board, task)} ${factOf(closed)}${advice}`;
}

/** Worded to follow "due to". */
export function lapseReason(board: ServiceBoard, task: Readonly<Task>, { is, port }: ClosedPort): string {
  const [kind, verb] = is === 'mute' ? ['program that hangs', 'answering'] : ['closed port', 'listening'];
  return `a ${kind}: ${nameOf(board, task)} has stopped ${verb} on port ${port}. See "enxame logs ${board.service.spec.Name}"`;
}

/** For `Rollout.unconfirmed`. */
export function doubtOf(board: ServiceBoard, task: Readonly<Task>, finding: PortFinding): string[] {
  if (finding.is === 'open' || finding.is === 'portless') return [];
  if (finding.is === 'unanswered') return [noAnswer(board, task)];
  if (finding.is === 'assumed') return [`${nameOf(board, task)} ${finding.doubt}`];
  if (finding.is === 'mute') return [`${nameOf(board, task)} ${factOf(finding)}`];
  const ending = finding.is === 'silent' ? '. It may still be starting' : '';
  return [`a published port was closed: ${nameOf(board, task)} ${factOf(finding)}${ending}`];
}
