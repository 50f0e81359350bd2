import { joinCompanyNetwork, listenOnLoopback } from '#libs/http/testing';
import type { ForwardAuth } from '#libs/gateway';
import { expect } from 'chai';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { ForwardAuthClient } from './forward-auth.js';
import { endpointsOf, webId } from './testing/example-items.js';

describe('forward auth', () => {
  let asked: IncomingHttpHeaders[];
  let isRehearsal = false;
  const server = createServer((request, response) => {
    asked.push(request.headers);
    const headers = { 'X-User': 'ana', 'Remote-Group': 'admins', 'Set-Cookie': ['a=1', 'b=2'] };
    response.writeHead(request.url === '/deny' ? 302 : 204, headers).end();
  });
  const client = new ForwardAuthClient({
    source: '127.0.0.1',
    endpointsOf: () => endpointsOf(['a']),
    blocksOutside: () => isRehearsal,
    lookup: async (address) =>
      address.endsWith('.test') ? Promise.reject(new Error('no such host')) : { address, family: 4 },
  });
  const ask = (address: string, more: Partial<ForwardAuth>) => {
    const { port } = server.address() as AddressInfo;
    const headers = Object.entries({
      host: 'app',
      cookie: 'c',
      'content-length': '9',
      'x-forwarded-uri': '/other',
    });
    return client.ask(
      {
        kind: 'forward-auth',
        address: address.replace('PORT', String(port)),
        responseHeaders: [],
        skipsTlsVerification: false,
        ...more,
      },
      { kind: 'check', checkId: '', method: 'POST', target: '/a?b', headers },
    );
  };
  before(() => once(server.listen(0, '127.0.0.1'), 'listening'));
  beforeEach(() => ([asked, isRehearsal] = [[], false]));
  after(() => {
    client.stop();
    server.close();
  });

  it("describes the request to the service's task, and copies only the chosen headers and cookies back", async () => {
    const chosen = {
      serviceId: webId,
      responseHeaders: ['x-user'],
      responseHeaderPrefix: 'remote-',
      responseCookies: ['b'],
    };
    expect(await ask('http://auth:PORT/', chosen)).to.deep.equal({
      isAllowed: true,
      requestHeaders: Object.entries({ 'x-user': 'ana', 'remote-group': 'admins' }),
      cookies: ['b=2'],
    });
    expect(asked[0]).to.include({ cookie: 'c', 'x-forwarded-method': 'POST', 'x-forwarded-uri': '/a?b' });
    expect(asked[0]).to.not.have.property('content-length');
    expect(asked[0]?.host).to.match(/^auth:/);
  });

  it('passes a refusal on with all its headers', async () => {
    const verdict = await ask('http://auth:PORT/deny', { serviceId: webId, requestHeaders: ['accept'] });
    expect(verdict).to.include({ isAllowed: false, status: 302 });
    expect(verdict.isAllowed ? [] : verdict.headers).to.deep.include.members([
      ['set-cookie', 'a=1'],
      ['set-cookie', 'b=2'],
    ]);
    expect(asked[0]).to.not.have.property('cookie');
  });

  it("trusts the machine's CAs, and uses its proxy only for servers outside the cluster", async () => {
    const network = await joinCompanyNetwork();
    const secure = createTlsServer(network.certificate, (_request, response) => response.end());
    try {
      const address = `https://server.test:${await listenOnLoopback(secure)}/`;
      expect([(await ask(address, { serviceId: webId })).isAllowed, network.tunnels]).to.deep.equal([
        true,
        [],
      ]);
      expect([(await ask(address, {})).isAllowed, network.tunnels]).to.deep.equal([true, ['server.test']]);
    } finally {
      secure.close().closeAllConnections();
      network.leave();
    }
  });

  it("asks only the cluster's own services in a rehearsal", async () => {
    isRehearsal = true;
    expect(await ask('http://auth.test:PORT/', {})).to.include({ isAllowed: false, status: 503 });
    expect(await ask('http://auth:PORT/', { serviceId: webId })).to.include({ isAllowed: true });
  });

  it("does not ask programs on the node's loopback", async () => {
    expect(await ask('http://127.0.0.1:PORT/', {}).catch(String)).to.include('loopback');
    expect(asked).to.deep.equal([]);
  });
});
