/** Tests CA behaviour that Pebble cannot simulate. Successful orders are tested in `e2e/gateway/https.e2e.ts`. */
import {
  createCertificateRequest,
  createRootCa,
  issueApiCertificate,
  issueSiteCertificate,
  type RootCa,
} from '#libs/pki';
import { expect } from 'chai';
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { countingIds, MemoryStore, smallCluster } from '../../api/testing/test-api.js';
import { AcmeQueue } from './acme-queue.js';
import { acmeSettingsOf, acmeTable, certificateTable, orderTable } from './certificate-tables.js';
import { TestDnsServer } from './testing/dns-server.js';

describe('the queue of ACME orders', () => {
  const hourMs = 3_600_000;
  const dns = new TestDnsServer();
  let [url, resolver] = ['', ''];
  let ca: RootCa;
  let server: Server;
  let answers: Record<string, [status: number, body: unknown, headers?: object]>;
  let requests: string[];
  let store: MemoryStore;
  let queue: AcmeQueue;
  let nowMs: number;

  before(async () => {
    ca = await createRootCa({ nowMs: Date.now() });
    const { keyPem, certificatePem } = await issueApiCertificate({
      ca,
      names: ['127.0.0.1'],
      nowMs: Date.now(),
    });
    server = createServer({ key: keyPem, cert: certificatePem }, (request, response) => {
      const name = request.url!.split('/')[1]!;
      const [status, body, headers] = answers[name] ?? [200, {}];
      requests.push(name);
      response
        .writeHead(status, { 'replay-nonce': 'n', location: `${url}/1`, ...headers })
        .end(JSON.stringify(body));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    resolver = await dns.listen('127.0.0.1');
  });
  after(() => {
    server.close().closeAllConnections();
    dns.close();
  });

  const directory = (...names: string[]): (typeof answers)[string] => [
    200,
    Object.fromEntries(
      ['newNonce', 'newAccount', 'newOrder', ...names].map((name) => [name, `${url}/${name}`]),
    ),
  ];

  beforeEach(async () => {
    [answers, requests, nowMs] = [{ directory: directory() }, [], Date.parse('2026-03-01T12:00:00Z')];
    dns.address = '127.0.0.1';
    dns.names.clear();
    dns.names.add('a.test');
    store = new MemoryStore(await smallCluster());
    const { keyPem } = await createCertificateRequest();
    // No challenge waits for these nodes to answer it.
    const withoutGateways = [...store.view().nodes.all()].map(({ id, description, spec }) => ({
      op: 'patch' as const,
      table: 'nodes' as const,
      id,
      fields: {
        description: { ...description, gateway: { ports: [80] } },
        spec: { ...spec, Labels: { 'enxame.gateway': 'false' } },
      },
    }));
    await store.propose([
      ...withoutGateways,
      acmeTable.put({
        id: 'acme',
        email: 'a@a.test',
        directory: `${url}/directory`,
        caPem: ca.certificatePem,
        keyPem,
        resolver,
      }),
    ]);
    const context = { store, clock: { nowMs: () => nowMs }, newId: countingIds(), folder: '' };
    queue = new AcmeQueue({ ...context, settings: acmeSettingsOf(store.view())! }, () => undefined);
  });
  afterEach(() => queue.stop());

  async function work(...names: string[]): Promise<void> {
    queue.update(new Set(names));
    while (names.some((name) => queue.isRunning(name))) await delay(5);
  }
  const errorOf = (name: string): string | undefined => orderTable.rows(store.view()).get(name)?.error;
  const orders = (): number => requests.filter((name) => name === 'newOrder').length;

  it('asks the CA nothing until a name resolves, and stores the reason once', async () => {
    await work('b.test');
    expect(errorOf('b.test')).to.match(/b.test does not resolve. Add a DNS record/);
    const { index } = store.view();
    for (let hour = 0; hour < 8; hour++) {
      nowMs += hourMs;
      await work('b.test');
    }
    expect([requests, store.view().index]).to.deep.equal([[], index]);
    dns.names.add('b.test');
    nowMs += 30_000;
    await work('b.test');
    expect(orders()).to.equal(1);
  });

  it('backs off for the name that was refused, as long as the CA asks', async () => {
    const problem = { type: 'urn:ietf:params:acme:error:rateLimited', detail: 'too\n\u001bmany' };
    answers['newOrder'] = [429, problem, { 'retry-after': '7200' }];
    await work('a.test');
    expect(errorOf('a.test')).to.equal(
      'the CA refused the order: too many (rateLimited). Next attempt at 2026-03-01 14:00 UTC',
    );
    nowMs += hourMs;
    dns.names.add('b.test');
    await work('a.test', 'b.test');
    expect(orders()).to.equal(2);
    nowMs += hourMs;
    await work('a.test', 'b.test');
    expect(orders()).to.equal(3);
  });

  it('keeps an order through a long outage, and then continues it', async () => {
    const busy: (typeof answers)[string] = [503, '<html>', { 'retry-after': '600' }];
    const valid: typeof busy = [200, { status: 'valid', certificate: `${url}/certificate` }];
    answers['certificate'] = busy;
    for (const order of [valid, busy, valid]) {
      answers['1'] = order;
      await work('a.test');
      nowMs += hourMs;
    }
    expect([orders(), requests.filter((name) => name === 'certificate').length]).to.deep.equal([1, 2]);
    expect(errorOf('a.test')).to.contain('status 503. Next attempt at 2026-03-01 14:10 UTC');
  });

  describe('when a challenge fails and stays pending, as with step-ca', () => {
    beforeEach(async () => {
      const challenge = {
        type: 'http-01',
        url: `${url}/challenge`,
        token: 't',
        status: 'pending',
        error: { detail: 'refused' },
      };
      answers['1'] = [200, { status: 'pending', authorizations: [`${url}/authorization`] }];
      answers['authorization'] = [200, { status: 'pending', challenges: [challenge] }];
      await work('a.test');
    });

    it("reports the CA's reason", () => {
      expect(errorOf('a.test')).to.equal('HTTP-01 failed: refused. Next attempt at 2026-03-01 12:05 UTC');
    });

    it('orders again as soon as the address changes, but not for every change of an address that keeps changing', async () => {
      const counts: number[] = [];
      for (const host of [1, 2, 1, 3, 4, 5]) {
        dns.address = `127.0.0.${host}`;
        nowMs += 10_000;
        await work('a.test');
        counts.push(orders());
      }
      expect(counts).to.deep.equal([1, 2, 2, 3, 3, 3]);
    });
  });

  it('reports a URL that is not an ACME directory', async () => {
    answers['directory'] = [404, '<html>'];
    await work('a.test');
    expect(errorOf('a.test')).to.contain('did not answer with an ACME directory (status 404)');
  });

  describe('with a certificate', () => {
    let renewAtMs: number;
    beforeEach(async () => {
      renewAtMs = nowMs + 1_000 * hourMs;
      const acme = {
        name: 'a.test',
        directory: `${url}/directory`,
        challengeType: 'http-01',
        renewAtMs,
        checkAtMs: 0,
      } as const;
      const certificate = await issueSiteCertificate({ ca, names: ['a.test'], nowMs });
      await store.propose([
        certificateTable.put({ ...certificate, id: 'a', issuer: 'acme', names: ['a.test'], acme }),
      ]);
      answers['newOrder'] = [429, { type: 'urn:ietf:params:acme:error:rateLimited' }];
    });

    async function expectRenewalBetween(fromMs: number, toMs: number): Promise<void> {
      for (const [atMs, count] of [
        [nowMs, 0],
        [fromMs - 1, 0],
        [toMs, 1],
      ] as const) {
        nowMs = atMs;
        await work('a.test');
        expect(orders()).to.equal(count);
      }
    }

    it('renews when the CA says', () => {
      const [start, end] = [new Date(nowMs + 10 * hourMs), new Date(nowMs + 11 * hourMs)];
      answers['directory'] = directory('renewalInfo');
      answers['renewalInfo'] = [200, { suggestedWindow: { start, end } }];
      return expectRenewalBetween(start.getTime(), end.getTime());
    });

    it('keeps its own renewal time if the CA has no renewal information', () =>
      expectRenewalBetween(renewAtMs, renewAtMs));

    it('keeps its own renewal time if that information is invalid', () => {
      answers['directory'] = directory('renewalInfo');
      return expectRenewalBetween(renewAtMs, renewAtMs);
    });
  });
});
