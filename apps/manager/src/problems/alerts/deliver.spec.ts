import { joinCompanyNetwork, listenOnLoopback, type CompanyNetwork } from '#libs/http/testing';
import { expect } from 'chai';
import { createServer as createPlainServer } from 'node:http';
import { createServer } from 'node:https';
import { SMTPServer } from 'smtp-server';
import { unconfirmed } from './answers.js';
import { deliver, greetingName } from './deliver.js';
import type { Notice } from './notice.js';

const notice: Notice = {
  id: '1',
  type: 'test',
  key: 'k',
  message: 'Hello.',
  details: [],
  commands: [],
  sinceMs: 0,
  atMs: 0,
};
const origin = { cluster: 'c', manager: 'node-1', nowMs: 0 };
const mail = { from: 'a@example.com', to: 'b@example.com' };

for (const proxy of ['http', 'https'] as const)
  describe(`alerts with the machine's own CA, behind an ${proxy} proxy`, function () {
    this.timeout(30_000);
    let network: CompanyNetwork;
    beforeEach(async () => void (network = await joinCompanyNetwork(proxy)));
    afterEach(() => network.leave());

    it('reach a webhook', async () => {
      const server = createServer(network.certificate, (_request, response) => response.end('ok'));
      const url = `https://server.test:${await listenOnLoopback(server)}`;
      const failure = await deliver({ kind: 'slack', url }, notice, origin);
      server.close().closeAllConnections();
      expect([failure, network.tunnels]).to.deep.equal([undefined, ['server.test']]);
    });

    for (const scheme of ['smtp', 'smtps'])
      it(`log in to ${scheme}://, but not if its certificate has another name`, async () => {
        let logins = 0;
        const server = new SMTPServer({
          ...network.certificate,
          secure: scheme === 'smtps',
          disableReverseLookup: true,
          onAuth: (_auth, _session, done) => done(null, { user: String(++logins) }),
        }).on('error', () => undefined);
        const port = await listenOnLoopback(server.server);
        const reasons = [];
        for (const host of ['server.test', '127.0.0.1', 'other.test']) {
          const url = `${scheme}://me:pw@${host}:${port}`;
          reasons.push((await deliver({ kind: 'email', url, mail }, notice, origin))?.reason);
        }
        server.close(() => undefined);
        expect({ reasons, logins, tunnels: network.tunnels }).to.deep.equal({
          reasons: [undefined, undefined, 'its TLS certificate is not trusted'],
          logins: 2,
          tunnels: ['server.test', 'other.test'],
        });
      });
  });

describe("a server's answer to an alert", function () {
  this.timeout(30_000);

  const page = 'it answered with a web page, so its address is probably wrong';
  for (const [kind, status, body, reason, isRejected] of [
    ['heartbeat', 200, 'OK', undefined, undefined],
    ['heartbeat', 200, 'OK (not found)', 'the monitor does not know this check', undefined],
    [
      'heartbeat',
      200,
      'OK (rate limited)',
      'the monitor ignored the request because it gets too many',
      undefined,
    ],
    ['teams', 202, '', undefined, undefined],
    ['telegram', 200, '{"ok":true,"result":{}}', undefined, undefined],
    ['telegram', 200, '<html>', page, undefined],
    ['teams', 200, '<!DOCTYPE html>', page, undefined],
    ['heartbeat', 200, '<!DOCTYPE html>', page, undefined],
    ['heartbeat', 200, '{"ok":false}', 'its answer reports an error', undefined],
    ['webhook', 200, '<html>', undefined, undefined],
    ['slack', 200, 'ok', undefined, undefined],
    ['slack', 200, '{"success":true}', undefined, undefined],
    ['slack', 200, '{"ok":false,"error":"invalid_auth"}', 'its answer reports an error', undefined],
    ['slack', 200, '', unconfirmed, undefined],
    ['mattermost', 200, 'ok', undefined, undefined],
    ['mattermost', 200, '<html>', page, undefined],
    ['discord', 200, '{"id":"1","channel_id":"2"}', undefined, undefined],
    ['discord', 204, '', unconfirmed, undefined],
    ['ntfy', 200, '{"id":"a","event":"message"}', undefined, undefined],
    ['ntfy', 200, 'null', unconfirmed, undefined],
    ['telegram', 400, '{"description":"Bad Request: chat not found"}', 'it answered with status 400', false],
    [
      'telegram',
      400,
      '{"description":"Bad Request: message is too long"}',
      'it answered with status 400',
      true,
    ],
  ] as const)
    it(`${kind}: ${status} ${body}`, async () => {
      const server = createPlainServer((_request, response) => response.writeHead(status).end(body));
      const failure = await deliver(
        { kind, url: `http://127.0.0.1:${await listenOnLoopback(server)}` },
        notice,
        origin,
      );
      server.close().closeAllConnections();
      expect([failure?.reason, failure?.isRejected]).to.deep.equal([reason, isRejected]);
      expect(failure?.mayBePosted === true).to.equal(reason === unconfirmed);
    });

  for (const [responseCode, reason, isRejected] of [
    [451, 'the mail server asked to try again later', false],
    [554, 'the mail server refused the message', true],
  ] as const)
    it(`mail: ${responseCode} after the message`, async () => {
      let greeting = '';
      const server = new SMTPServer({
        authOptional: true,
        disableReverseLookup: true,
        disabledCommands: ['STARTTLS'],
        onData(stream, { hostNameAppearsAs }, done) {
          greeting = hostNameAppearsAs;
          stream.resume().on('end', () => done(Object.assign(new Error('no'), { responseCode })));
        },
      }).on('error', () => undefined);
      const url = `smtp://127.0.0.1:${await listenOnLoopback(server.server)}`;
      const failure = await deliver({ kind: 'email', url, mail }, notice, origin);
      server.close(() => undefined);
      expect(failure).to.include({ reason, isRejected });
      expect(greeting).to.match(/^[\w-]+(\.[\w-]+)+$/);
    });

  it("greets a mail server with the host's full name, or else with the sender's domain", () => {
    const hosts = ['node-1', 'localhost.localdomain', 'ip-10-0-0-1.ec2.internal', 'a.example.net'];
    expect(hosts.map((host) => greetingName(host, 'ops@example.com'))).to.deep.equal([
      'example.com',
      'example.com',
      'example.com',
      'a.example.net',
    ]);
  });
});
