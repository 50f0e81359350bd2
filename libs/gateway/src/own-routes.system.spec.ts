import { expect } from 'chai';
import { TestGateway } from './testing/test-gateway.js';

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

  it('leaves a name with the older service, and serves the other names of the newer one', async () => {
    await gateway.serve({
      services: { older: { 'enxame.http': 'a.test' }, newer: { 'enxame.http': 'a.test,b.test' } },
    });
    await expectOutcomes({ 'https://a.test/': 'older', 'https://b.test/': 'newer' });
  });
});
