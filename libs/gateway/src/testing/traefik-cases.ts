/**
 * Test cases of Traefik labels and their expected behaviour. The expectations are Traefik 3.7's, except where a case
 * says otherwise.
 */
import { taskPort, type Labels, type Sent, type Setup } from './test-gateway.js';

type Headers = Record<string, string | undefined>;

export interface Exchange extends Sent {
  /**
   * The expected headers of the request at the task. `returned` has those of the response. An undefined value means
   * that the header must be absent.
   */
  forwarded?: Headers;
  returned?: Headers;
}

export interface Case extends Setup {
  name: string;
  /** The outcome is `SERVICE PATH` if a task answered, and otherwise the status with the location. */
  requests: [url: string, outcome: string, more?: Exchange][];
}

/** A service with one router of the same name. `middlewares` are labels below `traefik.http.middlewares`, used in order. */
export function routed(
  name: string,
  rule: string,
  middlewares: Labels = {},
  router: Labels = {},
): Record<string, Labels> {
  const used = [...new Set(Object.keys(middlewares).map((label) => label.split('.')[0]))].join(',');
  const below = (prefix: string, labels: Labels) =>
    Object.entries(labels).map(([label, value]) => [`traefik.http.${prefix}.${label}`, value]);
  const labels = Object.fromEntries([
    ['traefik.enable', 'true'],
    ...below(`services.${name}`, { 'loadbalancer.server.port': String(taskPort) }),
    ...below(`routers.${name}`, { rule, middlewares: used, ...router }),
    ...below('middlewares', middlewares),
  ]);
  return { [name]: labels };
}

const a = 'Host(`a.test`)';
const post = { method: 'POST' };

