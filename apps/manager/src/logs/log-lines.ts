/** Formats log lines of tasks for the client: Docker's details in front, when asked for. Pure. */
import type { Task } from '#libs/model';

/** `com.docker.swarm.node.id=..,com.docker.swarm.service.id=..,com.docker.swarm.task.id=..`, keys in order. */
export function detailsOf(task: Readonly<Task>): string {
  const details = [
    ['com.docker.swarm.node.id', task.nodeId ?? ''],
    ['com.docker.swarm.service.id', task.serviceId],
    ['com.docker.swarm.task.id', task.id],
  ];
  return details.map(([key, value]) => `${key}=${encodeURIComponent(value ?? '')}`).join(',');
}

/**
 * A node's line is `TIME DETAILS text`, with the container's own details (`--log-opt labels=`, `env=`), which may be none.
 * The task's come in front of those.
 */
export function withDetails(line: Buffer, details: string, timestamps: boolean): Buffer {
  const time = line.indexOf(0x20) + 1;
  const end = line.indexOf(0x20, time);
  const own = line.toString('latin1', time, end);
  const all = Buffer.from(`${own === '' ? details : `${details},${own}`} `);
  return Buffer.concat([line.subarray(0, timestamps ? time : 0), all, line.subarray(end + 1)]);
}

/** The line behind the time it begins with. */
export function withoutTime(line: Buffer): Buffer {
  return line.subarray(line.indexOf(0x20) + 1);
}

/** A line of our own among a task's, with its time. */
export function noteLine(text: string, nowMs: number): Buffer {
  return Buffer.from(`${new Date(nowMs).toISOString().replace('Z', '000000Z')} ${text}\n`);
}
