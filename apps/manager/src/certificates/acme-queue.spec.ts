/** What a CA can do that Pebble cannot be made to. `e2e/gateway/certificates.e2e.ts` has the orders that succeed. */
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
import { countingIds, MemoryStore, smallCluster } from '../api/testing/test-api.js';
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
    dns.names.clear();
    dns.names.add('a.test');
    store = new MemoryStore(await smallCluster());
    const [node] = store.view().nodes.all();
    const { keyPem } = await createCertificateRequest();
    const description = { ...node!.description, gateway: { ports: [80] } };
    await store.propose([
      { op: 'patch', table: 'nodes', id: node!.id, fields: { description } },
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
    nowMs += hourMs;
    await work('b.test');
    expect([requests, store.view().index]).to.deep.equal([[], index]);
    dns.names.add('b.test');
    nowMs += hourMs;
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

  it('reports a directory that is none', async () => {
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

    it('keeps its own time if the CA has no renewal information', () =>
      expectRenewalBetween(renewAtMs, renewAtMs));

    it('keeps its own time if that information is broken', () => {
      answers['directory'] = directory('renewalInfo');
      return expectRenewalBetween(renewAtMs, renewAtMs);
    });
  });
});