export const ruleCases: Case[] = [
  {
    name: 'hosts: case, port, trailing dot and wildcards',
    services: { ...routed('web', 'Host(`App.Example.test.`)'), ...routed('wild', 'Host(`*.example.test`)') },
    requests: [
      [
        'http://APP.example.test/',
        'web /',
        { forwarded: { host: 'APP.example.test', 'x-forwarded-port': '80' } },
      ],
      ['http://app.example.test.:8080/', 'web /', { forwarded: { 'x-forwarded-port': '8080' } }],
      ['http://other.example.test/', 'wild /'],
      ['http://x.y.example.test/', '404'],
      ['http://example.test/', '404'],
    ],
  },
  {
    name: 'paths: prefixes of characters, exact paths and escapes',
    services: {
      ...routed('api', `${a} && PathPrefix(\`/api\`)`),
      ...routed('one', `${a} && Path(\`/one\`)`),
      ...routed('odd', `${a} && (PathPrefix(\`/café\`) || PathPrefix(\`/a b\`) || PathPrefix(\`/x%20y\`))`),
    },
    requests: [
      ['http://a.test/apiary', 'api /apiary'],
      ['http://a.test//x/../%61pi/./v1?q=%32&100%', 'api /api/v1?q=%32&100%'],
      ['http://a.test/api/a%2fb', 'api /api/a%2fb'],
      ['http://a.test/API', '404'],
      ['http://a.test/one?x=1', 'one /one?x=1'],
      ['http://a.test/one/', '404'],
      ['http://a.test/one%3F', '404'],
      ['http://a.test/caf%c3%a9', 'odd /caf%c3%a9'],
      ['http://a.test/a%20b', 'odd /a%20b'],
      ['http://a.test/x%20y', '404'],
      ['http://a.test/api/%zz', '400'],
    ],
  },
  {
    name: 'priority: the longest rule wins unless a priority is set',
    services: {
      ...routed('many', 'Host(`a.test`) || Host(`www.a.test`) || Host(`old.a.test`)'),
      ...routed('api', `${a} && PathPrefix(\`/api\`)`),
      ...routed('top', `${a} && Path(\`/top\`)`, {}, { priority: '1000' }),
      ...routed('b', 'Host(`b.test`)'),
      ...routed('known', 'PathPrefix(`/.well-known/`)'),
      ...routed('rest', 'HostRegexp(`.+`)', {}, { priority: '1' }),
    },
    requests: [
      ['http://a.test/api', 'many /api'],
      ['http://a.test/top', 'top /top'],
      ['http://b.test/.well-known/x', 'known /.well-known/x'],
      ['http://b.test/', 'b /'],
      ['http://c.test/', 'rest /'],
    ],
  },
  {
    name: 'operators and spelling',
    services: {
      ...routed('plain', 'host("a.test") || Host(`b.test`) && PathPrefix(`/x`)'),
      ...routed('not', 'Host(`c.test`)\n  && !(PathPrefix(`/private`) || Method(`post`))'),
      ...routed('quotes', "Host('d.test')"),
      ...routed('slash', 'Host(`e.test`) && PathPrefix(`api`)'),
    },
    requests: [
      ['http://a.test/', 'plain /'],
      ['http://b.test/', '404'],
      ['http://b.test/x', 'plain /x'],
      ['http://c.test/', 'not /'],
      ['http://c.test/', '404', post],
      ['http://c.test/private', '404'],
      ['http://d.test/', '404'],
      ['http://e.test/api', '404'],
    ],
  },
  {
    name: 'methods, headers, queries, clients and patterns',
    services: {
      ...routed('web', a),
      ...routed('header', `${a} && Header(\`X-Beta\`, \`yes\`)`),
      ...routed('type', `${a} && HeaderRegexp(\`Accept\`, \`(?i)^application/(json|yaml)$\`)`),
      ...routed(
        'query',
        `${a} && (Query(\`v\`, \`2 b\`) || Query(\`mobile\`) || QueryRegexp(\`n\`, \`^\\d+$\`))`,
      ),
      ...routed('image', `${a} && PathRegexp(\`\\.(png|jpe?g)$\`)`),
      ...routed('far', 'Host(`b.test`) && ClientIP(`10.0.0.0/8`)'),
      ...routed('near', 'HostRegexp(`^[a-z]+\\.c\\.test$`) && ClientIP(`127.0.0.1`)'),
    },
    requests: [
      ['http://a.test/', 'header /', { headers: { 'x-beta': ['yes', 'no'] } }],
      ['http://a.test/', 'web /', { headers: { 'x-beta': 'no, yes' } }],
      ['http://a.test/', 'type /', { headers: { accept: 'Application/JSON' } }],
      ['http://a.test/?v=%32+b', 'query /?v=%32+b'],
      ['http://a.test/?x&mobile', 'query /?x&mobile'],
      ['http://a.test/?mobile=1', 'web /?mobile=1'],
      ['http://a.test/?n=x&n=12', 'query /?n=x&n=12'],
      ['http://a.test/x/y.png?z', 'image /x/y.png?z'],
      ['http://a.test/y.png/z', 'web /y.png/z'],
      ['http://b.test/', '404', { headers: { 'x-forwarded-for': '10.1.1.1' } }],
      ['http://X.c.test:8080/', 'near /'],
      ['http://x1.c.test/', '404'],
    ],
  },
  {
    name: 'the syntax of version 2, which Traefik 3 accepts only with rulesyntax=v2',
    services: {
      ...routed('two', 'Host(`a.test`,`b.test`) && Headers(`X-A`,`1`) && Query(`x=1`,`y=2`)'),
      ...routed('sub', 'HostRegexp(`{sub:[a-z]{1,3}}.c.test`) && Path(`/user/{id:[0-9]+}`, `/me`)'),
    },
    requests: [
      ['http://b.test/?y=2&x=1', 'two /?y=2&x=1', { headers: { 'x-a': '1' } }],
      ['http://b.test/?y=2', '404', { headers: { 'x-a': '1' } }],
      ['http://x.c.test/user/7', 'sub /user/7'],
      ['http://x.c.test/me', 'sub /me'],
      ['http://x.c.test/user/7/x', '404'],
      ['http://xxc.test/me', '404'],
    ],
  },
  {
    name: 'entry points and TLS',
    services: {
      ...routed('plain', a),
      ...routed('tls', 'Host(`b.test`)', {}, { 'tls.certResolver': 'le', entryPoints: 'web,websecure' }),
      ...routed('both', 'Host(`c.test`)', {}, { entrypoints: 'http, https' }),
      ...routed('private', 'Host(`d.test`)', {}, { entrypoints: 'internal' }),
    },
    requests: [
      ['https://a.test/', 'plain /'],
      ['http://b.test/x?y', '301 https://b.test/x?y'],
      [
        'https://b.test/',
        'tls /',
        { forwarded: { 'x-forwarded-proto': 'https', 'x-forwarded-port': '443' } },
      ],
      ['http://c.test/', 'both /'],
      ['https://c.test/', 'both /'],
      ['http://d.test/', '404'],
    ],
  },
  {
    name: 'services: defaults, references and traefik.enable',
    services: {
      shop_web: {
        'traefik.enable': 'true',
        'traefik.http.services.shop.loadbalancer.passhostheader': 'false',
      },
      ...routed('front', a, {}, { service: 'shop@swarm', misspelled: 'x' }),
      ...routed('dangling', 'Host(`b.test`)', {}, { service: 'api@internal' }),
      off: { 'traefik.http.routers.off.rule': 'Host(`c.test`)' },
    },
    requests: [
      ['http://shop-web/', 'shop_web /'],
      ['http://a.test/', 'shop_web /', { forwarded: { host: 'shop_web', 'x-forwarded-host': 'a.test' } }],
      ['http://b.test/', '404'],
      ['http://c.test/', '404'],
    ],
  },
];

