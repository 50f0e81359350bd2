/** The line that HAProxy logs for each request, which feeds the metrics and the access log. */
import type { RequestRecord } from '../contract.js';
import { healthBackend, routeOfBackend, taskOfServer } from './names.js';

/**
 * The fields of a log line. After a change the agent must still read the old format: HAProxy's workers outlive
 * upgrades.
 */
const fields = '%f %[var(txn.route)] %s %[var(txn.picked)] %HM %HV %ST %rc %ts %Ta %Tr %U %B'.split(' ');
const accessTexts = { host: 'req.fhdr(host)', target: 'pathq', agent: 'req.fhdr(user-agent)' };

/** Frontend lines. They come before all other rules, to see the request as the client sent it. */
export function logRules(writesAccessLog: boolean): string[] {
  const texts = writesAccessLog ? Object.entries(accessTexts) : [];
  const access = writesAccessLog ? ['%ci', ...texts.map(([name]) => `%[var(txn.${name}),base64]`)] : [];
  return [
    'log ring@requests len 8192 format raw local0 info',
    `log-format "${[...fields, ...access].join(' ')}"`,
    ...texts.map(([name, fetch]) => `http-request set-var(txn.${name}) ${fetch},bytes(0,1500)`),
  ];
}

/**
 * Parses whole lines. While the access log is off, requests that differ only in size share one record unless they
 * failed or were retried, so that a busy gateway pays for little more than one lookup per request, and its counts stay
 * exact. Requests are never merged across a failure, because ejection counts consecutive failures.
 */
export function parseLog(lines: string): RequestRecord[] {
  const records: RequestRecord[] = [];
  const shared = new Map<string, RequestRecord>();
  for (const line of lines.split('\n')) {
    const sentAt = line.lastIndexOf(' ');
    const receivedAt = line.lastIndexOf(' ', sentAt - 1);
    const key = line.slice(0, receivedAt);
    const known = shared.get(key);
    if (known !== undefined) {
      known.count++;
      known.requestBytes += Number(line.slice(receivedAt + 1, sentAt));
      known.responseBytes += Number(line.slice(sentAt + 1));
      continue;
    }
    const record = parseLine(line);
    if (record === undefined) continue;
    records.push(record);
    if (record.status >= 500 || record.retries > 0 || record.isTaskFailure) shared.clear();
    else if (record.access === undefined) shared.set(key, record);
  }
  return records;
}

/** Undefined for lines about something else, and for requests that an old worker passed on to the current one. */
function parseLine(line: string): RequestRecord | undefined {
  const [scheme, backend = '', server = '', picked = '', method = '', protocol = '', ...rest] =
    line.split(' ');
  if ((scheme !== 'http' && scheme !== 'https') || rest.length < 7 || server === 'successor')
    return undefined;
  const [status, retryCount = '', ending = '', duration, response, received, sent, client, ...texts] = rest;
  // A plus sign means that the retry went to another server.
  const retries = Number(retryCount) || Number(retryCount.startsWith('+'));
  const task = taskOfServer(server);
  const failed = retries > 0 && picked !== server ? taskOfServer(picked) : undefined;
  const record: RequestRecord = {
    count: 1,
    scheme,
    method,
    protocol,
    status: statusOf(Number(status), ending),
    retries,
    isTaskFailure: task !== undefined && /^(?:[Ss][CH]|PH)/.test(ending),
    durationMs: Math.max(0, Number(duration)),
    requestBytes: Number(received),
    responseBytes: Number(sent),
  };
  Object.assign(record, routeOfBackend(backend), task);
  if (backend === healthBackend) record.isHealthCheck = true;
  if (failed) record.failedRevisionId = failed.revisionId;
  if (Number(response) >= 0) record.responseMs = Number(response);
  if (client !== undefined) {
    const [host = '', target = '', userAgent = ''] = texts.map((text) =>
      Buffer.from(text, 'base64').toString(),
    );
    record.access = { client, host, target, userAgent };
  }
  return record;
}

/** `ending` is HAProxy's termination state: who ended the request, and in which phase. */
function statusOf(logged: number, ending: string): number {
  if (logged < 0 || /^C[CHQ]/.test(ending)) return 499;
  return logged === 503 && /^[Ss]C/.test(ending) ? 502 : logged;
}
