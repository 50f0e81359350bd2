/** The pages that visitors see when the gateway has to answer by itself. The pages reveal nothing about the cluster. */
import { answer } from './text.js';

const pages = {
  404: [
    'Not Found',
    'There is no site at this address',
    'Check the address. A new site may not be ready yet.',
  ],
  502: ['Bad Gateway', 'This site is not responding', 'Please try again in a moment.'],
  503: ['Service Unavailable', 'This site is not available right now', 'Please try again in a moment.'],
  504: ['Gateway Timeout', 'This site took too long to respond', 'Please try again in a moment.'],
} as const;

/** Traefik's texts, which monitors match. */
const shortTexts = { 404: '404 page not found\n', 503: 'no available server\n' } as const;

/** Whole HTTP responses, by file name. */
export const errorPageFiles = Object.entries(pages).map(
  ([status, [reason, heading, advice]]): [string, string] => {
    const body = `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>${status} ${reason}</title>
<body style="font: 1.1rem/1.5 system-ui, sans-serif; max-width: 36rem; margin: 20vh auto; padding: 0 1rem">
<h1>${heading}</h1>
<p>${advice}</p>
<p><small>${status} ${reason}</small></p>
`;
    const head = [
      `HTTP/1.1 ${status} ${reason}`,
      'content-type: text/html; charset=utf-8',
      `content-length: ${Buffer.byteLength(body)}`,
      'cache-control: no-store',
      ...(status === '503' ? ['retry-after: 5'] : []),
    ];
    return [`${status}.http`, [...head, '', body].join('\r\n')];
  },
);

/** For failures that HAProxy finds by itself. Its 503 means that no task accepted the connection, which other proxies call 502. */
export const taskFailurePages = [
  'errorfile 502 502.http',
  'errorfile 503 502.http',
  'errorfile 504 504.http',
];

/** Browsers get the page, and other clients get one line of text. */
export function errorRules(status: keyof typeof shortTexts, condition = 'TRUE'): string[] {
  return [
    `http-request return status ${status} errorfile ${status}.http if ${condition} { req.fhdr(accept) -m sub text/html }`,
    `http-request ${answer(status, shortTexts[status], ['x-content-type-options', 'nosniff'])} if ${condition}`,
  ];
}
