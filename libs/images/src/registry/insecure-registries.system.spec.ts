/** Tests what DNS answers can do to a registry's TLS check, with a stand-in for DNS and servers on loopback. */
import { listenOnLoopback } from '#libs/http/testing';
import { describeError } from '#libs/model';
import { expect } from 'chai';
import { createServer, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { exchange } from '../outbound/exchange.js';
import { Outbound, type OutboundOptions } from '../outbound/outbound.js';
import { parseReference } from '../reference/reference.js';
import { createAuthority } from '../testing/certificates.js';
import { mirrorEndpoints, registryEndpoint, type Endpoint } from './endpoint.js';

const loopback = '127.0.0.1';
/** Not a loopback address, but connections to it stay on this machine. */
const elsewhere = '0.0.0.0';
const untrusted = /certificate signed by unknown authority/;

describe('a registry that is insecure because of its addresses', () => {
  let servers: Server[];
  let ports: { http: number; https: number };
  let outbound: Outbound;
  let lookups: string[];

  before(async () => {
    const certificate = await (await createAuthority('Unknown')).certify(['registry.test', 'tokens.test']);
    servers = [createServer(), createTlsServer(certificate)];
    for (const server of servers) {
      server.on('request', ({ url = '' }, response) => {
        const location = new URL(url, 'http://any').searchParams.get('to');
        // Each request needs a new connection, which is a chance for another lookup.
        response.setHeader('connection', 'close');
        response.writeHead(location ? 307 : 200, location ? { location } : {}).end(url);
      });
    }
    ports = { http: await listenOnLoopback(servers[0]!), https: await listenOnLoopback(servers[1]!) };
  });
  afterEach(() => outbound.close());
  after(() => servers.forEach((server) => server.close()));

  function open(answers: Record<string, string[]>, options: OutboundOptions = {}) {
    lookups = [];
    outbound = new Outbound({
      ...options,
      lookup: (name, _options, done) => {
        lookups.push(name);
        const found = answers[name]!.map((address) => ({ address, family: 4 }));
        process.nextTick(done, null, found);
      },
    });
    return { outbound, options: { mirrors: [`https://registry.test:${ports.https}`] } };
  }

  const imageAt = (port: number) => parseReference(`registry.test:${port}/x`);

  /** Returns the path that the server was asked for, or the error. */
  async function get({ baseUrl, route }: Endpoint, path = '/v2/'): Promise<string> {
    const timeouts = { headersTimeoutMs: 5000, bodyTimeoutMs: 5000 };
    return exchange({ method: 'GET', url: new URL(path, baseUrl).href, route, ...timeouts }).then(
      ({ answer }) => answer.body.text(),
      describeError,
    );
  }

  it('must have only such addresses, also as a mirror', async () => {
    const dependencies = open({ 'registry.test': [loopback, elsewhere] });
    const [mirror] = await mirrorEndpoints(dependencies, parseReference('x'));
    expect(await get(mirror!)).to.match(untrusted);
    expect(await get(await registryEndpoint(dependencies, imageAt(ports.https)))).to.match(untrusted);
    expect(await get(await registryEndpoint(dependencies, imageAt(ports.http)))).to.match(
      /gave HTTP response/,
    );
  });

  for (const scheme of ['http', 'https'] as const) {
    it(`is looked up only once, over ${scheme}`, async () => {
      const endpoint = await registryEndpoint(open({ 'registry.test': [loopback] }), imageAt(ports[scheme]));
      expect([await get(endpoint), await get(endpoint), lookups]).to.deep.equal([
        '/v2/',
        '/v2/',
        ['registry.test'],
      ]);
    });
  }

  it('is not reached through a proxy for plain HTTP, which would look it up again', async () => {
    const proxies = { httpProxy: `http://${loopback}:${ports.http}`, httpsProxy: '', noProxy: '' };
    const dependencies = open({ 'registry.test': [loopback] }, { proxies });
    // A proxy would be asked for the whole URL.
    expect(await get(await registryEndpoint(dependencies, imageAt(ports.http)))).to.equal('/v2/');
  });

  it('does not turn off the check for servers at other addresses', async () => {
    const answers = { 'registry.test': [loopback], 'tokens.test': [elsewhere] };
    const endpoint = await registryEndpoint(open(answers), imageAt(ports.https));
    const tokens = `https://tokens.test:${ports.https}/token`;
    expect(await get(endpoint, tokens)).to.match(untrusted);
    expect(await get(endpoint, `/v2/?to=${tokens}`)).to.match(untrusted);
    answers['tokens.test'] = [loopback];
    expect(await get(endpoint, tokens)).to.equal('/token');
  });
});
