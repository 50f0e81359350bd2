/** Tests a token's lifecycle on the real HTTPS port, and the audit log. */
import { eventually } from '#libs/concurrency/testing';
import { managerApiFault } from '#libs/model';
import { createRootCa, createTokenCertificate, issueApiCertificate } from '#libs/pki';
import { expect } from 'chai';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { auditTable } from './audit/audit-table.js';
import { auditEntriesMax } from './audit/audit-trimmer.js';
import type { AuditPageDto } from './audit/audit.dto.js';
import { SlowDown } from './https/slow-down.js';
import { TokenApi } from './testing/token-api.js';
import { tokenTable } from './token-table.js';
import type { CreatedTokenDto } from './token.dto.js';

const whoami = 'GET /enxame/v1/whoami';

describe('API tokens', function () {
  this.timeout(60_000);
  let api: TokenApi;
  beforeEach(async () => void (api = await new TokenApi().start()));
  afterEach(() => api.close());

  async function restart(publicApi: Parameters<TokenApi['start']>[0]): Promise<void> {
    await api.close();
    api = await new TokenApi().start(publicApi);
  }

  it('are stored as a hash and listed without it', async () => {
    const token = await api.token('viewer');
    const [row] = tokenTable.rows(api.local.store.view()).all();
    expect(JSON.stringify(row)).to.not.include(token.slice(-64));
    const listed = JSON.stringify(await api.local.call('GET', '/enxame/v1/tokens'));
    expect(listed).to.include('viewer-1').and.not.include(row?.hash);
  });

  it('refuse a bad request with the reason', async () => {
    await api.token('viewer', { name: 'ci' });
    for (const [body, status, message] of [
      [{ name: 'ci', role: 'viewer' }, 409, 'ci'],
      [{ name: 'a b', role: 'viewer' }, 400, 'invalid name'],
      [{ name: 'x', role: 'root' }, 400, 'invalid role'],
      [{ name: 'x', role: 'viewer', stacks: [] }, 400, 'list at least one stack'],
      [{ name: 'x', role: 'viewer', stacks: 'shop' }, 400, 'invalid stacks'],
      // A misspelled `stacks` must not create a token for the whole cluster.
      [{ name: 'x', role: 'viewer', stack: ['shop'] }, 400, 'unknown field stack'],
      [{ name: 'x', role: 'admin', stacks: ['shop'] }, 400, 'cannot be limited'],
      [{ name: 'x', role: 'viewer', expiresInSeconds: 0 }, 400, 'invalid expiresInSeconds'],
    ] as const) {
      const reply = await api.local.call('POST', '/enxame/v1/tokens', body);
      expect(reply.status, JSON.stringify(body)).to.equal(status);
      expect(JSON.stringify(reply.body)).to.include(message);
    }
  });

  it('work in a header or in a client certificate, which needs TLS 1.3', async () => {
    const token = await api.token('operator', { stacks: ['shop'] });
    const expected = { status: 200, text: '{"name":"operator-1","role":"operator","stacks":["shop"]}' };
    expect(await api.call(token, whoami)).to.deep.equal(expected);
    const certificateOf = async (secret: string): Promise<{ cert: string; key: string }> => {
      const { certificatePem: cert, keyPem: key } = await createTokenCertificate(secret, Date.now());
      return { cert, key };
    };
    expect(await api.call(undefined, whoami, undefined, await certificateOf(token))).to.deep.equal(expected);
    const wrong = token.slice(0, -64) + '0'.repeat(64);
    expect((await api.call(wrong, whoami)).status).to.equal(401);
    expect((await api.call(undefined, whoami, undefined, await certificateOf(wrong))).status).to.equal(401);
    expect(await api.call(token, whoami, undefined, { maxVersion: 'TLSv1.2' }).catch(String)).to.include(
      'protocol version',
    );
  });

  const endings: Record<string, [() => unknown, number, string]> = {
    'it is removed': [() => api.local.call('DELETE', '/enxame/v1/tokens/ci'), 401, 'not valid'],
    'it expires': [() => (api.clockAheadMs = 601_000), 401, 'ci expired at'],
    'the manager is cut off and cannot know': [() => (api.hasQuorum = false), 503, 'no leader'],
  };
  for (const [when, [end, status, message]] of Object.entries(endings)) {
    it(`lose their streams and get ${status} when ${when}`, async () => {
      const [other, token] = [
        await api.token('viewer'),
        await api.token('viewer', { name: 'ci', expiresInSeconds: 600 }),
      ];
      const [kept, cut] = [
        await api.open(other, 'GET /events'),
        await api.open(token, 'GET /enxame/v1/changes'),
      ];
      kept.on('error', () => undefined).resume();
      const closed = once(cut.resume(), 'error');
      await end();
      await closed;
      const reply = await api.call(token, whoami);
      expect(reply.status).to.equal(status);
      expect(reply.text).to.include(message);
      expect(kept.destroyed).to.equal(status === 503);
    });
  }

  it('close the port when the last one is removed', async () => {
    const token = await api.token('admin', { name: 'only' });
    expect((await api.call(token, 'DELETE /enxame/v1/tokens/only')).status).to.equal(204);
    await eventually('the port is closed', () =>
      api.call(undefined, whoami).then(
        () => false,
        (error) => String(error).includes('ECONNREFUSED'),
      ),
    );
  });

  it('are created with a warning when the port is taken', async () => {
    const other = createServer().listen(0, '127.0.0.1');
    await once(other, 'listening');
    const { port } = other.address() as AddressInfo;
    await restart({ port });
    const { body } = await api.local.call('POST', '/enxame/v1/tokens', { name: 'ci', role: 'viewer' });
    const fault = async (): Promise<string> =>
      JSON.stringify((await api.local.call('GET', managerApiFault)).body);
    const whileTaken = await fault();
    await once(other.close(), 'close');
    expect(whileTaken).to.include(`"apiFault":"cannot open port ${port} on node-1`);
    expect(await fault()).to.equal('{}');
    const { warnings, token } = body as CreatedTokenDto;
    expect(warnings.join()).to.include(`cannot open port ${port} on node-1`);
    api.url = `https://127.0.0.1:${port}`;
    await eventually('the port is open', () =>
      api.call(token, whoami).then(
        ({ status }) => status === 200,
        () => false,
      ),
    );
  });

  it('are accepted under additional host names, and with a configured certificate', async () => {
    await restart({ names: ['127.0.0.1', 'api.example.test'] });
    let token = await api.token('viewer');
    expect((await api.call(token, whoami, undefined, { servername: 'api.example.test' })).status).to.equal(
      200,
    );
    expect(await api.call(token, whoami, undefined, { servername: 'other.test' }).catch(String)).to.include(
      'altnames',
    );

    const directory = mkdtempSync(join(tmpdir(), 'enxame-api-tls-'));
    const tls = { certificate: join(directory, 'cert.pem'), key: join(directory, 'key.pem') };
    const ca = await createRootCa({ nowMs: Date.now() });
    const own = await issueApiCertificate({ ca, names: ['127.0.0.1'], nowMs: Date.now() });
    writeFileSync(tls.certificate, own.certificatePem);
    writeFileSync(tls.key, own.keyPem);
    await restart({ tls });
    token = await api.token('viewer');
    rmSync(directory, { recursive: true });
    expect((await api.call(token, whoami, undefined, { ca: ca.certificatePem })).status).to.equal(200);
  });

  it('slow down an address that keeps sending wrong ones', () => {
    const slowDown = new SlowDown();
    const delays = Array.from({ length: 12 }, () => slowDown.failed('a', 0));
    expect(delays).to.deep.equal([0, 0, 0, 0, 0, 250, 500, 1_000, 2_000, 4_000, 8_000, 8_000]);
    expect([slowDown.failed('b', 0), slowDown.failed('a', 11 * 60_000)]).to.deep.equal([0, 0]);
  });

  describe('audit log', () => {
    const secret = (Name: string): object => ({ Name, Data: Buffer.from('hunter2').toString('base64') });
    const stored = (): number => auditTable.rows(api.local.store.view()).size;

    it('records changes and refusals once there is a token, without values', async () => {
      await api.local.call('POST', '/secrets/create', secret('before'));
      const token = await api.token('deployer', { name: 'ci', stacks: ['shop'] });
      await api.call(token, 'GET /services');
      await api.call(token, 'POST /secrets/create?x=hunter2', secret('shop_key'));
      await api.call(token, 'GET /secrets/before');
      await api.local.call('DELETE', '/secrets/shop_key');
      await eventually('all entries are stored', () => stored() === 4);
      const { items } = (await api.local.call('GET', '/enxame/v1/audit')).body as AuditPageDto;
      expect(
        items.map((each) => [each.token, each.address, each.method, each.object, each.status]),
      ).to.deep.equal([
        [undefined, undefined, 'DELETE', 'secret shop_key', 204],
        ['ci', '127.0.0.1', 'GET', 'secret before', 403],
        ['ci', '127.0.0.1', 'POST', 'secret shop_key', 201],
        [undefined, undefined, 'POST', 'token ci (deployer, shop)', 201],
      ]);
      expect(items[1]?.refusal).to.include('limited to stack shop');
      expect(JSON.stringify(items)).to.not.match(/hunter2|aHVudGVy|ENXTKN/);
      const page = (await api.local.call('GET', `/enxame/v1/audit?token=ci&after=${items[1]?.id}`)).body;
      expect(page).to.deep.equal({ items: [items[2]] });
    });

    it('is bounded, and refusals do not push out changes', async () => {
      const entry = (number: number, status: number) =>
        auditTable.put({
          id: String(10_000 + number),
          atMs: 0,
          role: 'viewer',
          manager: '',
          method: '',
          path: '',
          status,
        });
      const { changes, failures } = auditEntriesMax;
      await api.local.store.propose(
        Array.from({ length: changes + failures + 60 }, (_, number) =>
          entry(number, number < changes + 10 ? 200 : 403),
        ),
      );
      await eventually('the log is trimmed', () => stored() === changes + failures);
      const [oldest] = auditTable.rows(api.local.store.view()).all();
      expect(oldest?.id).to.equal('10010');
    });
  });
});
