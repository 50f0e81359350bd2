import type { CheckRequest } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { expect } from 'chai';
import { once } from 'node:events';
import * as http from 'node:http';
import * as http2 from 'node:http2';
import * as https from 'node:https';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { createAuthority } from '../../../../libs/images/src/testing/certificates.js';
import { checkContainer, sendCheck } from './container-check.js';

describe("a task's check", () => {
  const servers: Server[] = [];
  let seen: string[];
  beforeEach(() => (seen = []));
  afterEach(() => servers.splice(0).forEach((server) => server.close()));

  /** The path is the status. The body never ends. */
  function answer(
    { method, url, headers }: http.IncomingMessage | http2.Http2ServerRequest,
    response: http.ServerResponse | http2.Http2ServerResponse,
  ): void {
    seen.push(`${method} ${headers.host ?? headers[':authority']}${url} ${headers['x-forwarded-proto']}`);
    (response as http.ServerResponse).writeHead(Number(url!.slice(1)), { location: '/500' });
    (response as http.ServerResponse).write('more to come');
  }

  async function requestFor(server: Server, more: Partial<CheckRequest> = {}): Promise<CheckRequest> {
    servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    return {
      port,
      path: '/302',
      protocol: 'http',
      host: 'a.test',
      statuses: [{ min: 200, max: 399 }],
      ...more,
    };
  }
  const ask = (request: CheckRequest, waitMs?: number) =>
    sendCheck({ host: '127.0.0.1', port: request.port }, request, waitMs);
  const keys = async () => (await createAuthority('test')).certify(['other.test']);

  for (const [what, protocol, serverOf] of [
    ['http', 'http', async () => http.createServer(answer)],
    ['h2c', 'h2c', async () => http2.createServer(answer)],
    ['https', 'https', async () => https.createServer(await keys(), answer)],
    ['HTTP/2 over TLS', 'https', async () => http2.createSecureServer(await keys(), answer)],
  ] as const)
    it(`sends one GET in ${what}, follows no redirect and reads no body`, async () => {
      const request = await requestFor(await serverOf(), { protocol });
      expect(await ask(request)).to.deep.equal({ passes: true, text: 'GET /302 got status 302' });
      expect(await ask({ ...request, path: '/500' })).to.deep.equal({
        passes: false,
        text: 'GET /500 got status 500',
      });
      expect(seen).to.deep.equal(['GET a.test/302 https', 'GET a.test/500 https']);
    });

  for (const protocol of ['http', 'h2c', 'https']) {
    it(`fails if a server of ${protocol} stays silent`, async () => {
      const request = await requestFor(
        createServer((socket) => socket.on('error', () => undefined).resume()),
        { protocol },
      );
      expect(await ask(request, 50)).to.deep.equal({
        passes: false,
        text: 'GET /302 got no answer within 0.05 s',
      });
    });

    it(`fails if the server does not speak ${protocol}`, async () => {
      const server = createServer((socket) =>
        socket
          .on('error', () => undefined)
          .resume()
          .end('SSH-2.0-test\r\n'),
      );
      const { passes, text } = await ask(await requestFor(server, { protocol }));
      expect(passes).to.equal(false);
      expect(text).to.include(`got no ${protocol} response`);
    });
  }

  it("connects on the host's network only to a port that the container holds", async () => {
    const request = await requestFor(http.createServer(answer), { host: '' });
    const { port } = request;
    const container = { config: { network: { mode: 'host' } } } as ContainerState;
    expect(await checkContainer(container, [], request, '')).to.deep.equal({
      passes: false,
      text: `GET /302 found port ${port} closed`,
    });
    expect(await checkContainer(container, [{ port, isLoopback: false }], request, '')).to.include({
      passes: true,
    });
    expect(seen).to.deep.equal([`GET localhost:${port}/302 undefined`]);
  });
});
