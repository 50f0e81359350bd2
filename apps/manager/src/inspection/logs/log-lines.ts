/** Formats task log lines for the client, prefixing Docker's details if requested. Pure. */
import type { Task } from '#libs/model';

/** Returns `com.docker.swarm.node.id=..,com.docker.swarm.service.id=..,com.docker.swarm.task.id=..`, sorted by key. */
export function detailsOf(task: Readonly<Task>): string {
  const details = [
    ['com.docker.swarm.node.id', task.nodeId ?? ''],
    ['com.docker.swarm.service.id', task.serviceId],
    ['com.docker.swarm.task.id', task.id],
  ];
  return details.map(([key, value]) => `${key}=${encodeURIComponent(value ?? '')}`).join(',');
}

/**
 * A line from a node has the form `TIME DETAILS text`, where DETAILS are the container's own (`--log-opt labels=`,
 * `env=`) and may be empty. This inserts the task's details before them.
 */
export function withDetails(line: Buffer, details: string, timestamps: boolean): Buffer {
  const time = line.indexOf(0x20) + 1;
  const end = line.indexOf(0x20, time);
  const own = line.toString('latin1', time, end);
  const all = Buffer.from(`${own === '' ? details : `${details},${own}`} `);
  return Buffer.concat([line.subarray(0, timestamps ? time : 0), all, line.subarray(end + 1)]);
}

/** Returns the line without its leading timestamp. */
export function withoutTime(line: Buffer): Buffer {
  return line.subarray(line.indexOf(0x20) + 1);
}

/** Returns a timestamped line with a message from Enxame, to insert into a task's log. */
export function noteLine(text: string, nowMs: number): Buffer {
  return Buffer.from(`${new Date(nowMs).toISOString().replace('Z', '000000Z')} ${text}\n`);
}
