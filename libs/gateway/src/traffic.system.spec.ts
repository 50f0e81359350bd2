import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createHttpServer, get, type IncomingMessage, type ServerResponse } from 'node:http';
import { connect as connectHttp2, createServer as createHttp2Server } from 'node:http2';
import { connect, createServer } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { WebSocket, WebSocketServer } from 'ws';
import { healthPath, renderGateway, rolloutKeyOf, type DesiredState } from './index.js';
import { TestGateway, type Answer, type Sent } from './testing/test-gateway.js';

const web = { 'enxame.http': 'a.test' };
const canary = { web: { ...web, 'enxame.rollout': 'canary' } };
const cookiesOf = ({ headers }: Answer): string =>
  (headers['set-cookie'] ?? []).map((each) => each.split(';')[0]).join('; ');

describe('traffic through a real HAProxy', () => {
  const gateway = new TestGateway();
  before(() => gateway.open());
  after(() => gateway.close());
  afterEach(() => (gateway.intercept = () => false));

  const send = (sent?: Sent, path = '/') => gateway.send(`https://a.test${path}`, sent);
  const firstServer = () => [...(gateway.state?.backends.values() ?? [])][0]?.servers[0]?.address as string;

  it('carries gRPC: HTTP/2 on both sides, streams in both directions, and trailers', async () => {
    await gateway.serve({
      services: { web: { ...web, 'enxame.http.protocol': 'h2c', 'enxame.http.port': '9000' } },
    });
    const server = createHttp2Server().on('stream', (stream) => {
      stream.respond({ ':status': 200 }, { waitForTrailers: true });
      stream
        .on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
        .on('error', () => {})
        .pipe(stream);
    });
    await gateway.listen(firstServer(), server);
    const session = connectHttp2(`https://${gateway.address}:${gateway.ports.https}`, {
      rejectUnauthorized: false,
      servername: 'a.test',
    });
    const stream = session.request({
      ':method': 'POST',
      ':authority': 'a.test',
      ':path': '/x.Y/Z',
      te: 'trailers',
    });
    stream.write('ping');
    expect(String(await once(stream, 'data'))).to.equal('ping');
    const [trailers] = await once(stream.end(), 'trailers');
    session.destroy();
    expect(trailers).to.include({ 'grpc-status': '0' });
  });

  it('carries WebSockets and server-sent events without buffering', async () => {
    await gateway.serve({ services: { web: { ...web, 'enxame.http.port': '9001' } } });
    const server = createHttpServer((_, response) =>
      response.setHeader('content-type', 'text/event-stream').write('data: 1\n\n'),
    );
    new WebSocketServer({ server }).on('connection', (socket) =>
      socket.on('error', () => {}).on('message', (data) => socket.send(data)),
    );
    await gateway.listen(firstServer(), server);
    const where = `${gateway.address}:${gateway.ports.http}`;
    const socket = new WebSocket(`ws://${where}/`, { headers: { host: 'a.test' } });
    await once(socket, 'open');
    socket.send('ping');
    expect(String((await once(socket, 'message'))[0])).to.equal('ping');
    socket.terminate();
    const [events] = (await once(get(`http://${where}/`, { headers: { host: 'a.test' } }), 'response')) as [
      IncomingMessage,
    ];
    expect(String(await once(events, 'data'))).to.equal('data: 1\n\n');
    events.destroy();
  });

  it('keeps a paused download and a quiet stream for longer than an idle connection', async () => {
    await gateway.serve({ services: { web } }, (file) => file.replaceAll(' 180s', ' 500ms'));
    const download = Buffer.alloc(2 ** 20);
    gateway.intercept = ({ url }, request, response) =>
      Boolean(url === '/echo' ? request.pipe(response) : response.end(download));
    const session = connectHttp2(`https://${gateway.address}:${gateway.ports.https}`, {
      rejectUnauthorized: false,
      servername: 'a.test',
    });
    try {
      const paused = session.request({ ':authority': 'a.test' });
      const quiet = session.request({ ':authority': 'a.test', ':method': 'POST', ':path': '/echo' });
      quiet.write('a');
      await Promise.all([once(paused, 'response'), once(quiet, 'response')]);
      await sleep(1_500);
      const [downloaded, echoed] = await Promise.all([buffer(paused), text(quiet.end('b'))]);
      expect([downloaded.length, echoed]).to.deep.equal([download.length, 'ab']);
    } finally {
      session.destroy();
    }
  });

  it('shows browsers a page for its own errors', async () => {
    await gateway.serve({
      services: {
        web,
        deaf: { 'enxame.http': 'deaf.test', 'enxame.http.port': '1' },
        idle: { 'enxame.http': 'idle.test' },
        asleep: { 'enxame.http': 'asleep.test', 'enxame.scale': '0..1' },
      },
      tasks: { idle: [], asleep: [] },
    });
    gateway.intercept = (_, request) => request.socket.destroy().destroyed;
    gateway.judge = () => ({ isAllowed: false, status: 503 });
    for (const [name, expected] of Object.entries({
      unknown: 404,
      a: 502,
      deaf: 502,
      idle: 503,
      asleep: 503,
    })) {
      const { status, headers, body } = await gateway.send(`https://${name}.test/`, {
        headers: { accept: 'text/html,*/*' },
      });
      expect([status, headers['content-type']], name).to.deep.equal([expected, 'text/html; charset=utf-8']);
      expect(body).to.include(`<title>${expected} `);
    }
    expect((await gateway.send('https://unknown.test/')).body).to.equal('404 page not found\n');
  });

  it('answers the health path itself, for any host name or none', async () => {
    const any = { 'traefik.enable': 'true', 'traefik.http.routers.any.rule': 'PathPrefix(`/`)' };
    await gateway.serve({ services: { web, any }, certified: ['a.test'] });
    for (const origin of ['http://a.test', 'https://a.test', 'http://10.0.0.1'])
      expect(await gateway.send(origin + healthPath)).to.include({ status: 200, body: 'ok\n' });
    const socket = connect(gateway.ports.http, gateway.address);
    socket.write(`GET ${healthPath} HTTP/1.0\r\n\r\n`);
    expect(await text(socket)).to.match(/^HTTP\S+ 200 .*ok\n$/s);
    expect((await gateway.logged(4)).at(-1)).to.include({ isHealthCheck: true });
  });

  it('prefers the task with the fewest open requests', async () => {
    await gateway.serve({ services: { web }, tasks: { web: ['old', 'old'] } });
    let slow: Promise<Answer> | undefined;
    const [busy, response] = await new Promise<[string, ServerResponse]>((resolve) => {
      gateway.intercept = ({ url, address }, _, answer) =>
        url === '/slow' && (resolve([address, answer]), true);
      slow = send({}, '/slow');
    });
    for (let count = 0; count < 4; count++) expect((await send()).seen?.address).not.to.equal(busy);
    response.end();
    await slow;
  });

  it('retries a request after a dropped connection only if it is idempotent', async () => {
    await gateway.serve({ services: { web }, tasks: { web: ['old', 'old'] } });
    let tries = 0;
    gateway.intercept = (_, request) => ++tries === 1 && request.socket.destroy().destroyed;
    expect([(await send()).status, tries]).to.deep.equal([200, 2]);
    tries = 0;
    expect([(await send({ method: 'POST' })).status, tries]).to.deep.equal([502, 1]);
    const records = await gateway.logged(2);
    expect(records[0]).to.include({ status: 200, retries: 1, isTaskFailure: false });
    expect(records[1]).to.include({ status: 502, retries: 0, isTaskFailure: true });
  });

  it('retries a request unchanged, whatever its size and however the gateway has edited it', async () => {
    // Only a complete request can be repeated, so HAProxy must not start sending earlier.
    await gateway.serve({ services: { web } }, (file) =>
      file.replace('defaults routes\n', '$&  option http-buffer-request\n'),
    );
    const tries: { url: string; rawHeaders: string[]; body: string }[] = [];
    gateway.intercept = ({ url }, request, response) => {
      void text(request).then((body) => {
        response.removeHeader('x-seen');
        if (tries.push({ url, rawHeaders: request.rawHeaders, body }) < 3) request.socket.destroy();
        else response.end();
      });
      return true;
    };
    const session = connectHttp2(`https://${gateway.address}:${gateway.ports.https}`, {
      rejectUnauthorized: false,
      servername: 'a.test',
    });
    const sendHttp2 = async ({ method, headers, body }: Sent, path: string) => {
      const stream = session.request({
        ':authority': 'a.test',
        ':method': method,
        ':path': path,
        ...headers,
      });
      return { status: (await once(stream.end(body).resume(), 'response'))[0][':status'] };
    };
    const sendChunked = (sent: Sent, path: string) =>
      send({ ...sent, headers: { ...sent.headers, 'transfer-encoding': 'chunked' } }, path);
    // Random, because a reused buffer still holds an earlier request.
    const noise = (length: number): string => randomBytes(length / 2).toString('hex');
    const sizes = [
      { headerCount: 0, headerBytes: 0, bodyBytes: 0 },
      { headerCount: 2, headerBytes: 10, bodyBytes: 30_000 },
      { headerCount: 400, headerBytes: 20, bodyBytes: 2 },
      { headerCount: 4, headerBytes: 7_000, bodyBytes: 1_000 },
    ];
    try {
      for (const sender of [send, sendChunked, sendHttp2])
        for (const { headerCount, headerBytes, bodyBytes } of sizes) {
          // The gateway deletes every other header and rewrites this path twice, which leaves holes in the buffer.
          const [url, body] = [`//%7e/${noise(200)}?${noise(200)}`, noise(bodyBytes)];
          const names = Array.from(
            { length: headerCount },
            (_, at) => `x-${at % 2 ? 'kept' : 'forwarded'}-${at}`,
          );
          const headers = Object.fromEntries(names.map((name) => [name, noise(headerBytes)]));
          expect((await sender({ method: 'PUT', headers, body }, url)).status).to.equal(200);
          const first = { url, rawHeaders: tries[0]?.rawHeaders, body };
          expect(tries.splice(0)).to.deep.equal([first, first, first]);
        }
    } finally {
      session.destroy();
    }
  });

  it('keeps a client on its task with a cookie', async () => {
    await gateway.serve({
      services: { web: { ...web, 'enxame.http.sticky': 'true' } },
      tasks: { web: ['old', 'old', 'old'] },
    });
    const first = await send();
    for (let count = 0; count < 3; count++)
      expect((await send({ headers: { cookie: cookiesOf(first) } })).seen?.address).to.equal(
        first.seen?.address,
      );
    expect((await send()).seen?.address).not.to.equal(first.seen?.address);
  });

  it('trusts X-Forwarded-* headers only from trusted peers', async () => {
    const headers = {
      'x-forwarded-for': '192.0.2.1',
      'x-forwarded-proto': 'https',
      'x-forwarded-user': 'root',
      'x-real-ip': '192.0.2.1',
    };
    await gateway.serve({
      services: { web },
      certified: ['a.test'],
      settings: { trustedPeers: ['127.0.0.1'] },
    });
    expect((await gateway.send('http://a.test/', { headers })).seen?.headers).to.include({
      ...headers,
      'x-forwarded-for': '192.0.2.1, 127.0.0.1',
    });
    await gateway.serve({
      services: { web },
      certified: ['a.test'],
      settings: { trustedPeers: ['10.0.0.0/8'] },
    });
    expect((await gateway.send('http://a.test/', { headers })).status).to.equal(301);
    const { seen } = await send({ headers });
    expect(seen?.headers)
      .to.include({ 'x-forwarded-for': '127.0.0.1', 'x-real-ip': '127.0.0.1' })
      .and.not.to.have.property('x-forwarded-user');
  });

  it('reads the PROXY protocol only from trusted peers', async () => {
    await gateway.serve({
      services: { web },
      settings: { trustedPeers: ['127.0.0.2'], expectsProxyProtocol: true },
    });
    const clients: unknown[] = [];
    gateway.intercept = ({ headers }) => (clients.push(headers['x-forwarded-for']), false);
    for (const localAddress of ['127.0.0.2', '127.0.0.1']) {
      const socket = connect({ host: gateway.address, port: gateway.ports.http, localAddress });
      socket.write(
        'PROXY TCP4 192.0.2.1 192.0.2.2 1000 80\r\nGET / HTTP/1.1\r\nhost: a.test\r\nconnection: close\r\n\r\n',
      );
      await text(socket);
    }
    await send();
    expect(clients).to.deep.equal(['192.0.2.1', '127.0.0.1']);
  });

  it('holds a request until the service has a task, or the agent gives up', async () => {
    const services = { web: { ...web, 'enxame.scale': '0..2' } };
    await gateway.serve({ services });
    const [[backend = ''] = [], address] = [[...(gateway.state?.backends.keys() ?? [])], firstServer()];
    await gateway.command(`set server ${backend}/web0.old state maint`);
    gateway.judge = () => ({ isAllowed: false, status: 503, headers: [['retry-after', '5']] });
    expect((await send()).headers).to.include({ 'retry-after': '5' });
    gateway.judge = async () => {
      await gateway.command(`add server ${backend}/web1.old ${address}; enable server ${backend}/web1.old`);
      return { isAllowed: true };
    };
    expect((await send({ method: 'POST', body: 'x'.repeat(200_000) })).status).to.equal(200);
    await send();
    const client = { address: '127.0.0.1', port: 0, gatewayPort: gateway.ports.https };
    expect(
      gateway.questions.map((each) =>
        each.kind === 'hold' ? { ...each, client: { ...each.client, port: 0 } } : each,
      ),
    ).to.deep.equal([1, 2].map(() => ({ kind: 'hold', serviceId: 'web', route: 'web@enxame', client })));
  });

  describe('between revisions', () => {
    const tasks = { web: ['old', 'old', 'new', 'new'] };
    const sideOf = async (headers: Sent['headers']) => (await send({ headers })).seen?.revision;

    it('keeps each client on its revision, whatever the number of tasks', async () => {
      await gateway.serve({ services: canary, tasks, percent: 10 });
      expect(await sideOf({ cookie: 'enxame_bucket=999' })).to.equal('new');
      expect(await sideOf({ cookie: 'enxame_bucket=1000' })).to.equal('old');
      const first = await send({ headers: { cookie: 'enxame_bucket=-1' } });
      const bucket = Number(/^enxame_bucket=(\d+)$/.exec(cookiesOf(first))?.[1]);
      expect(first.seen?.revision).to.equal(bucket < 1_000 ? 'new' : 'old');
      const second = await send({ headers: { cookie: cookiesOf(first) } });
      expect([second.seen?.revision, cookiesOf(second)]).to.deep.equal([first.seen?.revision, '']);
    });

    it('lets a header reach a version without traffic, and see its errors', async () => {
      await gateway.serve({ services: canary, tasks, percent: 0 });
      expect(await sideOf({ cookie: 'enxame_bucket=0' })).to.equal('old');
      expect((await send({ headers: { 'enxame-version': 'new' } }, '/sick')).seen?.revision).to.equal('new');
    });

    it("ignores that header from a stranger without the rollout's key, and keeps its answers out of caches", async () => {
      const isRemote = (file: string): string => file.replaceAll('acl node src_is_local', '');
      const ask = async (more = {}) => {
        const { seen, headers } = await send({ headers: { 'enxame-version': 'new', ...more } });
        return `${seen?.revision} ${headers['cache-control']}`;
      };
      await gateway.serve({ services: canary, tasks, percent: 0 }, isRemote);
      for (const key of [{}, { 'enxame-key': '' }, { 'enxame-key': rolloutKeyOf('old') }])
        expect(await ask(key)).to.equal('old undefined');
      expect(await ask({ 'enxame-key': rolloutKeyOf('new') })).to.equal('new no-store');
      await gateway.serve(
        { services: canary, tasks, percent: 0, settings: { nodeAddresses: ['127.0.0.1'] } },
        isRemote,
      );
      expect(await ask()).to.equal('new no-store');
      expect(await ask({ 'x-forwarded-for': '203.0.113.7' })).to.equal('old undefined');
    });

    it('retries a GET that fails on the new version on the old one, and counts it against the new one', async () => {
      await gateway.serve({ services: canary, tasks, percent: 100 });
      gateway.intercept = ({ revision }, _, response) =>
        revision === 'new' && Boolean(response.writeHead(500).end());
      for (let count = 0; count < 5; count++) expect((await send()).status).to.equal(200);
      expect((await send({ method: 'POST' })).status).to.equal(500);
      const records = (await gateway.logged(6)).map(
        (each) => `${each.route} ${each.status} ${each.revisionId} ${each.failedRevisionId}`,
      );
      expect(records).to.deep.equal([
        ...Array(5).fill('web@enxame 200 old new'),
        'web@enxame 500 new undefined',
      ]);
    });

    it('keeps no client on a version that is known to fail', async () => {
      await gateway.serve({ services: canary, tasks, percent: 50, isFailing: true });
      const sides = new Set<string | undefined>();
      for (let count = 0; count < 40; count++) sides.add(await sideOf({ cookie: 'enxame_bucket=0' }));
      expect([[...sides].sort(), cookiesOf(await send())]).to.deep.equal([['new', 'old'], '']);
    });

    it('uses the other revision while one has no task', async () => {
      await gateway.serve({ services: canary, tasks: { web: ['new'] }, percent: 0 });
      expect(await sideOf({})).to.equal('new');
    });

    it('does not answer a request for the new version with the old one', async () => {
      await gateway.serve({ services: canary, tasks: { web: ['old'] }, percent: 50 });
      expect((await send({ headers: { 'enxame-version': 'new' } })).status).to.equal(503);
      for (let request = 0; request < 10; request++) expect(await sideOf({})).to.equal('old');
    });

    it('does not hide from such a request that the new version refuses connections', async () => {
      const closePorts = (file: string): string => file.replace(/(server \S+\.new \S+):\d+/g, '$1:1');
      await gateway.serve({ services: canary, tasks, percent: 100 }, closePorts);
      const executed: string[] = [];
      gateway.intercept = ({ revision }) => executed.push(revision) < 0;
      expect((await send({ method: 'POST', headers: { 'enxame-version': 'new' } })).status).to.equal(502);
      expect(executed).to.deep.equal([]);
      expect(await sideOf({})).to.equal('old');
    });

    it('needs no reload for tasks, weights, certificates or more names', () => {
      const before = renderGateway(gateway.inputOf({ services: canary }));
      const services = { web: { ...canary.web, 'enxame.http': 'a.test,*.b.test/x' } };
      const after = renderGateway(
        gateway.inputOf({ services, tasks, percent: 50, certified: ['a.test'] }),
        before,
      );
      expect(after.structure).to.equal(before.structure);
      const moved = renderGateway(
        gateway.inputOf({ services: { web: { ...canary.web, 'enxame.http.port': '1' } } }),
      );
      expect(moved.structure).not.to.equal(before.structure);
    });
  });

  it('renders the same state incrementally as from scratch', () => {
    const input = gateway.inputOf({
      services: { web, wild: { 'enxame.http': '*.test/x' }, api: { 'enxame.http': 'a.test/y' } },
    });
    let state: DesiredState | undefined;
    for (const picked of [[0], [0, 1], [2, 1, 0], [2], []]) {
      const next = { ...input, routes: picked.flatMap((index) => input.routes[index] ?? []) };
      state = renderGateway(next, state);
      expect(state).to.deep.equal(renderGateway(next));
    }
  });

  it("hands the CA's challenges to the agent, before any redirect", async () => {
    await gateway.listen(
      'http.sock',
      createHttpServer((_, response) => response.end('token')),
    );
    const challenge = createServer();
    await gateway.listen('alpn.sock', challenge);
    const host = { httpChallengeSocket: 'http.sock', tlsChallengeSocket: 'alpn.sock' };
    await gateway.serve({
      services: { web: { 'enxame.http': 'a.test,b.test' } },
      host,
      certified: ['a.test'],
      challenged: ['a.test'],
    });
    for (const scheme of ['http', 'https']) {
      expect((await gateway.send(`${scheme}://a.test/.well-known/acme-challenge/x`)).body).to.equal('token');
      expect((await gateway.send(`${scheme}://b.test/.well-known/acme-challenge/x`)).body).to.equal('ok');
    }
    expect((await send()).seen?.headers).to.include({ 'x-forwarded-for': '127.0.0.1' });
    const client = connectTls({
      host: gateway.address,
      port: gateway.ports.https,
      ALPNProtocols: ['acme-tls/1'],
    });
    await once(challenge, 'connection');
    client.on('error', () => {}).destroy();
  });

  it('logs each request, with its host, target and user agent if the access log is on', async () => {
    await gateway.serve({ services: { web }, settings: { writesAccessLog: true } });
    await send({ headers: { 'user-agent': 'a "b" c' } }, '/x?y=1');
    await gateway.send('http://b.test/');
    const [served, unknown] = await gateway.logged(2);
    expect(served).to.deep.include({
      scheme: 'https',
      route: 'web@enxame',
      serviceId: 'web',
      taskId: 'web0',
      method: 'GET',
      protocol: 'HTTP/1.1',
      status: 200,
      access: { client: '127.0.0.1', host: 'a.test', target: '/x?y=1', userAgent: 'a "b" c' },
    });
    expect(unknown)
      .to.include({ scheme: 'http', status: 404 })
      .and.not.to.have.any.keys('route', 'taskId', 'responseMs');
  });
});
