/** One table of awkward requests and responses, sent straight to a task and through the gateway. */
import { expect } from 'chai';
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect, createServer, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { TestGateway } from './testing/test-gateway.js';
import { routed } from './testing/traefik-cases.js';

/** All texts are in Latin-1: one character for each byte. */
interface Exchange {
  method?: string;
  target?: string;
  version?: string;
  host?: string;
  headers?: string[];
  body?: string;
  status?: string;
  responseHeaders?: string[];
  responseBody?: string;
  /** Node's HTTP/2 client cannot send this request. */
  needsHttp1?: true;
}

const utf8 = (text: string): string => Buffer.from(text).toString('latin1');
const many = (count: number, bytes = 1): string[] =>
  Array.from({ length: count }, (_, index) => `X-H${index}: ${'v'.repeat(bytes)}`);
const everyByte = String.fromCharCode(...Array(256).keys());
const chunked = 'Transfer-Encoding: chunked';

const exchanges: Record<string, Exchange> = {
  'an S3 key with two slashes': { method: 'PUT', target: '/bucket/x//y.txt', body: 'x' },
  'a URL in the path': { target: '/signature/plain/https://pictures.test/a.jpg' },
  'two slashes at the start': { target: '//a' },
  'needless and lower-case escapes': { target: '/%7Eme/%61/a%2fb/%c3%a9%20%25' },
  'dot segments': { target: '/a/./b/../c/%2e%2e/' },
  'parameters, backslashes and brackets': { target: '/a;v=1/b\\c/[0]/{x}|^"' },
  'an odd query': { target: '/a//b?x=%7e&&y=100%;z=/../?+' },
  'an empty query': { target: '/a//?' },
  'a long query': { target: `/?${'q'.repeat(16_000)}` },
  'unencoded UTF-8': { target: utf8('/café/日本?q=é') },
  'unencoded UTF-8 beside an escape': { target: utf8('/café//%7E?q=é') },
  'a WebDAV method': { method: 'PROPFIND', body: '<a/>', status: '207 Multi-Status' },
  'a GET with a body': { body: '{}' },
  'binary bodies': { method: 'POST', body: everyByte.repeat(999), responseBody: everyByte.repeat(999) },
  'a chunked request': {
    method: 'POST',
    headers: [chunked],
    body: '1\r\na\r\n2\r\nbc\r\n0\r\n\r\n',
    needsHttp1: true,
  },
  'a chunked response': { responseHeaders: [chunked], responseBody: '1;x=y\r\na\r\n0\r\n\r\n' },
  '900 request headers': { headers: many(900) },
  '30 KiB of request headers': { headers: many(10, 3_060) },
  '220 cookies': { headers: [`Cookie: ${many(220).join('; ').replaceAll(': ', '=')}`] },
  'unusual request headers': { headers: ['X_Under.Score!: a\tb', 'X-Empty:', utf8('X-Name: José')] },
  '900 response headers': { responseHeaders: many(900) },
  '30 KiB of response headers': { responseHeaders: many(10, 3_060) },
  'a space before a colon': {
    responseHeaders: ['X-Frame-Options : DENY', 'Set-Cookie\t: a=1', 'Set-Cookie\t: b=2'],
  },
  'a space in a name': { responseHeaders: ['Cache Control: none', 'X-Next: 1'] },
  'UTF-8 in a response header': { responseHeaders: [utf8('Content-Disposition: inline; filename="é"')] },
  'an unknown status without a reason': { status: '599' },
  "the task's own 404": { headers: ['Accept: text/html'], status: '404 Not Found' },
  "the task's own 503": { headers: ['Accept: text/html'], status: '503 Busy' },
};

/** Headers that apply to a single connection, or that the gateway adds. */
const hopHeader = /^(?:connection|content-length|transfer-encoding|x-real-ip|x-forwarded-.*)$/;

