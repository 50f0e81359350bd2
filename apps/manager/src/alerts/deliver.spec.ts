import { joinCompanyNetwork, listenOnLoopback, type CompanyNetwork } from '#libs/http/testing';
import { expect } from 'chai';
import { createServer } from 'node:https';
import { SMTPServer } from 'smtp-server';
import { deliver } from './deliver.js';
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
      const server = createServer(network.certificate, (_request, response) => response.end());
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
