/** Fetches a troubled task's last log line and health check output from its node. */
import { Demultiplexer } from '#libs/docker-api';
import type { TaskTrouble } from '#libs/model';
import type { EngineClient } from '../api/engine/engine-client.js';

const answerWaitMs = 3_000;
const logLines = 5;
const logBytesMax = 128 * 1024;
const textLengthMax = 300;

interface Inspected {
  Config: { Tty: boolean };
  State: { Health?: { Log?: { ExitCode: number; Output: string }[] } };
}

/** Adds what it can get: the node may be down, the container removed, or its log driver unreadable. */
export async function addEvidence(
  client: Pick<EngineClient, 'call' | 'open'>,
  task: TaskTrouble,
): Promise<void> {
  const { node, containerId } = task;
  if (node === undefined || containerId === undefined) return;
  const signal = AbortSignal.timeout(answerWaitMs);
  const path = `/containers/${encodeURIComponent(containerId)}`;
  try {
    const { status, body } = await client.call(node.id, 'GET', `${path}/json`, undefined, signal);
    if (status !== 200) return;
    const { Config, State } = body as Inspected;
    const check = State.Health?.Log?.at(-1);
    if (check !== undefined && check.ExitCode !== 0)
      task.healthCheck = { exitCode: check.ExitCode, output: lastLine(check.Output) };
    const answer = await client.open(node.id, `${path}/logs?stdout=1&stderr=1&tail=${logLines}`, signal);
    if (answer.statusCode !== 200) return void answer.destroy();
    const line = lastLine(await readLog(answer, Config.Tty));
    if (line !== '') task.lastLogLine = line;
  } catch {
    // The task's own error is still shown.
  }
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

function lastLine(text: string): string {
  const line = text.trimEnd().split('\n').at(-1)!.trim();
  return line.length > textLengthMax ? `${line.slice(0, textLengthMax)}...` : line;
}