/** Parses headers as a tolerant program does: trims names, and skips lines that have no usable name. */
function fieldsOf(lines: readonly string[]): [string, string][] {
  return lines
    .flatMap((line): [string, string][] => {
      const [, name, value = ''] = /^([^\s:]+)\s*: *(.*)$/.exec(line) ?? [];
      return name === undefined || hopHeader.test(name.toLowerCase()) ? [] : [[name.toLowerCase(), value]];
    })
    .sort(([a], [b]) => a.localeCompare(b));
}

function unchunked(text: string): string {
  const [size, start] = [parseInt(text, 16), text.indexOf('\n') + 1];
  return size > 0 ? text.slice(start, start + size) + unchunked(text.slice(start + size + 2)) : '';
}

/** Undefined while the message is incomplete. */
function parse(message: string) {
  const [, head, rest = ''] = /^(.*?)\r\n\r\n(.*)$/s.exec(message) ?? [];
  if (head === undefined) return undefined;
  const isChunked = /^transfer-encoding:/im.test(head);
  const length = Number(/^content-length: (\d+)/im.exec(head)?.[1]);
  if (isChunked ? !rest.endsWith('0\r\n\r\n') : rest.length < length) return undefined;
  const [first = '', ...lines] = head.split('\r\n');
  return {
    start: first.replace(/^HTTP\S+ (\d+).*/, '$1'),
    fields: fieldsOf(lines),
    body: isChunked ? unchunked(rest) : rest,
  };
}

