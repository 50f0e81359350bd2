/** `enxame logs`. */
import { ApiError, type ServiceLogLine } from '#libs/api-client';
import { describeError } from '#libs/model';
import { once } from 'node:events';
import { apiClient } from '../api.js';
import { printable, warn } from '../output.js';
import { currentProject, fullServiceName } from '../service-name.js';
import { UserError } from '../user-error.js';

interface LogsOptions {
  since?: string;
  until?: string;
  grep?: string;
  context?: number;
  ignoreCase: boolean;
  tail?: number;
  follow: boolean;
  json: boolean;
}

export async function printLogs(given: string, { json, ...query }: LogsOptions): Promise<void> {
  // A project's name means the whole stack, even if one of its services has that name too.
  const params = { name: given === (await currentProject())?.name ? given : await fullServiceName(given) };
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // EPIPE is not a failure: a reader such as `head` has closed the pipe.
    process.exit(error.code === 'EPIPE' ? 0 : 1);
  });
  let isComplete = false;
  try {
    for await (const { lines, missing, caughtUp } of apiClient().stream('searchLogs', { params, query })) {
      const text = lines.map((line) => `${json ? JSON.stringify(line) : formatLine(line)}\n`).join('');
      if (!process.stdout.write(text)) await once(process.stdout, 'drain');
      if (caughtUp) isComplete = !query.follow;
      if (missing === undefined) continue;
      warn(`logs from ${missing.node} are missing: ${missing.reason}`);
      process.exitCode = 1;
    }
  } catch (cause) {
    if (cause instanceof ApiError || cause instanceof UserError) throw cause;
    throw new UserError(`the logs were cut off: ${describeError(cause)}`, { cause });
  }
  if (!isComplete) throw new UserError('the logs were cut off: the manager closed the connection');
}

function formatLine({ time, service, slot, taskId, node, text }: ServiceLogLine): string {
  const task = [service, ...(slot === 0 ? [] : [slot]), taskId.slice(0, 6)].join('.');
  // Keep tabs, because they indent stack traces.
  return `${time.slice(0, 23)}Z ${task}@${node} | ${text}`.split('\t').map(printable).join('\t');
}
