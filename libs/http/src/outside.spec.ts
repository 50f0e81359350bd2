import { describeError } from '#libs/model';
import { expect } from 'chai';
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import { createServer as createTcpServer, type Socket } from 'node:net';
import { sendOutside, tunnelOutside, useProxies } from './outside.js';
import { readText } from './request.js';
import { joinCompanyNetwork, listenOnLoopback, type CompanyNetwork } from './testing.js';

for (const scheme of ['http', 'https'] as const)
  describe(`a request to a server outside, behind an ${scheme} proxy`, () => {
    let network: CompanyNetwork;
    let server: Server;
    let port: number;
    beforeEach(async () => {
      network = await joinCompanyNetwork(scheme);
      server = createServer(network.certificate, ({ url }, response) =>
        url === '/slow' ? response.write('h') : response.end(url),
      );
      port = await listenOnLoopback(server);
    });
    afterEach(() => {
      server.close().closeAllConnections();
      network.leave();
    });
    const get = (host: string, path = '/hi', more = {}): Promise<string> =>
      sendOutside(new URL(`https://${host}:${port}${path}`), more)
        .then((response) => readText(response, 5))
        .catch(describeError);

    it("trusts the machine's CA, and uses the proxy except for loopback", async () => {
      expect([await get('server.test'), await get('127.0.0.1'), network.tunnels]).to.deep.equal([
        '/hi',
        '/hi',
        ['server.test'],
      ]);
    });

    it('refuses a certificate for another name, or from a CA that the machine no longer trusts', async () => {
      expect(await get('other.test')).to.contain("is not in the cert's altnames");
      network.leave();
      expect(await get('127.0.0.1')).to.match(/unable to verify|self-signed/);
    });

    it('reports why the proxy refused, without the password', async () => {
      network.useLogin('ana:100%');
      expect(await get('server.test')).to.match(
        /^cannot connect through the proxy [\d.:]+: it rejected the user name or password$/,
      );
    });

    if (scheme === 'https') return;

    it('limits the size of the response and the time for it', async () => {
      expect(await get('server.test', '/too-long')).to.equal('the response is larger than 5 bytes');
      expect(await get('server.test', '/slow', { timeoutMs: 300 })).to.equal('no answer within 0.3 s');
    });

    /** Starts a request through a proxy that the test controls. */
    async function playProxy(prefix: string, more = {}): Promise<[Socket, Promise<string>]> {
      const proxy = createTcpServer();
      useProxies({ httpsProxy: `${prefix}127.0.0.1:${await listenOnLoopback(proxy)}`, noProxy: ',' });
      const result = get('server.test', '/hi', more);
      const [client] = (await once(proxy, 'connection')) as [Socket];
      proxy.close();
      return [client, result];
    }

    it('can be cancelled while the proxy is silent', async () => {
      const stop = new AbortController();
      const [client, result] = await playProxy('', { signal: stop.signal });
      stop.abort();
      expect(await result).to.contain('aborted');
      client.destroy();
    });

    for (const [prefix, answer] of [
      ['http', 'HTTP/1.1 200 OK\r\n\r\n'],
      ['socks5', Buffer.from([5, 0, 5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).toString()],
    ])
      it(`keeps a greeting that arrives with the answer of a proxy (${prefix})`, async () => {
        const proxy = createTcpServer((client) => client.once('data', () => client.write(`${answer}220 Hi`)));
        useProxies({ httpsProxy: `${prefix}://127.0.0.1:${await listenOnLoopback(proxy)}`, noProxy: ',' });
        const tunnel = (await tunnelOutside({ host: 'server.test', port }, 10_000))!;
        proxy.close();
        expect(String(await once(tunnel, 'data').finally(() => tunnel.destroy()))).to.equal('220 Hi');
      });

    it('also connects through a SOCKS proxy', async () => {
      const [client, result] = await playProxy('socks5://a:b@');
      for (const [asked, answer] of [
        [
          [5, 2, 0, 2],
          [5, 2],
        ],
        [
          [1, 1, 97, 1, 98],
          [1, 0],
        ],
        [
          [5, 1, 0, 3, 11, ...Buffer.from('server.test'), port >> 8, port & 255],
          [5, 0, 0, 1, 0, 0, 0, 0, 0, 0],
        ],
      ] as const) {
        expect(await once(client, 'data')).to.deep.equal([Buffer.from(asked)]);
        client.write(Buffer.from(answer));
      }
      server.emit('connection', client);
      expect(await result).to.equal('/hi');
    });
  });
