/** Login links, sessions and the live connection, over the real HTTPS port. */
import { eventually } from '#libs/concurrency/testing';
import {
  liveFrame,
  livePath,
  liveProtocol,
  sessionKeyHeader,
  sessionPath,
  type LiveMessage,
  type LoginLink,
} from '#libs/api-client';
import { expect } from 'chai';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { WebSocket } from 'ws';
import type { Role } from '../../api/routing/index.js';
import { TokenApi } from '../tokens/testing/token-api.js';
import { tokenTable } from '../tokens/token-table.js';
import { linkLifeMs, sessionLifeMs } from './sessions.js';
import { SessionSweeper } from './session-sweeper.js';

type Headers = Record<string, string>;

describe('the dashboard on the HTTPS port', () => {
  let api: TokenApi;
  before(async () => {
    api = await new TokenApi().start({ loopbackPort: 0 });
    await api.token('viewer');
  });
  afterEach(() => void (api.clockAheadMs = 0));
  after(() => api.close());

  async function link(role: Role = 'admin'): Promise<LoginLink & { code: string }> {
    const body = (await api.local.call('POST', '/enxame/v1/login-links', { role })).body as LoginLink;
    return { ...body, code: body.url.split('#login=')[1]! };
  }

  async function logIn(
    body: object,
    origin = api.url,
  ): Promise<{ status?: number; setCookie: string; headers: Headers }> {
    const response = await api.open(undefined, `POST ${sessionPath}`, body, { headers: { origin } });
    const { key = '' } = JSON.parse(await text(response)) as { key?: string };
    const [setCookie = ''] = response.headers['set-cookie'] ?? [];
    return {
      status: response.statusCode,
      setCookie,
      headers: { origin, cookie: setCookie.split(';')[0]!, [sessionKeyHeader]: key },
    };
  }

  const sessionOf = async (role: Role): Promise<Headers> =>
    (await logIn({ code: (await link(role)).code })).headers;
  const statusOf = async (line: string, headers: Headers, body?: object): Promise<number> =>
    (await api.call(undefined, line, body, { headers })).status;
  const whoami = (headers: Headers): Promise<number> => statusOf('GET /enxame/v1/whoami', headers);

  it('serves every view without a token or quorum, under a strict policy', async () => {
    api.hasQuorum = false;
    const response = await api
      .open(undefined, 'GET /dashboard/services/web')
      .finally(() => (api.hasQuorum = true));
    const [, script, nonce] = /src="([^"]+)" nonce="(\w+)"/.exec(await text(response)) ?? [];
    expect(response.headers['content-security-policy'])
      .to.include(`default-src 'none'; script-src 'self'; style-src 'self' 'nonce-${nonce}';`)
      .and.include("frame-ancestors 'none'");
    expect(await statusOf(`GET ${script}`, {})).to.equal(200);
    expect(await statusOf('GET /dashboard/assets/missing.js', {})).to.equal(404);
    expect((await api.call(undefined, 'GET /dashboard/assets/../../manager.js')).text).to.match(
      /^<!doctype html>/,
    );
  });

  it('logs in once with a link, even if two browsers open it at the same time', async () => {
    const { code, token } = await link('viewer');
    expect((await api.call(code, 'GET /enxame/v1/whoami')).status).to.equal(401);
    const logins = await Promise.all([logIn({ code }), logIn({ code })]);
    expect(logins.map(({ status }) => status)).to.have.members([200, 401]);
    const { headers, setCookie } = logins.find(({ status }) => status === 200)!;
    expect(setCookie).to.match(/; HttpOnly; SameSite=Strict; Secure$/);
    const identity = await api.call(undefined, 'GET /enxame/v1/whoami', undefined, { headers });
    expect(JSON.parse(identity.text)).to.deep.equal({ name: token, role: 'viewer' });
    expect(await statusOf('GET /enxame/v1/tokens', headers)).to.equal(403);
  });

  it('lets links and sessions expire, and then deletes them but no other token', async () => {
    const [{ code }, session] = [await link(), await sessionOf('admin')];
    await api.token('viewer', { name: 'short', expiresInSeconds: 1 });
    api.clockAheadMs = linkLifeMs;
    expect([(await logIn({ code })).status, await whoami(session)]).to.deep.equal([401, 200]);
    api.clockAheadMs = sessionLifeMs;
    expect(await whoami(session)).to.equal(401);
    const sweeper = new SessionSweeper(
      api.local.store,
      { nowMs: () => Date.now() + sessionLifeMs },
      () => undefined,
    );
    const tokens = () => [...tokenTable.rows(api.local.store.view()).all()];
    sweeper.start();
    await eventually('no sessions', () => !tokens().some(({ isSession }) => isSession)).finally(() =>
      sweeper.stop(),
    );
    expect(tokens().map(({ name }) => name)).to.include('short');
  });

  it('needs both the cookie and its key', async () => {
    const token = await api.token('admin');
    const { headers } = await logIn({ token: ` ${token}\n` });
    const { cookie = '', [sessionKeyHeader]: key = '' } = headers;
    expect(cookie).not.to.include(token.slice(-20));
    expect([
      await whoami(headers),
      await whoami({ cookie }),
      await whoami({ [sessionKeyHeader]: key }),
    ]).to.deep.equal([200, 401, 401]);
    expect((await logIn({ token: 'password' })).status).to.equal(400);
  });

  it('refuses logins and changes from another origin', async () => {
    const { code } = await link();
    const otherPort = 'https://127.0.0.1:1';
    expect((await logIn({ code }, otherPort)).status).to.equal(403);
    const { origin, ...session } = (await logIn({ code })).headers;
    const change = (more: Headers): Promise<number> =>
      statusOf('POST /enxame/v1/login-links', { ...session, ...more }, { role: 'viewer' });
    expect([
      await change({ origin: otherPort }),
      await change({ origin: 'null' }),
      await change({}),
      await change({ origin: origin! }),
    ]).to.deep.equal([403, 403, 403, 201]);
  });

  it("removes a link's token at logout, but not a pasted one", async () => {
    const [ofLink, pasted] = [
      await sessionOf('viewer'),
      (await logIn({ token: await api.token('viewer') })).headers,
    ];
    for (const headers of [ofLink, pasted])
      expect(await statusOf(`DELETE ${sessionPath}`, headers)).to.equal(204);
    expect([await whoami(ofLink), await whoami(pasted)]).to.deep.equal([401, 200]);
  });

  it('gives a caller on the machine a link without TLS, where that is configured', async () => {
    const { url } = await link();
    expect(url).to.match(/^http:\/\/127\.0\.0\.1:\d+\/dashboard\/#login=[0-9a-f]{32}$/);
    expect((await fetch(new URL('/enxame/v1/whoami', url))).status).to.equal(401);
    const remote = await api.call(await api.token('admin'), 'POST /enxame/v1/login-links', {
      role: 'viewer',
    });
    expect((JSON.parse(remote.text) as LoginLink).url).to.include(api.url);
  });

  describe('live connection', () => {
    function open({ origin, cookie, [sessionKeyHeader]: key = '' }: Headers) {
      const ca = api.local.store.view().cluster?.rootCa.certificatePem;
      const socket = new WebSocket(api.url + livePath, [liveProtocol, key], {
        ca,
        origin,
        headers: { cookie },
      });
      const responses: Extract<LiveMessage, { type: 'response' }>[] = [];
      const state = { streamed: '' };
      socket.on('message', (data: Buffer, isBinary) => {
        if (isBinary) return void (state.streamed += data.subarray(4).toString());
        const message = JSON.parse(data.toString()) as LiveMessage;
        if (message.type === 'response') responses.push(message);
      });
      return { socket, responses, state, send: (message: object) => socket.send(JSON.stringify(message)) };
    }

    it('sends a watched response again only when it has changed, and streams on the same connection', async () => {
      const { socket, responses, state, send } = open(await sessionOf('viewer'));
      await once(socket, 'open');
      send({ type: 'watch', id: 1, path: '/enxame/v1/services?name=live' });
      send({ type: 'watch', id: 2, path: '/enxame/v1/whoami' });
      send({ type: 'stream', id: 3, method: 'GET', path: '/enxame/v1/changes' });
      // The list may come twice: a write of the audit log moves its position.
      await eventually('first responses', () => new Set(responses.map(({ id }) => id)).size === 3);
      await api.local.call('POST', '/services/create', {
        Name: 'live',
        TaskTemplate: { ContainerSpec: { Image: 'demo' } },
      });
      await eventually(
        'the change',
        () => responses.some(({ body }) => body?.includes('"live"')) && state.streamed.includes('"live"'),
      );
      expect(responses.filter(({ id }) => id === 2)).to.have.length(1);
      socket.close();
    });

    it("carries a shell's input and output", async () => {
      api.echoUpgrades();
      const { socket, responses, state, send } = open(await sessionOf('admin'));
      await once(socket, 'open');
      send({ type: 'stream', id: 1, method: 'POST', path: '/exec/x/start', body: '{}', upgrade: true });
      await eventually('the upgrade', () => responses[0]?.status === 101);
      const input = ['ls\n', 'x'.repeat(200_000), 'exit\n'];
      for (const part of input) socket.send(liveFrame(1, Buffer.from(part)));
      await eventually('the echo', () => state.streamed.endsWith(input.join('')));
      socket.close();
    });

    it('applies the role to each request, and closes when the token is removed', async () => {
      const { code, token } = await link('viewer');
      const { socket, responses, send } = open((await logIn({ code })).headers);
      await once(socket, 'open');
      send({ type: 'watch', id: 1, path: '/enxame/v1/tokens' });
      send({ type: 'stream', id: 2, method: 'POST', path: '/exec/x/start', body: '{}', upgrade: true });
      send({ type: 'watch', id: 3, path: '/enxame/v1/changes' });
      await eventually('responses', () => responses.length === 3);
      expect(responses.sort((a, b) => a.id - b.id).map(({ status }) => status)).to.deep.equal([
        403, 403, 400,
      ]);
      expect(JSON.stringify(await api.local.call('GET', `/enxame/v1/audit?token=${token}`)))
        .to.include('"address":"127.0.0.1"')
        .and.include('/enxame/v1/tokens');
      await Promise.all([once(socket, 'close'), api.local.call('DELETE', `/enxame/v1/tokens/${token}`)]);
    });

    it('is refused from another origin, and closed on a malformed message', async () => {
      const session = await sessionOf('admin');
      const [error] = (await once(open({ ...session, origin: 'https://127.0.0.1:1' }).socket, 'error')) as [
        Error,
      ];
      expect(error.message).to.include('403');
      for (const message of [
        '{',
        'null',
        '{"type":"watch","id":1,"path":"/a b"}',
        '{"type":"watch","id":-1}',
      ]) {
        const { socket } = open(session);
        await once(socket, 'open');
        socket.send(message);
        expect((await once(socket, 'close'))[0], message).to.equal(1008);
      }
    });
  });
});
