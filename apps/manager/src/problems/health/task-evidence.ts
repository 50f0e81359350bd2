/** Fetches a troubled task's last log lines and health check output from its node. */
import { Demultiplexer } from '#libs/docker-api';
import type { TaskTrouble } from '#libs/model';
import type { EngineClient } from '../../api/engine/engine-client.js';

const answerWaitMs = 3_000;
const logLinesMax = 10;
const logBytesMax = 128 * 1024;
const textLengthMax = 300;

interface Inspected {
  Config: { Tty: boolean };
  State: { Health?: { Log?: { ExitCode: number; Output: string }[] } };
}

export interface Evidence extends Pick<TaskTrouble, 'healthCheck'> {
  logLines: string[];
}

type Client = Pick<EngineClient, 'call' | 'open'>;

export async function addEvidence(client: Client, task: TaskTrouble): Promise<void> {
  const { healthCheck, logLines } = await readEvidence(client, task);
  if (healthCheck !== undefined) task.healthCheck = healthCheck;
  if (logLines.length > 0) task.lastLogLine = logLines.at(-1)!.trim();
}

/** Returns whatever is available: the node may be down, the container removed, or its log driver unreadable. */
export async function readEvidence(client: Client, { node, containerId }: TaskTrouble): Promise<Evidence> {
  const evidence: Evidence = { logLines: [] };
  if (node === undefined || containerId === undefined) return evidence;
  const signal = AbortSignal.timeout(answerWaitMs);
  const path = `/containers/${encodeURIComponent(containerId)}`;
  try {
    const { status, body } = await client.call(node.id, 'GET', `${path}/json`, undefined, signal);
    if (status !== 200) return evidence;
    const { Config, State } = body as Inspected;
    const checks = State.Health?.Log ?? [];
    // Prefer a check that exited by itself. One that ran while the container stopped was killed or never started, and
    // would hide the cause.
    const failing = checks.slice(checks.findLastIndex(({ ExitCode }) => ExitCode === 0) + 1);
    const check = failing.findLast(({ ExitCode }) => ExitCode > 0 && ExitCode < 128) ?? failing[0];
    if (check !== undefined)
      evidence.healthCheck = {
        exitCode: check.ExitCode,
        output: lastLines(check.Output).at(-1)?.trim() ?? '',
      };
    const answer = await client.open(node.id, `${path}/logs?stdout=1&stderr=1&tail=${logLinesMax}`, signal);
    if (answer.statusCode === 200) evidence.logLines = lastLines(await readLog(answer, Config.Tty));
    else answer.destroy();
  } catch {
    // The task's own error is still shown.
  }
  return evidence;
}

async function readLog(stream: AsyncIterable<Buffer>, isTty: boolean): Promise<string> {
  const frames = new Demultiplexer();
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    parts.push(...(isTty ? [chunk] : frames.push(chunk).map(({ data }) => data)));
    bytes += chunk.length;
    if (bytes > logBytesMax) break;
  }
  return Buffer.concat(parts).toString('utf8');
}

function lastLines(text: string): string[] {
  return text
    .split('\n')
    .map((line) => line.trimEnd())
    .filter((line) => line !== '')
    .slice(-logLinesMax)
    .map((line) => (line.length > textLengthMax ? `${line.slice(0, textLengthMax)}...` : line));
}
