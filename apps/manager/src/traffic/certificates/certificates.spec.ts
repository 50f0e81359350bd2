/** The certificate loop and its API, through the real controllers. Orders are in `acme-queue.spec.ts`. */
import { eventually } from '#libs/concurrency/testing';
import { type CertificateItem } from '#libs/model';
import { createRootCa, issueSiteCertificate } from '#libs/pki';
import { expect } from 'chai';
import { X509Certificate } from 'node:crypto';
import { stackLabel } from '../../api/routing/index.js';
import { TokenApi } from '../../access/tokens/testing/token-api.js';
import { certificateItemKinds } from './certificate-items.js';
import { certificateStatus } from './certificate-status.js';
import { acmeSettingsOf, acmeTable } from './certificate-tables.js';

describe('certificates in the manager', function () {
  this.timeout(60_000);
  const acmePath = '/enxame/v1/gateway/acme';
  /** Nothing listens on this port. */
  const account = { email: 'ops@shop.test', directory: 'https://127.0.0.1:1/dir' };
  let api: TokenApi;
  const view = () => api.local.store.view();

  beforeEach(async () => {
    api = await new TokenApi().start();
  });
  afterEach(() => api.close());

  const service = (Name: string, hosts: string, secret?: string): object => ({
    Name,
    Labels: {
      [stackLabel]: Name.split('_')[0],
      'enxame.http': hosts,
      'enxame.http.port': '80',
      ...(secret !== undefined && { 'enxame.http.certificate': secret }),
    },
    TaskTemplate: { ContainerSpec: { Image: 'demo:1' } },
  });
  async function create(noun: string, spec: object): Promise<string[]> {
    const { status, body } = await api.local.call('POST', `/${noun}/create`, spec);
    expect(status, JSON.stringify(body)).to.equal(201);
    return (body as { Warnings?: string[] }).Warnings ?? [];
  }
  async function createSecret(Name: string, ...names: string[]): Promise<void> {
    const nowMs = Date.now();
    const { pem } = await issueSiteCertificate({ ca: await createRootCa({ nowMs }), names, nowMs });
    await create('secrets', { Name, Data: btoa(pem), Labels: { [stackLabel]: Name.split('_')[0] } });
  }
  const issuedBy = (name: string, issuer: string): Promise<true> =>
    eventually(`${name} from ${issuer}`, () => certificateStatus(view(), name)?.issuer === issuer);

  it('has no CA before the first route, and then sends gateways what that CA has signed', async () => {
    expect((await api.local.call('GET', '/enxame/v1/gateway/ca')).status).to.equal(404);
    await create('services', service('shop_web', 'shop.test,*.shop.test'));
    await issuedBy('shop.test', 'cluster');
    const { body } = await api.local.call('GET', '/enxame/v1/gateway/ca');
    const ca = new X509Certificate((body as { certificate: string }).certificate);
    const kind = certificateItemKinds[0]!;
    const items = [...kind.ids(view())].map((id) => kind.build(view(), id) as CertificateItem);
    expect(items.map(({ names }) => names)).to.have.deep.members([[], ['shop.test'], ['*.shop.test']]);
    expect(items.every(({ pem }) => new X509Certificate(pem).verify(ca.publicKey))).to.equal(true);
    expect(kind.audience?.({ spec: { Labels: { 'enxame.gateway': 'false' } } } as never)).to.equal(false);
  });

  it('warns of a missing secret, and serves its certificate once it exists', async () => {
    await createSecret('shop_old', 'shop.test');
    expect((await create('services', service('shop_a', 'a.test', 'old'))).join()).to.contain(
      "Use the secret's full name, which includes the stack prefix: shop_old",
    );
    await create('services', service('shop_web', 'shop.test', 'shop_tls'));
    await issuedBy('shop.test', 'cluster');
    expect(certificateStatus(view(), 'shop.test')?.error).to.contain('secret shop_tls in the label');
    await createSecret('shop_tls', 'shop.test');
    await issuedBy('shop.test', 'secret');
    expect(certificateStatus(view(), 'shop.test')?.error).to.equal(undefined);
  });

  it('lets only the stack that first claimed a host name choose its certificate', async () => {
    for (const name of ['shop_tls', 'blog_tls']) await createSecret(name, 'shop.test', 'blog.test');
    await create('services', service('shop_web', 'shop.test'));
    await create('services', service('blog_web', 'shop.test/blog,blog.test', 'blog_tls'));
    await issuedBy('blog.test', 'secret');
    expect(certificateStatus(view(), 'shop.test')?.issuer).to.equal('cluster');
    await create('services', service('shop_api', 'shop.test/api', 'shop_tls'));
    await issuedBy('shop.test', 'secret');
  });

  it("lets a stack's token name only that stack's secrets", async () => {
    const token = await api.token('deployer', { stacks: ['shop'] });
    await createSecret('blog_tls', 'blog.test');
    await create('secrets', { Name: 'shop_of_blog', Data: 'eA==', Labels: { [stackLabel]: 'blog' } });
    const Networks = await api.networkOf('shop');
    const statuses = {
      blog_tls: 403,
      blog_later: 403,
      shop_of_blog: 403,
      'shop_tls,blog_tls': 403,
      'shop_a/b': 400,
      shop_tls: 201,
    };
    for (const [secret, status] of Object.entries(statuses)) {
      const reply = await api.call(token, 'POST /services/create', {
        ...service('shop_web', 'shop.test', secret),
        Networks,
      });
      expect(reply.status, `${secret}: ${reply.text}`).to.equal(status);
    }
  });

  it('keeps the ACME account across settings, and shows neither its key nor the credentials', async () => {
    const token = await api.token('admin');
    const saved = await api.call(token, `PUT ${acmePath}`, account);
    expect(saved.text).to.contain('orders will fail: cannot reach the CA at 127.0.0.1:1');
    const { keyPem } = acmeSettingsOf(view())!;
    const changed = {
      ...account,
      resolver: '::1',
    };
    const replies = [await api.call(token, `PUT ${acmePath}`, changed)];
    // Setting a provider through the API would run lego.
    const dns = { provider: 'exec', credentials: { TOKEN: 'hunter2' } };
    await api.local.store.propose([acmeTable.patch(acmeSettingsOf(view())!, { dns })]);
    replies.push(await api.call(token, `GET ${acmePath}`));
    expect(JSON.parse(replies[1]!.text)).to.deep.equal({
      enabled: true,
      ...account,
      resolver: '[::1]:53',
      dnsProvider: 'exec',
    });
    expect(acmeSettingsOf(view())!.keyPem).to.equal(keyPem);
    await eventually(
      'the audit log',
      async () => (await api.call(token, 'GET /enxame/v1/audit')).text.split('ACME account').length === 3,
    );
    replies.push(await api.call(token, 'GET /enxame/v1/audit'));
    expect(JSON.stringify(replies)).to.not.match(/hunter2|PRIVATE KEY/);
    await api.call(token, `DELETE ${acmePath}`);
    expect((await api.call(token, `GET ${acmePath}`)).text).to.equal('{"enabled":false}');
  });

  async function importCertificate(names: string[], { daysOld = 0, name = 'CA' } = {}): Promise<string> {
    const nowMs = Date.now() - daysOld * 24 * 3_600_000;
    const { pem } = await issueSiteCertificate({ ca: await createRootCa({ nowMs, name }), names, nowMs });
    return JSON.stringify((await api.local.call('POST', '/enxame/v1/gateway/certificates', { pem })).body);
  }

  it('imports only certificates that are valid, trusted and newer, and protects them from another CA', async () => {
    expect(await importCertificate(['a.test'], { daysOld: 400 })).to.contain('it has expired');
    expect(await importCertificate(['a.test'], { name: '(STAGING) Pretend Pear' })).to.contain('staging CA');
    expect(await importCertificate(['a.test'])).to.contain('ACME is off');
    expect(await importCertificate(['a.test', 'b.test'], { daysOld: 1 })).to.contain('"names":["b.test"]');
    const { status, body } = await api.local.call('PUT', acmePath, account);
    expect([status, JSON.stringify(body)]).to.match(/^409,.*valid certificates of a.test, b.test/);
    expect(acmeSettingsOf(view())).to.equal(undefined);
  });

  it("sends a wildcard's names to gateways in parts", async () => {
    await importCertificate(['*.a.test']);
    for (let group = 0; group < 6; group++)
      await create(
        'services',
        service(`shop_${group}`, Array.from({ length: 20 }, (_, host) => `${group}-${host}.a.test`).join()),
      );
    await issuedBy('5-19.a.test', 'acme');
    const kind = certificateItemKinds[0]!;
    const sizes = [...kind.ids(view())].map((id) => (kind.build(view(), id) as CertificateItem).names.length);
    expect(sizes).to.have.members([0, 100, 20]);
  });

  it('rejects invalid ACME settings and names them', async () => {
    const cases: [object, string][] = [
      [{ email: '../x@a.test' }, 'one email address'],
      [{ directory: 'http://127.0.0.1:1/dir' }, 'invalid ACME directory'],
      [{ directory: '' }, 'invalid ACME directory'],
      [{ ca: '' }, 'no PEM certificate'],
      [{ resolver: 'dns.test' }, 'invalid resolver'],
      [{ resolver: '127.0.0.1:0' }, 'invalid resolver'],
      [{ dnsProvider: '--help' }, 'code of a provider'],
      [{ dnsProvider: 'hetzner', dnsCredentials: { HETZNER_API_KEY: 'k' } }, 'set HETZNER_API_TOKEN'],
      [{ eabKeyId: 'a' }, 'needs both'],
      [{ eabKeyId: 'a', eabHmacKey: '<key>' }, 'must be base64'],
      [{ eabKeyId: 'a', eabHmacKey: 'a2V5' }, 'were not saved: cannot reach the CA'],
      [{ dnsCredentials: { A: 'b' } }, 'need a DNS provider'],
      [{ dnsProvider: 'exec', dnsCredentials: { 'A B': 'c' } }, 'valid environment variable name'],
    ];
    for (const [wrong, reason] of cases) {
      const { status, body } = await api.local.call('PUT', acmePath, { ...account, ...wrong });
      expect([status, JSON.stringify(body)]).to.match(new RegExp(`^400,.*${reason}`));
    }
    expect(acmeSettingsOf(view())).to.equal(undefined);
  });
});
