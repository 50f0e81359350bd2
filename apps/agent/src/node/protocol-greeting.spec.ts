import { createRootCa } from '#libs/pki';
import type { ContainerState } from '#libs/runtime';
import { expect } from 'chai';
import { once } from 'node:events';
import { createServer as httpServer } from 'node:http';
import { createServer as h2cServer } from 'node:http2';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { createServer as tlsServer } from 'node:tls';
import { greet, rootStatusesOf, speaks, spokenBy } from './protocol-greeting.js';

let identity: { key?: string; cert: string };
const tls = (): Server => tlsServer(identity);
/** Without a certificate, the server refuses the handshake, as one does that wants a name. */
const choosyTls = (): Server => tlsServer();

/** Refuses a TLS handshake with an alert, and passes other clients to `serve`. */
const alsoTls = (serve: (socket: Socket, text: string) => void) => (): Server =>
  createServer((socket) =>
    socket
      .on('error', () => undefined)
      .once('data', (first: Buffer) =>
        first[0] === 0x16 ? socket.end('\x15\x03\x03\0\x02\x02\x28', 'latin1') : serve(socket, String(first)),
      ),
  );

const badRequest = (page: string) => (socket: Socket) =>
  socket.end(`HTTP/1.1 400 Bad Request\r\n\r\n${page}`);

