import { invalidArgument } from '../errors.js';
import { label, type LabelGroup } from './label.js';
import { duration, flag, hostName, oneOf, portNumber, quoted, routePath } from './values.js';

export interface HttpSite {
  host: string;
  /** Empty, or a prefix such as `/api`. */
  path: string;
}

export const http = {
  title: 'HTTPS gateway',
  page: 'gateway.md',
  feature: 'gateway',
  labels: {
    sites: label({
      name: 'enxame.http',
      summary:
        'Comma-separated host names. The gateway sends requests for these names to the service. Each name may start with `*.` and may be followed by a path.',
      parse: parseSites,
      samples: ['example.com,*.example.com,example.org/api', 'app.example.net'],
      scope: 'service',
      role: 'deployer',
    }),
    port: label({
      name: 'enxame.http.port',
      summary: 'The port that the tasks listen on. Required unless the image exposes exactly one TCP port.',
      parse: portNumber,
      samples: ['8080', '80'],
      scope: 'revision',
      role: 'deployer',
    }),
    protocol: label({
      name: 'enxame.http.protocol',
      summary: 'The protocol that the tasks use: `http`, `h2c` (HTTP/2 without TLS, as for gRPC) or `https`.',
      parse: oneOf('http', 'h2c', 'https'),
      default: 'http',
      samples: ['h2c', 'http', 'https'],
      scope: 'revision',
      role: 'deployer',
    }),
    redirects: label({
      name: 'enxame.http.redirect',
      summary: 'Redirect plain HTTP to HTTPS once the gateway has a certificate for the host name.',
      parse: flag,
      default: 'true',
      samples: ['false', 'true'],
      scope: 'service',
      role: 'deployer',
    }),
    isSticky: label({
      name: 'enxame.http.sticky',
      summary: "Use a cookie to send each client's requests to the same task.",
      parse: flag,
      default: 'false',
      samples: ['true', 'false'],
      scope: 'service',
      role: 'deployer',
    }),
    timeoutMs: label({
      name: 'enxame.http.timeout',
      summary:
        'How long the gateway waits for a task to start responding. If the protocol is `h2c`, the default is `1h`.',
      parse: duration({ min: '1ms', max: '7d' }),
      default: '60s',
      samples: ['5m', '30'],
      scope: 'service',
      role: 'deployer',
    }),
  },
} satisfies LabelGroup;

function parseSites(text: string): readonly HttpSite[] {
  const entries = text.split(/[\s,]+/).filter(Boolean);
  if (entries.length === 0) throw invalidArgument('expected a host name, such as app.example.com');
  return entries.map((entry) => {
    if (/^(?:true|false)$/i.test(entry))
      throw invalidArgument('expected host names, such as app.example.com');
    const [, name = '', written = ''] = /^(?:https?:\/\/)?([^/]*)(.*)$/is.exec(entry) ?? [];
    return { host: hostName(name), path: written && pathOf(written) };
  });
}

/** Without the `/` or `/*` that people put at the end. */
function pathOf(written: string): string {
  const segments = routePath(written).replace(/\/\*$/, '').split('/').filter(Boolean);
  if (segments.some((segment) => /^\.\.?$|[*%#]/.test(segment)))
    throw invalidArgument(
      `path ${quoted(written)} must be a plain prefix such as /api, without "*", "%", "#" or ".."`,
    );
  return segments.map((segment) => `/${segment}`).join('');
}
