import { expect } from 'chai';
import { taskPort, TestGateway } from './testing/test-gateway.js';
import { routed } from './testing/traefik-cases.js';

describe('routes from enxame.http, in a real HAProxy', () => {
  const gateway = new TestGateway();
  before(() => gateway.open());
  after(() => gateway.close());

  /** The service that got each request, or the status and location of the gateway's own answer. */
  async function outcomes(urls: string[]): Promise<Record<string, string>> {
    const answers = await Promise.all(urls.map((url) => gateway.send(url)));
    const shown = answers.map(
      ({ seen, status, headers }) => seen?.service ?? `${status} ${headers.location ?? ''}`.trim(),
    );
    return Object.fromEntries(urls.map((url, index) => [url, shown[index] as string]));
  }

  async function expectOutcomes(expected: Record<string, string>): Promise<void> {
    expect(await outcomes(Object.keys(expected))).to.deep.equal(expected);
  }

  it('prefers exact names to wildcards, and longer paths to shorter ones', async () => {
    await gateway.serve({
      services: {
        wild: { 'enxame.http': '*.example.test' },
        wildapi: { 'enxame.http': '*.example.test/a-long-path' },
        web: { 'enxame.http': 'https://A.example.test/, bücher.test.' },
        api: { 'enxame.http': 'a.example.test/api/*' },
        v2: { 'enxame.http': 'a.example.test/api/v2' },
        idle: { 'enxame.http': 'idle.test' },
      },
      tasks: { idle: [] },
    });
    await expectOutcomes({
      'https://a.example.test/': 'web',
      'https://a.example.test/a-long-path': 'web',
      'https://a.example.test/api': 'api',
      'https://a.example.test/api?x=/v2': 'api',
      'https://A.example.test.:443/api/v1': 'api',
      'https://a.example.test/api/v2/x': 'v2',
      'https://a.example.test/apiary': 'web',
      'https://b.example.test/': 'wild',
      'https://b.example.test/a-long-path/x': 'wildapi',
      'https://xn--bcher-kva.test/': 'web',
      'https://x.b.example.test/': '404',
      'https://example.test/': '404',
      'https://idle.test/': '503',
    });
  });

  it('redirects plain HTTP only for hosts that have a certificate', async () => {
    await gateway.serve({
      services: {
        web: { 'enxame.http': 'a.test,new.test,*.b.test' },
        plain: { 'enxame.http': 'plain.test', 'enxame.http.redirect': 'false' },
      },
      certified: ['a.test', '*.b.test', 'plain.test'],
    });
    await expectOutcomes({
      'http://a.test/x?y=%2f': '301 https://a.test/x?y=%2f',
      'http://x.b.test:80/': '301 https://x.b.test/',
      'http://new.test/': 'web',
      'http://plain.test/': 'plain',
      'https://a.test/': 'web',
    });
    expect((await gateway.send('http://a.test/', { method: 'POST' })).status).to.equal(308);
  });

  it('serves several ports, redirects other names, and gives the default route only unmatched requests', async () => {
    await gateway.serve({
      services: {
        rest: { 'enxame.http': '*' },
        web: {
          'enxame.http': `*.w.test:1,a.test:${taskPort},a.test/x:y`,
          'enxame.http.redirect-from': 'www.a.test',
        },
        plain: {
          'enxame.http': 'p.test',
          'enxame.http.redirect': 'false',
          'enxame.http.redirect-from': 'http://Q.test/',
        },
        lost: { 'enxame.http': 'a.test/lost', 'enxame.http.auth': 'missing' },
        wrong: { 'enxame.http': 'a.test/wrong', 'enxame.http.allow': 'office' },
        ...routed('tls', 'Host(`tls.test`)', {}, { tls: 'true', priority: '-5' }),
      },
    });
    await expectOutcomes({
      'https://a.test/': 'web',
      'https://a.test/x:y': 'web',
      'https://x.w.test/': '502',
      'http://www.a.test:80/x?y=http://z': '301 https://a.test/x?y=http://z',
      'http://q.test/': '301 http://p.test/',
      'https://a.test/lost': '404',
      'https://a.test/wrong': '404',
      'http://tls.test/': '301 https://tls.test/',
      'https://tls.test/': 'tls',
      'http://other.test/': 'rest',
    });
  });

  it("checks the client address that a trusted peer supplies, and otherwise the connection's address", async () => {
    const services = {
      near: { 'enxame.http': 'near.test', 'enxame.http.allow': '127.0.0.0/8' },
      far: { 'enxame.http': 'far.test', 'enxame.http.allow': '192.0.2.0/24, ::1' },
      ...routed('tls', 'Host(`tls.test`)', {}, { tls: 'true' }),
    };
    const headers = { 'x-forwarded-for': '127.0.0.1, 192.0.2.7', 'x-forwarded-proto': 'https' };
    const statuses = () =>
      Promise.all(
        Object.keys(services).map(
          async (name) => (await gateway.send(`http://${name}.test/`, { headers })).status,
        ),
      );
    await gateway.serve({ services });
    expect(await statuses()).to.deep.equal([200, 403, 301]);
    await gateway.serve({ services, settings: { trustedPeers: ['127.0.0.0/8'] } });
    expect(await statuses()).to.deep.equal([403, 200, 404]);
  });

  it('leaves a contested name with the older service, and serves the other names of the newer one', async () => {
    await gateway.serve({
      services: { older: { 'enxame.http': 'a.test' }, newer: { 'enxame.http': 'a.test,b.test' } },
    });
    await expectOutcomes({ 'https://a.test/': 'older', 'https://b.test/': 'newer' });
  });
});
