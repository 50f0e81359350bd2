import { invalidArgument } from '../errors.js';
import { label, type LabelGroup } from './label.js';
import {
  addressRange,
  duration,
  expected,
  flag,
  hostName,
  names,
  oneOf,
  orOff,
  portNumber,
  principal,
  quoted,
  routePath,
} from './values.js';

export interface HttpSite {
  /** `*` for the default route. */
  host: string;
  /** The port of the tasks. */
  port?: number;
  /** Empty, or a prefix such as `/api`. */
  path: string;
}

export const http = {
  title: 'HTTPS gateway',
  page: '../deploy/gateway.md',
  labels: {
    sites: label({
      name: 'enxame.http',
      summary:
        'Comma-separated host names. The gateway sends requests for these names to the service. Each name may start with `*.` and may be followed by the port of the tasks (`:9000`) and a path. `*` alone is the default route.',
      parse: parseSites,
      samples: [
        'example.com,*.example.com,example.org/api',
        'app.example.net',
        's3.example.net:9000,console.example.net:9001',
      ],
      // Tasks of an older revision keep the ports that this label had then. The host names always come from the current
      // spec.
      scope: 'revision',
    }),
    port: label({
      name: 'enxame.http.port',
      summary: 'The port that the tasks listen on. Required unless the image exposes exactly one TCP port.',
      parse: portNumber,
      samples: ['8080', '80'],
      scope: 'revision',
    }),
    protocol: label({
      name: 'enxame.http.protocol',
      summary: 'The protocol that the tasks use: `http`, `h2c` (HTTP/2 without TLS, as for gRPC) or `https`.',
      parse: oneOf('http', 'h2c', 'https'),
      default: 'http',
      samples: ['h2c', 'http', 'https'],
      scope: 'revision',
    }),
    redirects: label({
      name: 'enxame.http.redirect',
      summary: 'Redirect plain HTTP to HTTPS once the gateway has a certificate for the host name.',
      parse: flag,
      default: 'true',
      samples: ['false', 'true'],
    }),
    isSticky: label({
      name: 'enxame.http.sticky',
      summary: "Use a cookie to send each client's requests to the same task.",
      parse: flag,
      default: 'false',
      samples: ['true', 'false'],
    }),
    timeoutMs: label({
      name: 'enxame.http.timeout',
      summary:
        'How long the gateway waits for a task to start responding. If the protocol is `h2c`, the default is `1h`.',
      parse: duration({ min: '1ms', max: '7d' }),
      default: '60s',
      samples: ['5m', '30'],
    }),
    redirectFrom: label({
      name: 'enxame.http.redirect-from',
      summary: 'Host names that redirect to the first host name in `enxame.http`.',
      parse: (text): readonly string[] =>
        names('host names', /./, 100)(text).map((each) => hostName(each.replace(/^https?:\/\/|\/$/gi, ''))),
      samples: ['www.example.com'],
      needs: 'enxame.http',
    }),
    auth: label({
      name: 'enxame.http.auth',
      summary:
        'The full name of a secret that holds an htpasswd file. Visitors must log in as one of its users. `off` removes the login.',
      parse: orOff((text) =>
        /^[\w.-]{1,64}$/.test(text) ? text : expected('the name of a secret that holds an htpasswd file'),
      ),
      isSensitive: true,
      samples: ['shop_users'],

      needs: 'enxame.http',
    }),
    login: label({
      name: 'enxame.http.login',
      summary:
        "Who may visit after a login at the cluster's provider: `group:NAME` and `user:MAIL`, separated by commas. `off` removes the login.",
      parse: orOff((text): readonly string[] => text.split(',').map(principal)),
      samples: ['group:staff,user:anna@example.com'],
      needs: 'enxame.http',
    }),
    allow: label({
      name: 'enxame.http.allow',
      summary:
        'The IP addresses and CIDR ranges that may connect. Other clients get 403. `off` admits everybody.',
      parse: orOff((text): readonly string[] =>
        names('IP addresses or ranges', /./, 1_000)(text).map(addressRange),
      ),
      samples: ['10.0.0.0/8,2001:db8::/32'],

      needs: 'enxame.http',
    }),
    compresses: label({
      name: 'enxame.http.compress',
      summary: 'Compress responses of common text types with gzip.',
      parse: flag,
      default: 'false',
      samples: ['true', 'false'],
      needs: 'enxame.http',
    }),
    hasHsts: label({
      name: 'enxame.http.hsts',
      summary: 'Tell browsers to use only HTTPS for these host names, for one year.',
      parse: flag,
      default: 'false',
      samples: ['true', 'false'],
      needs: 'enxame.http',
    }),
    limitedMiddlewares: label({
      name: 'enxame.http.limited-middlewares',
      summary:
        'Set by the cluster when a token that is limited to stacks deploys the service. These Traefik middlewares cannot come from other stacks.',
      parse: (text): readonly string[] => text.split(','),
      samples: ['login'],
    }),
  },
} satisfies LabelGroup;

function parseSites(text: string): readonly HttpSite[] {
  const entries = text.split(/[\s,]+/).filter(Boolean);
  if (entries.length === 0) throw invalidArgument('expected a host name, such as app.example.com');
  const sites = entries.map((entry): HttpSite => {
    if (/^(?:true|false)$/i.test(entry))
      throw invalidArgument('expected host names, such as app.example.com');
    const [, name = '', port, written = ''] =
      /^(?:https?:\/\/)?([^/]*?)(?::(\d+))?(\/.*)?$/is.exec(entry) ?? [];
    const path = written && pathOf(written);
    if (name === '*' && path) throw invalidArgument('the default route "*" cannot have a path');
    return { host: name === '*' ? name : hostName(name), path, ...(port && { port: portNumber(port) }) };
  });
  const unique = new Map(sites.map((site) => [site.host + site.path, site]));
  const twice = sites.find(({ host, path, port }) => unique.get(host + path)?.port !== port);
  if (twice) throw invalidArgument(`${twice.host}${twice.path} is listed with two different ports`);
  return [...unique.values()];
}

/** Returns the path without a trailing `/` or `/*`. */
function pathOf(written: string): string {
  const segments = routePath(written).replace(/\/\*$/, '').split('/').filter(Boolean);
  if (segments.some((segment) => /^\.\.?$|[*%#]/.test(segment)))
    throw invalidArgument(
      `path ${quoted(written)} must be a plain prefix such as /api, without "*", "%", "#" or ".."`,
    );
  return segments.map((segment) => `/${segment}`).join('');
}
