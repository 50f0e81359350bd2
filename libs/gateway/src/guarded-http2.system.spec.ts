/** HAProxy rebuilds a request's host and path for a task with HTTP/2, which must get the ones that the guards have seen. */
import { expect } from 'chai';
import { once } from 'node:events';
import { connect as connectHttp2, createServer } from 'node:http2';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { TestGateway } from './testing/test-gateway.js';

describe('a guarded route to a task with HTTP/2', () => {
  const gateway = new TestGateway();
  const seen: string[] = [];
  const urls = [
    '/admin',
    '//admin',
    '/x/../admin',
    'admin',
    '*/admin',
    '://a.test/admin',
    'x:/admin',
    '/x#/../admin',
    ...['', '?', '#', '?x', '@b.test', ':80@b.test', '\\'].map((end) => `http://a.test${end}/admin`),
    'http:///admin',
    'http://b.test/',
    'x://b.test/',
    'a.test/x://b.test/',
    '?://b.test/admin',
    '+://b.test/',
  ];

  before(async () => {
    await gateway.open();
    const h2c = { 'enxame.http.protocol': 'h2c', 'enxame.http.port': '9000' };
    const closed = { ...h2c, 'enxame.http': 'b.test,a.test/admin', 'enxame.http.allow': '203.0.113.0/24' };
    await gateway.serve({ services: { web: { ...h2c, 'enxame.http': 'a.test' }, closed } });
    for (const { servers } of gateway.state!.backends.values())
      await gateway.listen(
        servers[0]!.address,
        createServer(({ headers }, response) => {
          seen.push(
            ...[headers[':authority'], headers.host].flatMap((host) => (host ? host + headers[':path'] : [])),
          );
          response.end();
        }),
      );
  });
  after(() => gateway.close());
  afterEach(() => (seen.length = 0));

  it('cannot be reached through an open route with HTTP/1.1', async () => {
    const headers = [':path: /admin', ':authority: b.test', 'Host: b.test'];
    for (const [url, more] of [
      ...['/', ...urls].map((each) => [each, 'A: 1']),
      ...headers.map((each) => ['/', each]),
    ]) {
      const socket = connect(gateway.ports.http, gateway.address);
      socket.write(`GET ${url} HTTP/1.1\r\nHost: a.test\r\n${more}\r\nConnection: close\r\n\r\n`);
      await text(socket);
    }
    expect([...new Set(seen)]).to.deep.equal(['a.test/']);
  });

  it('cannot be reached through an open route with HTTP/2', async () => {
    const requests = [
      ...['/', ...urls].map((url) => ({ ':path': url })),
      ...['http://b.test/admin?', 'x/admin', ''].map((scheme) => ({ ':scheme': scheme })),
      ...['a.test/admin?', 'a.test@b.test', 'a.test?', 'a.test#'].map((host) => ({ ':authority': host })),
      { host: 'b.test' },
    ];
    for (const request of requests) {
      const session = connectHttp2(`https://${gateway.address}:${gateway.ports.https}`, {
        rejectUnauthorized: false,
        servername: 'a.test',
      });
      const stream = session.on('error', () => {}).request({ ':authority': 'a.test', ...request });
      await once(stream.resume(), 'close').catch(() => {});
      session.destroy();
    }
    expect([...new Set(seen)]).to.deep.equal(['a.test/']);
  });
});
