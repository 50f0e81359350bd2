/** `enxame audit`. */
import type { AuditEntry } from '#libs/api-client';
import { aligned } from '../output.js';
import { apiClient } from '../api.js';
import { printJson } from '../print-json.js';
import { shownTime } from './tokens.js';

const pageSizeMax = 1_000;

export async function showAudit({
  token,
  last,
  json,
}: {
  token?: string;
  last: number;
  json: boolean;
}): Promise<void> {
  const entries: AuditEntry[] = [];
  for (let after: string | undefined; entries.length < last; ) {
    const limit = Math.min(last - entries.length, pageSizeMax);
    const page = await apiClient().call('listAudit', { query: { token, limit, after } });
    entries.push(...page.items);
    after = page.next;
    if (after === undefined) break;
  }
  entries.reverse();
  if (json) return printJson(entries);
  const head = ['TIME (UTC)', 'TOKEN', 'FROM', 'REQUEST', 'OBJECT', 'RESULT'];
  console.log(aligned([head, ...entries.map(rowOf)]).join('\n'));
}

function rowOf({
  time,
  token,
  address,
  manager,
  method,
  path,
  object,
  status,
  refusal,
}: AuditEntry): string[] {
  const result = status === 0 ? 'no response' : status < 400 ? 'ok' : `${status} ${refusal ?? 'failed'}`;
  return [
    shownTime(time),
    token ?? '(root)',
    address ?? `socket on ${manager}`,
    `${method} ${path}`,
    object ?? '',
    result,
  ];
}