export const middlewareCases: Case[] = [
  {
    name: 'stripprefix and stripprefixregex',
    services: {
      ...routed('web', a, { 'm.stripprefix.prefixes': '/api,/v1/,/a b' }),
      ...routed('any', 'Host(`b.test`)', { 'n.stripPrefixRegex.regex': '/foo/[a-z]+/' }),
    },
    requests: [
      ['http://a.test/api', 'web /', { forwarded: { 'x-forwarded-prefix': '/api' } }],
      ['http://a.test/apiary?y=1', 'web /ary?y=1'],
      ['http://a.test/api/api/a%2Fb', 'web /api/a%2Fb'],
      ['http://a.test/api../x', 'web /x'],
      ['http://a.test/a%20b/x', 'web /x'],
      ['http://a.test/v1/x', 'web /x', { forwarded: { 'x-forwarded-prefix': '/v1/' } }],
      [
        'http://a.test/v1',
        'web /v1',
        { headers: { 'x-forwarded-prefix': '/p' }, forwarded: { 'x-forwarded-prefix': undefined } },
      ],
      ['http://b.test/foo/bar/x', 'any /x', { forwarded: { 'x-forwarded-prefix': '/foo/bar/' } }],
    ],
  },
  {
    name: 'addprefix, replacepath and replacepathregex',
    services: {
      ...routed('add', a, { 'add.addprefix.prefix': '/app' }),
      ...routed('new', 'Host(`b.test`)', { 'new.replacepath.path': '/new' }),
      ...routed('rex', 'Host(`c.test`)', {
        'rex.replacepathregex.regex': '^/old/(?P<rest>.*)',
        'rex.replacepathregex.replacement': '/new/${rest}/$$$1',
      }),
    },
    requests: [
      ['http://a.test/x?y=1', 'add /app/x?y=1'],
      ['http://b.test/x?y=1', 'new /new?y=1', { forwarded: { 'x-replaced-path': '/x' } }],
      ['http://c.test/old/x?y=1', 'rex /new/x/$x?y=1', { forwarded: { 'x-replaced-path': '/old/x' } }],
      ['http://c.test/z', 'rex /z', { forwarded: { 'x-replaced-path': undefined } }],
    ],
  },
  {
    name: 'redirectscheme and redirectregex',
    services: {
      ...routed(
        'all',
        'HostRegexp(`{host:.+}`)',
        { 's.redirectscheme.scheme': 'https' },
        { service: 'noop@internal', priority: '1' },
      ),
      ...routed(
        'port',
        a,
        {
          'p.redirectscheme.scheme': 'https',
          'p.redirectscheme.port': '8443',
          'p.redirectscheme.permanent': 'true',
        },
        { entrypoints: 'web,websecure' },
      ),
      ...routed('www', 'Host(`www.b.test`)', {
        'w.redirectregex.regex': '^https?://www\\.(.+)',
        'w.redirectregex.replacement': 'https://${1}',
        'w.redirectregex.permanent': 'true',
      }),
      ...routed('dav', 'Host(`c.test`)', {
        'd.redirectregex.regex': '/\\.well-known/(card|cal)dav',
        'd.redirectregex.replacement': '/remote.php/dav/',
      }),
    },
    requests: [
      ['http://x.test:80/p?q', '302 https://x.test/p?q'],
      [
        'http://x.test/',
        '307 https://x.test/',
        { method: 'HEAD', headers: { 'x-forwarded-proto': 'https' } },
      ],
      ['http://a.test/p', '301 https://a.test:8443/p'],
      ['https://a.test:8443/p', 'port /p'],
      ['http://www.b.test/x?y=1', '301 https://b.test/x?y=1'],
      ['http://www.b.test/x', '308 https://b.test/x', post],
      ['http://c.test/.well-known/caldav?z=1', '302 http://c.test/remote.php/dav/?z=1'],
      ['http://c.test/other', 'dav /other'],
    ],
  },
  {
    name: 'headers',
    services: routed(
      'web',
      a,
      {
        'm.headers.customrequestheaders.X-Added': 'a "b"  100% #c',
        'm.headers.customRequestHeaders.X-Gone': '',
        'm.headers.customresponseheaders.X-Powered-By': '',
        'm.headers.stsSeconds': '31536000',
        'm.headers.stsIncludeSubdomains': 'true',
        'm.headers.framedeny': 'true',
        'm.headers.contentSecurityPolicy': "default-src 'self';\n  img-src *",
        'r.redirectregex.regex': '/old$',
        'r.redirectregex.replacement': '/new',
        'late.headers.customresponseheaders.X-Frame-Options': 'SAMEORIGIN',
        'late.headers.referrerPolicy': 'no-referrer',
      },
      { entrypoints: 'web,websecure' },
    ),
    requests: [
      [
        'http://a.test/',
        'web /',
        {
          headers: { 'x-gone': '1', 'x-added': 'client' },
          forwarded: { 'x-added': 'a "b"  100% #c', 'x-gone': undefined },
          returned: {
            'content-security-policy': "default-src 'self'; img-src *",
            'referrer-policy': 'no-referrer',
            'strict-transport-security': undefined,
            'x-frame-options': 'DENY',
            'x-powered-by': undefined,
          },
        },
      ],
      [
        'https://a.test/',
        'web /',
        { returned: { 'strict-transport-security': 'max-age=31536000; includeSubDomains' } },
      ],
      [
        'http://a.test/old',
        '302 http://a.test/new',
        { returned: { 'x-frame-options': 'DENY', 'referrer-policy': undefined } },
      ],
    ],
  },
  {
    name: 'CORS',
    services: routed('web', a, {
      'm.headers.accessControlAllowOriginList': 'https://x.test',
      'm.headers.accessControlAllowOriginListRegex': '^https://.*\\.y\\.test$',
      'm.headers.accessControlAllowMethods': 'GET, PUT',
      'm.headers.accessControlMaxAge': '100',
      'm.headers.addVaryHeader': 'true',
    }),
    requests: [
      [
        'http://a.test/',
        '200',
        {
          method: 'OPTIONS',
          headers: { origin: 'https://x.test', 'access-control-request-method': 'PUT' },
          returned: {
            'access-control-allow-origin': 'https://x.test',
            'access-control-allow-methods': 'GET,PUT',
            'access-control-max-age': '100',
          },
        },
      ],
      [
        'http://a.test/',
        'web /',
        {
          headers: { origin: 'https://z.y.test' },
          returned: { 'access-control-allow-origin': 'https://z.y.test', vary: 'Origin' },
        },
      ],
      [
        'http://a.test/',
        'web /',
        { headers: { origin: 'https://z.test' }, returned: { 'access-control-allow-origin': undefined } },
      ],
    ],
  },
  {
    name: 'ipallowlist, also behind a trusted peer',
    settings: { trustedPeers: ['127.0.0.1'] },
    services: {
      ...routed('in', a, { 'i.ipallowlist.sourcerange': '127.0.0.1/32, fd00::/8' }),
      ...routed('out', 'Host(`b.test`)', { 'o.ipwhitelist.sourcerange': '10.0.0.0/8' }),
      ...routed('deep', 'Host(`c.test`)', {
        'd.ipallowlist.sourcerange': '10.0.0.0/8',
        'd.ipallowlist.ipstrategy.depth': '1',
      }),
    },
    requests: [
      ['http://a.test/', 'in /'],
      ['http://b.test/', '403', { headers: { 'x-forwarded-for': '10.1.1.1' } }],
      ['http://c.test/', 'deep /', { headers: { 'x-forwarded-for': '192.0.2.1, 10.1.1.1' } }],
      ['http://c.test/', '403', { headers: { 'x-forwarded-for': '10.1.1.1, 192.0.2.1' } }],
      ['http://c.test/', '403'],
    ],
  },
  {
    name: 'ratelimit',
    services: routed('web', a, {
      'm.ratelimit.average': '1',
      'm.ratelimit.period': '1h',
      'm.ratelimit.burst': '2',
      'm.ratelimit.sourcecriterion.requestheadername': 'X-Key',
    }),
    requests: [
      ['http://a.test/', 'web /'],
      ['http://a.test/', 'web /'],
      ['http://a.test/', '429'],
      ['http://a.test/', 'web /', { headers: { 'x-key': 'other' } }],
    ],
  },
  {
    name: 'compress and buffering',
    services: routed('web', a, { 'c.compress': 'true', 'b.buffering.maxRequestBodyBytes': '100000' }),
    requests: [
      [
        'http://a.test/big',
        'web /big',
        {
          headers: { 'accept-encoding': 'gzip' },
          returned: { 'content-encoding': 'gzip', vary: 'Accept-Encoding' },
        },
      ],
      ['http://a.test/big', 'web /big', { returned: { 'content-encoding': undefined } }],
      ['http://a.test/', 'web /', { ...post, body: 'x'.repeat(100_000) }],
      ['http://a.test/', '413', { ...post, headers: { 'content-length': '100001' } }],
      [
        'http://a.test/',
        'web /',
        { ...post, headers: { 'transfer-encoding': 'chunked' }, body: 'x'.repeat(100_000) },
      ],
      [
        'http://a.test/',
        '413',
        { ...post, headers: { 'transfer-encoding': 'chunked' }, body: 'x'.repeat(100_001) },
      ],
    ],
  },
  {
    name: "order, chains and other services' middlewares",
    services: {
      ...routed('lib', 'Host(`lib.test`)', {
        'strip.stripprefix.prefixes': '/api',
        'add.addprefix.prefix': '/api',
        'both.chain.middlewares': 'strip,add@docker',
        'again.retry.attempts': '3',
      }),
      ...routed('chained', a, {}, { middlewares: 'both@swarm, again' }),
      ...routed('reversed', 'Host(`b.test`)', {}, { middlewares: 'add,strip' }),
    },
    requests: [
      ['http://a.test/x', 'chained /api/x'],
      ['http://b.test/x', 'reversed /x'],
    ],
  },
  {
    name: 'a missing or broken middleware closes its route; Traefik would let another route answer',
    services: {
      ...routed('web', a),
      ...routed('missing', `${a} && PathPrefix(\`/1\`)`, {}, { middlewares: 'auth@file' }),
      ...routed('broken', `${a} && PathPrefix(\`/2\`)`, { 'b.basicauth.users': 'me:plain' }),
      ...routed('plugin', `${a} && PathPrefix(\`/3\`)`, { 'p.plugin.guard.on': 'true' }),
      ...routed('loop', `${a} && PathPrefix(\`/4\`)`, { 'l.chain.middlewares': 'l' }),
      ...routed('typo', `${a} && PathPrefix(\`/5\`)`, {}, { middlewares: 'b', priority: 'high' }),
    },
    requests: [
      ['http://a.test/', 'web /'],
      ...[1, 2, 3, 4, 5].map((path): [string, string] => [`http://a.test/${path}`, '404']),
    ],
  },
];
