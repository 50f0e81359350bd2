import { expect } from 'chai';
import fc from 'fast-check';
import { connect } from 'node:net';
import { posix } from 'node:path';
import { text } from 'node:stream/consumers';
import { compilePattern } from './rules/pattern.js';
import { attempt } from './rules/values.js';
import { tableOf, TestGateway, type Labels } from './testing/test-gateway.js';
import { routed } from './testing/traefik-cases.js';

const seed = Number(process.env['SEED'] ?? 24);
const sample = <T>(arbitrary: fc.Arbitrary<T>, numRuns: number): T[] =>
  fc.sample(arbitrary, { seed, numRuns });
const joined = (pieces: string[], maxLength: number) =>
  fc.array(fc.constantFrom(...pieces), { minLength: 1, maxLength }).map((all) => all.join(''));

/** Strings that have a special meaning in HAProxy's configuration, formats, converters, maps or commands. */
const syntax = [
  ...' "\'\\#$%;,()[]{}<>@!-/.:*?&|=~^+aé😀',
  '${HOME}',
  '%[src]',
  '%ci',
  '\\x0a',
  '\\1',
  ' if ',
  ' -m ',
  '<<',
  '--',
];
const specialText = joined(syntax, 8).filter((each) => each === each.trim());

describe(`properties of the gateway, in a real HAProxy (SEED=${seed})`, () => {
  const gateway = new TestGateway();
  before(() => gateway.open());
  after(() => gateway.close());

  const merged = (all: Record<string, Labels>[]) => ({
    web: Object.assign({}, ...all.flatMap(Object.values)) as Labels,
  });
  /** One service with a router for each entry. */
  const router = (index: number, rule: string, middlewares: Labels = {}, more: Labels = {}) =>
    routed(`r${index}`, rule, middlewares, { service: `r${index}`, ...more });

  it('treats label text literally', async () => {
    const texts = sample(specialText, 120);
    const routers = texts.map((each, index) => {
      const value = JSON.stringify(each);
      const path = JSON.stringify(`/${each.replace(/[?/.;\\{%]/g, '_')}`);
      return router(
        index,
        `Host("h${index}.test") && Header("X-In", ${value}) && Query("q", ${value}) && Path(${path})`,
        {
          [`h${index}.headers.customrequestheaders.X-Out`]: each,
          [`h${index}.headers.customresponseheaders.X-Out`]: each,
          [`p${index}.replacepathregex.regex`]: '^.*$',
          [`p${index}.replacepathregex.replacement`]: `/x${each.replace(/[/%]/g, '_').replaceAll('$', '$$$$')}`,
        },
      );
    });
    await gateway.serve({ services: merged(routers) });
    for (const [index, each] of texts.entries()) {
      const raw = Buffer.from(each).toString('latin1');
      const path = encodeURI(each.replace(/[?/.;\\{%]/g, '_')).replace(/%5B|%5D/g, decodeURI);
      // A number sign cannot be sent in a path, and routing does not decode it.
      if (path.includes('#')) continue;
      const url = `http://h${index}.test/${path}?q=${encodeURIComponent(each)}`;
      const { seen, headers } = await gateway.send(url, { headers: { 'x-in': raw } });
      const replaced = decodeURIComponent(seen?.url.split('?')[0] ?? '');
      expect([seen?.headers['x-out'], headers['x-out'], replaced], each).to.deep.equal([
        raw,
        raw,
        `/x${each.replace(/[/%]/g, '_')}`,
      ]);
    }
  });

  it('accepts the configuration whatever the labels say, and keeps maps and commands free of their text', async () => {
    const options = [
      'basicauth.realm',
      'basicauth.headerfield',
      'basicauth.users',
      'addprefix.prefix',
      'replacepath.path',
      'stripprefix.prefixes',
      'stripprefixregex.regex',
      'redirectregex.regex',
      'redirectregex.replacement',
      'forwardauth.authresponseheaders',
      'ipallowlist.sourcerange',
      'compress.includedcontenttypes',
      'headers.accesscontrolalloworiginlist',
      'headers.accesscontrolalloworiginlistregex',
      'headers.accesscontrolallowmethods',
      'ratelimit.sourcecriterion.requestheadername',
    ];
    const required: Labels = {
      'basicauth.users': 'me:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=',
      'redirectregex.regex': '(x)',
      'forwardauth.address': 'http://web',
      'ratelimit.average': '1',
    };
    const balancing = [
      'sticky.cookie.name',
      'sticky.cookie.domain',
      'healthcheck.hostname',
      'healthcheck.path',
    ];
    const anyText = joined([...syntax, '\n', '\r\nuser root', '\0', '\ud800', 'x', '1'], 4);
    const cases = sample(
      fc.tuple(fc.constantFrom(...options), fc.constantFrom(...balancing), anyText, anyText),
      600,
    );
    const routers = cases.map(([option, setting, first, second], index) => {
      const others = Object.entries(required).filter(([name]) => name.split('.')[0] === option.split('.')[0]);
      const labels = [...others, [option, first]].map(([name, value]) => [`m${index}.${name}`, value]);
      const matcher = ['PathPrefix', 'PathRegexp', 'HostRegexp', 'Query', 'Method'][index % 5];
      const rule = `Host(\`h${index}.test\`)${index % 2 ? ` && ${matcher}(\`/${second}\`)` : ''}`;
      const balancer = `traefik.http.services.r${index}.loadbalancer`;
      const more =
        index % 6 === 0 ? { [`${balancer}.healthcheck.path`]: '/', [`${balancer}.${setting}`]: second } : {};
      return { ...router(index, rule, Object.fromEntries(labels)), more };
    });
    const named = sample(anyText, 20).map((name) => ({
      more: { [`traefik.http.routers.${name}.rule`]: 'Path(`/`)' },
    }));
    await gateway.serve({ services: merged([...routers, ...named]) });
    const { backends = new Map(), maps = new Map(), structure = '' } = gateway.state ?? {};
    expect(backends.size).to.be.above(150);
    expect(structure).not.to.match(/^\s*user /m);
    const words = [...maps.values()].flatMap((entries) => [...entries].flat());
    for (const [name, { servers }] of backends)
      words.push(
        name,
        ...Object.values(servers[0] ?? {})
          .map(String)
          .join(' ')
          .split(/ +/),
      );
    expect(words.filter((word) => !/^[\w@/.:-]+$/.test(word))).to.deep.equal([]);
  });

  it('lets through only regular expressions that compile', async () => {
    const pieces = [
      ...'()[]{}|*+?^$.\\-:,a1é',
      '(?:',
      '(?i)',
      '(?P<n>',
      '(?=',
      '[^',
      '[:alpha:]',
      '\\d',
      '\\b',
      '\\1',
      '{2}',
      '{3,1}',
      '{900}',
      '(a|b)',
      '[a-z]',
    ];
    const accepted = sample(joined(pieces, 7), 1_500).filter(
      (source) => attempt(() => compilePattern(source)).value,
    );
    expect(accepted.length).to.be.above(100);
    const large = ['([a-z]{9}x){500}', '[a-z]'.repeat(600), 'é{900}'].filter(
      (source) => attempt(() => compilePattern(source)).value,
    );
    const routers = [...accepted, ...large].map((source, index) =>
      router(index, `Host(\`h${index}.test\`) && PathRegexp(\`${source}\`)`),
    );
    await gateway.serve({ services: merged(routers) });
  });

  it('routes like a direct evaluation of the rules', async () => {
    interface Request {
      host: string;
      path: string;
      method: string;
    }
    type Tested = [rule: string, holds: (request: Request) => boolean];
    const hosts = ['a.test', 'x.a.test', 'y.a.test', 'b.test'];
    const paths = ['/', '/a', '/a/', '/ab', '/a/b', '/b'];
    const matcher = fc.constantFrom<Tested>(
      ...hosts.slice(0, 2).map((name): Tested => [`Host("${name}")`, ({ host }) => host === name]),
      ['Host("*.a.test")', ({ host }) => host.endsWith('.a.test')],
      ...paths.map((each): Tested => [`Path("${each}")`, ({ path }) => path === each]),
      ...paths.map((each): Tested => [`PathPrefix("${each}")`, ({ path }) => path.startsWith(each)]),
      ['Method("POST")', ({ method }) => method === 'POST'],
      ['PathRegexp("b$")', ({ path }) => path.endsWith('b')],
      ['HostRegexp("^[by]")', ({ host }) => /^[by]/.test(host)],
    );
    const nested = (inner: fc.Arbitrary<Tested>): fc.Arbitrary<Tested> =>
      fc.oneof(
        inner,
        inner.map(([rule, holds]): Tested => [`!${rule}`, (request) => !holds(request)]),
        fc
          .tuple(inner, inner)
          .map(([a, b]): Tested => [`(${a[0]} && ${b[0]})`, (request) => a[1](request) && b[1](request)]),
        fc
          .tuple(inner, inner)
          .map(([a, b]): Tested => [`(${a[0]} || ${b[0]})`, (request) => a[1](request) || b[1](request)]),
      );
    const requests = hosts.flatMap((host) =>
      paths.flatMap((path) => ['GET', 'POST'].map((method) => ({ host, path, method }))),
    );
    for (const rules of sample(
      fc.array(nested(nested(nested(matcher))), { minLength: 5, maxLength: 5 }),
      5,
    )) {
      const services = Object.assign(
        {},
        ...rules.map(([rule], index) => routed(`s${index}`, rule, {}, { priority: `${9 - index}` })),
      );
      await gateway.serve({ services });
      const answers = await Promise.all(
        requests.map(({ host, path, method }) => gateway.send(`http://${host}${path}`, { method })),
      );
      expect(
        answers.map(({ seen }) => seen?.service ?? 's-1'),
        rules.map(([rule]) => rule).join('\n'),
      ).to.deep.equal(requests.map((request) => `s${rules.findIndex(([, holds]) => holds(request))}`));
    }
  });

  it('lets no spelling of a path or host get around a password', async () => {
    const auth = { 'auth.basicauth.users': 'me:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=' };
    const services = merged([
      router(0, 'Host(`a.test`) || Host(`b.test`)', {}, { priority: '1' }),
      router(1, 'Host(`a.test`) && PathPrefix(`/admin/`)', auth),
      router(2, 'Host(`b.test`) && PathRegexp(`^/admin/`)', auth),
      router(3, 'Host(`c.test`)', auth),
      router(4, 'Host(`c.test`) && PathPrefix(`/x/`)'),
    ]);
    expect([...tableOf(services).all()][0]?.routes.filter(({ target }) => target)).to.have.length(5);
    await gateway.serve({ services });
    /** How servers read a path: as it is, decoded, with backslashes as slashes, and without parameters. */
    const readings = (url: string): string[] => {
      const raw = url.replace(/^http:\/\/[^/]*/i, '').split('?')[0] as string;
      const decoded = [
        raw,
        raw.replace(/%([\da-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16))),
      ];
      const all = [...decoded, ...decoded.map((each) => each.replaceAll('\\', '/'))];
      return [...all, ...all.map((each) => each.replace(/;[^/]*/g, ''))].map((each) =>
        posix.normalize(`/${each}`),
      );
    };
    const leaks: string[] = [];
    let served = 0;
    gateway.intercept = ({ url, headers: { host = '' } }) => {
      const isPrivate = (path: string) =>
        /c\.test/i.test(host) ? !path.startsWith('/x/') : path.startsWith('/admin/');
      if (readings(url).some(isPrivate)) leaks.push(`${host} ${url}`);
      return served++, false;
    };
    const slash = fc.constantFrom('/', '/', '/', '/', '//', '%2F', '%2f', '\\', '%5c', ';/', ';a=b/', '%3B/');
    const segment = fc.constantFrom(
      'admin',
      'admin',
      '%61dmin',
      'admi%6E',
      'x',
      'x',
      '.',
      '..',
      '%2e%2E',
      '.%2e',
      '%00',
      '%25',
      '#',
      '%3f',
      '%%32e',
    );
    const path = fc
      .array(fc.tuple(slash, segment), { minLength: 1, maxLength: 4 })
      .map((all) => all.flat().join(''));
    const host = fc.constantFrom(
      'a.test',
      'b.test',
      'c.test',
      'A.TEST',
      'a.test.:80',
      'c.test,a.test',
      'c.test:s/x/',
    );
    const lines: string[][] = sample(
      fc.tuple(
        host,
        fc.constantFrom('', '', '', 'http://a.test', 'x'),
        path,
        fc.constantFrom('/', '/y', '/?/x/'),
      ),
      700,
    );
    lines.push(
      ['a.test', '', '/admin/', 'y'.repeat(20_000)],
      ['b.test', '', '/%61dmin/', '%25'.repeat(7_000)],
      ['c.test', 'http://c.test', '', '?/x/'],
    );
    for (const [name, ...target] of lines) {
      const socket = connect(gateway.ports.http, gateway.address);
      socket.write(`GET ${target.join('')} HTTP/1.1\r\nhost: ${name}\r\nconnection: close\r\n\r\n`);
      await text(socket).catch(() => {});
    }
    expect(leaks).to.deep.equal([]);
    expect(served).to.be.above(20);
  });
});