describe('awkward requests and responses, in a real HAProxy', () => {
  const gateway = new TestGateway();
  let taskHost: string;
  let current: Exchange;
  let received: ReturnType<typeof parse>;

  function task(socket: Socket): void {
    let text = '';
    socket.setEncoding('latin1').on('data', (chunk) => {
      received = parse((text += chunk));
      if (received === undefined) return;
      const { status = '200 OK', responseHeaders = [], responseBody = 'ok' } = current;
      socket.end(
        [`HTTP/1.1 ${status}`, 'Connection: close', ...responseHeaders, '', responseBody].join('\r\n'),
        'latin1',
      );
    });
  }

  async function overHttp1(exchange: Exchange, socket = connect(gateway.ports.http, gateway.address)) {
    [current, received] = [exchange, undefined];
    const { method = 'GET', target = '/', headers = [], body = '' } = exchange;
    const length = body && !headers.includes(chunked) ? [`Content-Length: ${body.length}`] : [];
    const head = [
      `${method} ${target} HTTP/${exchange.version ?? '1.1'}`,
      `Host: ${exchange.host ?? 'a.test'}`,
      'Connection: close',
      ...headers,
      ...length,
    ];
    socket.write([...head, '', body].join('\r\n'), 'latin1');
    const response = parse((await buffer(socket)).toString('latin1'));
    return { request: received, response };
  }

  async function overHttp2(exchange: Exchange) {
    [current, received] = [exchange, undefined];
    const { method = 'GET', target = '/', headers = [], body = '' } = exchange;
    const session = connectHttp2(`https://${gateway.address}:${gateway.ports.https}`, {
      rejectUnauthorized: false,
      servername: 'a.test',
      maxHeaderListPairs: 2_000,
    });
    try {
      // Browsers send each cookie as a field of its own.
      const fields = fieldsOf(headers).map(([name, value]) => [
        name,
        name === 'cookie' ? value.split('; ') : value,
      ]);
      const head = {
        ':method': method,
        ':authority': 'a.test',
        ':path': target,
        ...Object.fromEntries(fields),
      };
      const stream = session.request(head, { endStream: body === '' });
      if (body !== '') stream.end(body, 'latin1');
      const [answer] = await once(stream, 'response');
      const lines = Object.entries(answer).flatMap(([name, values]) =>
        [values].flat().map((value) => `${name}: ${value}`),
      );
      const response = {
        start: String(answer[':status']),
        fields: fieldsOf(lines),
        body: (await buffer(stream)).toString('latin1'),
      };
      return { request: received, response };
    } finally {
      session.destroy();
    }
  }

  before(async () => {
    await gateway.open();
    const office = { 'office.ipallowlist.sourcerange': '127.0.0.0/8' };
    await gateway.serve({
      services: {
        web: { 'enxame.http': 'a.test,staff.test', 'enxame.http.port': '9000' },
        staff: { 'enxame.http': 'staff.test/admin', 'enxame.http.allow': '192.0.2.1' },
        open: { 'enxame.http': 'mixed.test' },
        api: { 'enxame.http': 'part.test/api' },
        canary: { 'enxame.http': '*.canary.test', 'enxame.rollout': 'canary' },
        ...routed('guarded', 'Host(`guarded.test`)', office),
        ...routed('admin', 'Host(`mixed.test`) && PathPrefix(`/admin`)', office),
        ...routed('prefixed', 'Host(`prefixed.test`)', { 'p.addprefix.prefix': '/public' }),
      },
      tasks: { canary: ['old', 'new'] },
      percent: 100,
    });
    const { address } = gateway.state!.backends.get('route.web.web:enxame')!.servers[0]!;
    taskHost = address.split(':')[0]!;
    await gateway.listen(address, createServer(task));
  });
  after(() => gateway.close());

  for (const [name, exchange] of Object.entries(exchanges)) {
    it(`passes ${name}`, async () => {
      const direct = await overHttp1(exchange, connect(9000, taskHost));
      expect([direct.request, direct.response]).not.to.include(undefined);
      expect(await overHttp1(exchange), 'HTTP/1.1').to.deep.equal(direct);
      const secure = connectTls({
        host: gateway.address,
        port: gateway.ports.https,
        rejectUnauthorized: false,
      });
      expect(await overHttp1(exchange, secure), 'HTTP/1.1 with TLS').to.deep.equal(direct);
      if (!exchange.needsHttp1) expect(await overHttp2(exchange), 'HTTP/2').to.deep.equal(direct);
    });
  }

  it('sends the normalized path where the original could lead somewhere else', async () => {
    const expected = {
      'guarded.test/a//%7E': '/a/~',
      'mixed.test/a//%7E': '/a/~',
      'prefixed.test/../a': '/public/a',
      'part.test/admin/%2E./api/a': '/api/a',
      'part.test/api//%7E?/../': '/api//%7E?/../',
      'x.canary.test/a//%7E': '/a//%7E',
    };
    for (const [url, path] of Object.entries(expected))
      expect((await gateway.send(`http://${url}`)).seen?.url, url).to.equal(path);
  });

  it('refuses requests that a task could read differently than the gateway', async () => {
    const malformed: Exchange[] = [
      ...['Content-Length : 0', 'X Y: 1', 'X\rY: 1', 'X\xa0: 1', 'X: a\0b'].map((line) => ({
        headers: [line],
      })),
      { headers: [...many(900), 'X : 1'] },
      { method: 'POST', version: '1.0', headers: [chunked], body: '0\r\n\r\n' },
      ...['/a#b', '/a?b#c', '/a//#', 'http://b.test/', 'http://a.test@b.test/'].map((target) => ({ target })),
    ];
    for (const exchange of malformed) {
      const { request, response } = await overHttp1(exchange);
      expect([request, response?.start], JSON.stringify(exchange)).to.deep.equal([undefined, '400']);
    }
    expect((await overHttp2({ target: '/a#b' })).response.start).to.equal('400');
    expect((await overHttp1({ target: 'http://A.test/' })).response?.start).to.equal('200');
    expect((await overHttp1({ method: 'OPTIONS', target: '*' })).response?.start).to.equal('200');
  });

  it('refuses unencoded bytes in a path that resembles a protected one', async () => {
    const statusOf = async (target: string) =>
      (await overHttp1({ host: 'staff.test', target })).response?.start;
    for (const target of ['/admin\xa0', '/admin\x85']) expect(await statusOf(target)).to.equal('400');
    expect(await statusOf(utf8('/caf%C3%A9?é'))).to.equal('200');
  });

  it('refuses a response whose length is ambiguous', async () => {
    for (const line of ['Content-Length : 1', 'Transfer-Encoding : chunked'])
      expect((await overHttp1({ responseHeaders: [line] })).response?.start).to.equal('502');
  });
});