async function listening(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

describe('a greeting', () => {
  before(async () => {
    const { keyPem, certificatePem } = await createRootCa({ nowMs: Date.now() });
    identity = { key: keyPem, cert: certificatePem };
  });

  const hangsUp = (): Server => createServer((socket) => socket.destroy());
  const greetsFirst = (): Server =>
    createServer((socket) =>
      socket
        .on('error', () => undefined)
        .resume()
        .write('SSH-2.0-x\n'),
    );
  const nginx = alsoTls(badRequest('The plain HTTP request was sent to HTTPS port'));
  const demandsHttps = (): Server =>
    httpServer().on('checkExpectation', (_, response) => response.writeHead(400).end('Use HTTPS'));
  const cases: [string, () => Server, 'http' | 'h2c' | 'https', boolean | null | undefined][] = [
    ['HTTP/1.1', () => httpServer(() => expect.fail('the program got a request')), 'http', true],
    ['HTTP/1.1', () => httpServer(), 'h2c', false],
    ['HTTP/1.1', () => httpServer(), 'https', false],
    ['h2c', () => h2cServer(), 'http', false],
    ['h2c', () => h2cServer(), 'h2c', true],
    ['h2c', () => h2cServer(), 'https', false],
    ['TLS', tls, 'http', false],
    ['TLS', tls, 'h2c', false],
    ['TLS', tls, 'https', true],
    ['TLS with other clients', choosyTls, 'http', false],
    ['TLS with other clients', choosyTls, 'https', false],
    ['TLS with known clients', () => tlsServer({ ...identity, requestCert: true }), 'https', false],
    ['TLS, and says so in HTTP/1.1', nginx, 'http', false],
    ['both TLS and HTTP/1.1', alsoTls(badRequest('No such method')), 'http', true],
    ['HTTP/1.1, and asks for HTTPS', demandsHttps, 'http', undefined],
    ['SSH', greetsFirst, 'http', false],
    ['nothing', hangsUp, 'http', null],
    ['nothing', hangsUp, 'h2c', null],
    ['nothing', hangsUp, 'https', null],
  ];
  const { signal } = new AbortController();
  for (const [name, create, protocol, expected] of cases)
    it(`in ${protocol} to a server that speaks ${name} gives ${expected}`, async () => {
      const server = create();
      const to = { host: '127.0.0.1', port: await listening(server), signal };
      const answer = await speaks(protocol, { ...to, waitMs: 60_000 });
      server.close();
      expect(answer).to.equal(expected);
    });

  it('does not fail a server of both protocols that drops the requests it dislikes', async () => {
    const patience = new AbortController();
    const server = alsoTls((socket, text) => (text.endsWith('\r\n\r\n') ? socket.end() : patience.abort()))();
    const to = { host: '127.0.0.1', port: await listening(server), signal: patience.signal, waitMs: 60_000 };
    const answer = await speaks('http', to);
    server.close();
    expect(answer).to.equal(undefined);
  });

  it('takes silence for a refusal only if the server answers plain HTTP meanwhile', async () => {
    let isBusy = true;
    const server = createServer((socket) =>
      socket
        .on('error', () => undefined)
        .on(
          'data',
          (text) => !isBusy && text.includes('OPTIONS') && socket.end('HTTP/1.1 404 Not Found\r\n\r\n'),
        ),
    );
    const to = {
      host: '127.0.0.1',
      port: await listening(server),
      signal: new AbortController().signal,
      waitMs: 50,
    };
    let answer: boolean | null | undefined;
    // A loaded machine may miss the time limits.
    while (answer === undefined) answer = await speaks('https', to);
    expect(answer).to.equal(null);
    isBusy = false;
    while (typeof answer !== 'boolean') answer = await speaks('https', to);
    server.close();
    expect(answer).to.equal(false);
  });

  it('accepts a server that ignores only OPTIONS', async () => {
    const server = createServer((socket) =>
      socket
        .on('error', () => undefined)
        .on(
          'data',
          (text) => /^GET (?!.*Expect)/s.test(String(text)) && socket.end('HTTP/1.1 404 Not Found\r\n\r\n'),
        ),
    );
    const to = { host: '127.0.0.1', port: await listening(server), signal, waitMs: 200, requestMs: 60_000 };
    const answer = await speaks('http', to);
    server.close();
    expect(answer).to.equal(true);
  });

  it('waits on one connection for a program that listens before it has loaded', async () => {
    const sockets: Socket[] = [];
    const server = createServer((socket) => sockets.push(socket.on('error', () => undefined)));
    const port = await listening(server);
    const container = { config: { network: { mode: 'host' } } } as ContainerState;
    const ask = () => greet(container, [{ port, isLoopback: false }], [`http:${port}`], '');
    expect(await ask()).to.deep.equal({ [`http:${port}`]: null });
    const again = ask();
    sockets.at(-1)!.end('HTTP/1.1 404 Not Found\r\n\r\n');
    expect([await again, sockets.length]).to.deep.equal([{ [`http:${port}`]: true }, 2]);
    server.close();
  });

  it('reports the status of the page to which / redirects', async () => {
    const server = httpServer(({ url }, response) =>
      response.writeHead(url === '/' ? 302 : 404, { location: '/home' }).end(),
    );
    const port = await listening(server);
    const container = { config: { network: { mode: 'host' } }, health: {} } as ContainerState;
    const ask = () => greet(container, [{ port, isLoopback: false }], [`root:${port}:a.test/`], '');
    // A loaded machine may miss the greeting's time limit.
    while (!(await ask())[`root:${port}`]);
    const page = await speaks('page', {
      host: '127.0.0.1',
      port,
      waitMs: 5_000,
      signal: AbortSignal.timeout(20_000),
    });
    server.close();
    expect([rootStatusesOf(container), page]).to.deep.equal([{ [port]: 404 }, false]);
  });

  it('accepts any type of page, as the fallback of a single-page app requires', async () => {
    const server = httpServer(({ headers }, response) =>
      response.writeHead(headers.accept ? 200 : 404).end(),
    );
    const port = await listening(server);
    const container = { config: { network: { mode: 'host' } }, health: {} } as ContainerState;
    const ask = () => greet(container, [{ port, isLoopback: false }], [`root:${port}:a.test/!/api`], '');
    while ((await ask())[`root:${port}`] === null);
    server.close();
    expect(rootStatusesOf(container)).to.deep.equal({ [port]: 200 });
  });

  it("names the route's host, and notices when a container stops answering", async () => {
    const hosts: unknown[] = [];
    const server = httpServer().on('checkExpectation', ({ headers }, response) => {
      hosts.push(headers.host);
      response.writeHead(417).end();
    });
    const port = await listening(server);
    const container = { config: { network: { mode: 'host' } } } as ContainerState;
    const ask = () => greet(container, [{ port, isLoopback: false }], [`http:${port}:a.test`, 'http:1'], '');
    // A loaded machine may miss the greeting's time limit.
    while (!(await ask())[`http:${port}`]) hosts.length = 0;
    server.removeAllListeners('checkExpectation').on('checkExpectation', () => undefined);
    expect(await ask()).to.deep.equal({ [`http:${port}`]: null });
    server.close().closeAllConnections();
    expect([spokenBy(container), hosts[0]]).to.deep.equal([[`http:${port}`], 'a.test']);
  });

  for (const [status, ready, works] of [
    [200, true, true],
    [404, true, true],
    [500, false, false],
    [503, false, false],
    [0, null, null],
  ] as const)
    it(`checks a back end that answers ${status || 'nothing'}`, async () => {
      const server = httpServer((_, response) => status && response.writeHead(status).end());
      const to = {
        host: '127.0.0.1',
        port: await listening(server),
        waitMs: status ? 5_000 : 50,
        signal: AbortSignal.timeout(20_000),
      };
      const answers = [await speaks('ready', to), await speaks('works', to)];
      server.close();
      expect(answers).to.deep.equal([ready, works]);
    });

  for (const [location, works, requests] of [
    ['/login?next=/', false, 2],
    ['https://a.test/login', false, 2],
    ['https://www.a.test/login', false, 2],
    ['https://a.test/', true, 1],
    ['https://other.test/login', true, 1],
    ['//[', true, 1],
    ['further/', true, 4],
  ] as const)
    it(`sends ${requests} requests to a site that redirects to ${location}`, async () => {
      let count = 0;
      const server = httpServer(({ url }, response) => {
        count++;
        response.writeHead(url!.startsWith('/login') ? 500 : 302, { location }).end();
      });
      const to = {
        host: '127.0.0.1',
        port: await listening(server),
        waitMs: 5_000,
        signal: AbortSignal.timeout(20_000),
      };
      const answer = await speaks('root', to, 'a.test/');
      server.close();
      expect([answer, count]).to.deep.equal([works, requests]);
    });

  for (const [site, headers, hasPage] of [
    ['a.test/', { location: '/' }, false],
    ['a.test/', { location: '/login' }, false],
    ['a.test/', { location: 'https://a.test/' }, false],
    ['a.test/', { location: 'http://a.test/' }, true],
    ['a.test/', { location: '/', 'set-cookie': 'seen=1' }, true],
    ['a.test/', { location: 'further/' }, true],
    ['a.test/!/api!/app', { location: '/app/' }, true],
    ['a.test/!/api', { location: '/app/' }, false],
    ['a.test/app', { location: '/login' }, true],
    ['a.test/', {}, true],
    ['a.test/', { location: 'my page/' }, true],
    ['a.test/app', { location: '/app/login' }, false],
    ['localhost', { location: '/' }, false],
    ['localhost', { location: 'https://localhost/' }, true],
  ] as const)
    it(`${hasPage ? 'sees no' : 'sees a'} loop if ${site} always redirects with ${JSON.stringify(headers)}`, async () => {
      const server = httpServer((_request, response) => response.writeHead(302, headers).end());
      const port = await listening(server);
      const to = { host: '127.0.0.1', port, waitMs: 5_000, signal: AbortSignal.timeout(20_000) };
      const answer = await speaks('page', to, site);
      server.close();
      expect(answer).to.equal(hasPage);
    });

  for (const [what, rest, works] of [
    ['hangs after its headers', '\r\n', null],
    ['hangs in its body', 'Content-Length: 9\r\n\r\nhalf', null],
    ['hangs between chunks', 'Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n', null],
    ['has sent its length', 'Content-Length: 5\r\n\r\nwhole', true],
    ['has sent its last chunk', 'Transfer-Encoding: chunked\r\n\r\n5\r\nwhole\r\n0\r\n\r\n', true],
    ['is long', `\r\n${'x'.repeat(3_000)}`, true],
    ['streams events', 'Content-Type: text/event-stream\r\n\r\n', true],
  ] as const)
    it(`answers ${works} for a page that ${what}`, async () => {
      const server = httpServer(({ socket }) => socket.write(`HTTP/1.1 200 OK\r\n${rest}`));
      const [port, waitMs] = [await listening(server), works ? 5_000 : 200];
      const answer = await speaks('root', {
        host: '127.0.0.1',
        port,
        waitMs,
        signal: AbortSignal.timeout(20_000),
      });
      server.close();
      expect(answer).to.equal(works);
    });

  it('asks a site as its visitors do, and a back end as its callers do', async () => {
    const seen: string[] = [];
    const server = httpServer(({ headers, url }, response) =>
      response.end(String(seen.push(headers.host! + url!))),
    );
    const port = await listening(server);
    const to = { host: '127.0.0.1', port, waitMs: 5_000, signal: AbortSignal.timeout(20_000) };
    for (const site of ['a.test/', 'a.test/api/v1', 'api']) await speaks('root', to, site);
    server.close();
    expect(seen).to.deep.equal(['a.test/', 'a.test/api/v1', `api:${port}/`]);
  });
});
