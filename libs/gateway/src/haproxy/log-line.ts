/** The line that HAProxy logs for each request, which feeds the metrics and the access log. */
import type { RequestRecord } from '../contract.js';
import { routeOfBackend, taskOfServer } from './names.js';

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

/** Undefined for lines about something else, and for requests that an old worker passed on to the current one. */
export function parseLogLine(line: string): RequestRecord | undefined {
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
    scheme,
    ...routeOfBackend(backend),
    ...task,
    method,
    protocol,
    status: statusOf(Number(status), ending),
    retries,
    isTaskFailure: task !== undefined && /^(?:[Ss][CH]|PH)/.test(ending),
    durationMs: Math.max(0, Number(duration)),
    requestBytes: Number(received),
    responseBytes: Number(sent),
  };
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
