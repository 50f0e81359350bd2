import { expect } from 'chai';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, type Server, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { createAuthority, type TestAuthority } from '../testing/certificates.js';
import { startCompanyProxy, type CompanyProxy } from '../testing/company-proxy.js';
import { buildImage } from '../testing/image-builder.js';
import { openStore } from '../testing/opened-store.js';
import { startScriptedRegistry, type ScriptedServer } from '../testing/registry-server.js';
import { testFolder } from '../testing/test-folder.js';
import { exchange } from './exchange.js';
import { Outbound, type OutboundOptions } from './outbound.js';

const timeouts = { headersTimeoutMs: 5000, bodyTimeoutMs: 5000 };

async function ask(outbound: Outbound, url: string, host?: string): Promise<string> {
  try {
    const route = outbound.route(host === undefined ? {} : { host });
    const { answer } = await exchange({ method: 'GET', url, route, ...timeouts });
    return `${answer.statusCode} ${await answer.body.text()}`;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

describe('outbound HTTP', () => {
  let folder: ReturnType<typeof testFolder>;
  let authority: TestAuthority;
  let outbound: Outbound | undefined;

  before(async () => {
    authority = await createAuthority('Company Root');
  });
  beforeEach(() => {
    folder = testFolder();
    mkdirSync(join(folder.path, 'system'));
  });
  afterEach(async () => {
    await outbound?.close();
    folder.remove();
  });

  function open(options: OutboundOptions = {}): Outbound {
    const system = join(folder.path, 'system');
    outbound = new Outbound({
      certsDir: join(folder.path, 'certs.d'),
      environment: { SSL_CERT_FILE: join(system, 'none'), SSL_CERT_DIR: system },
      ...options,
    });
    return outbound;
  }

  describe('with https', () => {
    let server: Server | undefined;
    let host: string;

    afterEach(() => {
      server?.closeAllConnections();
      server?.close();
    });

    async function serve(options: ServerOptions = {}, name = 'localhost', expired = false): Promise<void> {
      const certificate = await authority.certify([name], { expired });
      server = createServer({ ...certificate, ...options }, (request, response) => {
        response.end((request.socket as TLSSocket).getPeerCertificate().subject?.CN ?? 'nobody');
      });
      await new Promise<void>((fulfil) => server?.listen(0, '127.0.0.1', fulfil));
      host = `localhost:${(server.address() as AddressInfo).port}`;
    }
    const own = (name: string, content: string): void => {
      mkdirSync(join(folder.path, 'certs.d', host), { recursive: true });
      writeFileSync(join(folder.path, 'certs.d', host, name), content);
    };

    it("trusts a CA as soon as it is in the system's store", async () => {
      await serve();
      const way = open();
      expect(await ask(way, `https://${host}/`)).to.equal(
        `Get "https://${host}/": tls: failed to verify certificate: x509: certificate signed by unknown authority (add the CA to the system's trust store or, for a registry, to /etc/docker/certs.d/HOST/ca.crt)`,
      );
      writeFileSync(join(folder.path, 'system', 'company.crt'), authority.pem);
      expect(await ask(way, `https://${host}/`)).to.equal('200 nobody');
    });

    it("trusts the CAs in a registry's certs.d directory for that registry only", async () => {
      await serve();
      own('any-name.crt', authority.pem);
      expect(await ask(open(), `https://${host}/`, host)).to.equal('200 nobody');
      expect(await ask(open(), `https://${host}/`)).to.include('unknown authority');
    });

    it("presents a registry's client certificate", async () => {
      await serve({ ca: authority.pem, requestCert: true, rejectUnauthorized: true });
      const { cert, key } = await authority.certify(['node-7']);
      own('ca.crt', authority.pem);
      own('client.cert', cert);
      expect(() => open().route({ host })).to.throw(
        `missing ${join(folder.path, 'certs.d', host, 'client.key')} for client.cert`,
      );
      own('client.key', key);
      expect(await ask(open(), `https://${host}/`, host)).to.equal('200 node-7');
    });

    const refused: [name: string, expired: boolean, words: string][] = [
      ['other.test', false, 'x509: certificate is valid for DNS:other.test, not localhost'],
      ['localhost', true, 'x509: certificate has expired or is not yet valid'],
    ];
    for (const [name, expired, words] of refused) {
      it(`says what is wrong: ${words}`, async () => {
        await serve({}, name, expired);
        own('ca.crt', authority.pem);
        const said = await ask(open(), `https://${host}/`, host);
        expect(said.slice(said.indexOf('x509'))).to.equal(words);
      });
    }
  });

  describe('through a corporate proxy', () => {
    const image = buildImage({ layers: [[{ name: 'a', content: 'one' }]] });
    let registry: ScriptedServer;
    let proxy: CompanyProxy;

    beforeEach(async () => {
      registry = await startScriptedRegistry(image);
      proxy = await startCompanyProxy({
        hosts: { 'registry.test': registry.host },
        certificate: await authority.certify(['registry.test']),
        credentials: 'ana:p@ss',
      });
      writeFileSync(join(folder.path, 'system', 'company.pem'), authority.pem);
    });
    afterEach(async () => {
      await proxy.close();
      await registry.close();
    });
    const through = (address: string): OutboundOptions => ({
      proxies: { httpProxy: address, httpsProxy: address, noProxy: 'inside.test' },
    });

    it('pulls an image from a registry that only the proxy can resolve', async () => {
      const opened = await openStore({ outbound: open(through(`http://ana:p%40ss@${proxy.host}`)) });
      try {
        expect((await opened.store.pull('registry.test/x:1', {})).id).to.equal(image.configDigest);
      } finally {
        await opened.end();
      }
      expect(proxy.requests.slice(0, 2)).to.deep.equal([
        'CONNECT registry.test:443',
        'GET https://registry.test/v2/x/manifests/1',
      ]);
    });

    it('sends plain HTTP requests to the proxy without a tunnel', async () => {
      const way = open(through(`ana:p%40ss@${proxy.host}`));
      expect(await ask(way, 'http://registry.test/v2/x/blobs/none')).to.equal('404 ');
      expect(proxy.requests).to.deep.equal(['GET http://registry.test/v2/x/blobs/none']);
    });

    const failures: [what: string, credentials: string, url: string, words: string][] = [
      ['no password', '', 'https://registry.test/', 'PROXY requires a user name and password'],
      ['no password, for http', '', 'http://registry.test/', 'PROXY requires a user name and password'],
      ['a wrong password', 'ana:x@', 'https://registry.test/', 'PROXY rejected the user name or password'],
      [
        'a name it does not know',
        'ana:p%40ss@',
        'https://none.test/',
        'PROXY refuses the connection with status 503',
      ],
    ];
    for (const [what, credentials, url, words] of failures) {
      it(`names the proxy that refused: ${what}`, async () => {
        const message = await ask(open(through(`http://${credentials}${proxy.host}`)), url);
        const shown = `http://${credentials && 'xxxxx:xxxxx@'}${proxy.host}`;
        expect(message).to.include(`Get "${url}": `);
        expect(message).to.match(new RegExp(`${words.replace('PROXY', shown)}$`));
      });
    }

    it('reports an unreachable proxy, and bypasses the proxy for loopback addresses', async () => {
      const way = open(through('http://127.0.0.1:1'));
      expect(await ask(way, 'https://registry.test/')).to.equal(
        'Get "https://registry.test/": proxyconnect tcp: dial tcp 127.0.0.1:1: connect: connection refused',
      );
      expect(await ask(way, `http://${registry.host}/none`)).to.equal('404 ');
    });
  });
});
