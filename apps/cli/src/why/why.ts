/** `enxame why`. The manager works out the answer, so that the dashboard and `enxame deploy` give the same one. */
import type { Operations } from '#libs/api-client';
import { printable } from '../output.js';
import { apiClient } from '../api.js';
import { printJson } from '../print-json.js';

type Explanation = Operations['explainService']['response'];

export async function why(service: string, { json }: { json: boolean }): Promise<void> {
  const answer = await apiClient().call('explainService', { params: { id: service } });
  if (json) printJson(answer);
  else console.log(whyLines(answer).join('\n'));
  if (!answer.asDeclared) process.exitCode = 1;
}

export function whyLines({ summary, asDeclared, causes }: Explanation): string[] {
  if (asDeclared) return [`${summary} No problem was found.`];
  const lines = causes.flatMap(({ message, details, logLines, suggestions }) => [
    '',
    message,
    ...details.map((line) => `  ${line}`),
    ...(logLines.length === 0 ? [] : ['  Last log lines:', ...logLines.map((line) => `    | ${line}`)]),
    ...(suggestions.length === 0 ? [] : ['  What to try:']),
    ...suggestions.flatMap(({ text, command }) =>
      command ? [`    ${text}:`, `      ${command}`] : [`    ${text}.`],
    ),
  ]);
  // Strip control codes, so that a container's output cannot move the cursor or change the terminal's settings.
  return [summary, ...lines].map(printable);
}
