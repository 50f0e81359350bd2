import { expect } from 'chai';
import fc from 'fast-check';
import { ProxyRules, proxySettings, proxyVariables, withoutCredentials } from './proxy-rules.js';

const proxy = 'http://proxy.test:3128';
const rulesWith = (noProxy: string): ProxyRules =>
  new ProxyRules({ httpProxy: 'plain.test:80', httpsProxy: proxy, noProxy });

describe('proxies', () => {
  const cases: [noProxy: string, url: string, direct: boolean][] = [
    ['', 'https://registry.test', false],
    ['', 'https://localhost:5000', true],
    ['', 'https://127.3.4.5', true],
    ['', 'https://[::1]:5000', true],
    ['*', 'https://registry.test', true],
    ['registry.test', 'https://registry.test', true],
    ['registry.test', 'https://deep.registry.test:444', true],
    ['registry.test', 'https://otherregistry.test', false],
    ['REGISTRY.test', 'https://Registry.TEST', true],
    ['.registry.test', 'https://registry.test', false],
    ['.registry.test', 'https://a.b.registry.test', true],
    ['*.registry.test', 'https://registry.test', false],
    ['*.registry.test', 'https://a.registry.test', true],
    ['registry.test:5000', 'https://registry.test:5000', true],
    ['registry.test:5000', 'https://registry.test', false],
    ['registry.test:443', 'https://registry.test', true],
    ['x, 10.0.0.0/8 ,y', 'https://10.9.8.7', true],
    ['10.0.0.0/8', 'https://11.9.8.7', false],
    ['10.0.0.0/8', 'https://10.test', false],
    ['10.1.2.3', 'https://10.1.2.3:5000', true],
    ['10.1.2.3:443', 'https://10.1.2.3:5000', false],
    ['fd00::/8', 'https://[fd00::5]:5000', true],
    ['fd00::5', 'https://[fd00:0::5]', true],
    ['[fd00::5]:443', 'https://[fd00::5]', true],
    ['[fd00::5]:443', 'https://[fd00::5]:5000', false],
    ['bücher.test', 'https://xn--bcher-kva.test', true],
    [' , ,:80', 'https://registry.test', false],
  ];
  for (const [noProxy, url, direct] of cases) {
    it(`${direct ? 'leaves out' : 'takes'} the proxy for ${url} with NO_PROXY=${noProxy}`, () => {
      const expected = direct ? undefined : new URL(proxy).href;
      expect(rulesWith(noProxy).proxyFor(new URL(url))?.href).to.equal(expected);
    });
  }

  it('has separate proxies for http and https, and never uses one for the other', () => {
    expect(rulesWith('').proxyFor(new URL('http://a.test'))?.href).to.equal('http://plain.test/');
    const onlyHttps = new ProxyRules({ httpProxy: '', httpsProxy: proxy, noProxy: '' });
    expect(onlyHttps.proxyFor(new URL('http://a.test'))).to.equal(undefined);
  });

  it('accepts any NO_PROXY value', () => {
    fc.assert(
      fc.property(fc.string({ maxLength: 40 }), fc.domain(), (noProxy, domain) => {
        const found = rulesWith(noProxy).proxyFor(new URL(`https://${domain}`));
        expect([undefined, new URL(proxy).href]).to.include(found?.href);
        const rules = rulesWith(`${noProxy},${domain}`);
        expect(rules.proxyFor(new URL(`https://${domain}`))).to.equal(undefined);
      }),
      { numRuns: 300, seed: 7 },
    );
  });

  it('rejects an invalid proxy URL, and names the setting', () => {
    expect(() => new ProxyRules({ httpProxy: '', httpsProxy: 'ftp://x y', noProxy: '' })).to.throw(
      'HTTPS_PROXY is not a valid proxy URL',
    );
  });

  it('prefers the configuration, then HTTP_PROXY, then http_proxy', () => {
    const environment = { HTTP_PROXY: 'a', http_proxy: 'b', https_proxy: 'c', NO_PROXY: 'd' };
    expect(proxySettings({ noProxy: 'e' }, environment)).to.deep.equal({
      httpProxy: 'a',
      httpsProxy: 'c',
      noProxy: 'e',
    });
    expect(proxyVariables({ httpProxy: '', httpsProxy: 'c', noProxy: 'e' })).to.deep.equal({
      HTTPS_PROXY: 'c',
      https_proxy: 'c',
      NO_PROXY: 'e',
      no_proxy: 'e',
    });
  });

  const shown: [string, string][] = [
    ['http://proxy:3128', 'http://proxy:3128'],
    ['http://me:p%40ss@proxy:3128', 'http://xxxxx:xxxxx@proxy:3128'],
    ['http://me@proxy:3128/', 'http://xxxxx:xxxxx@proxy:3128/'],
    ['me:secret@proxy:3128', 'xxxxx:xxxxx@proxy:3128'],
    ['http://me:se@cret@proxy:3128', 'http://xxxxx:xxxxx@proxy:3128'],
    ['http://me:secret@proxy:not-a-port', 'xxxxx:xxxxx@proxy:not-a-port'],
    ['', ''],
  ];
  for (const [given, expected] of shown) {
    it(`shows ${JSON.stringify(expected)} of a proxy`, () => {
      expect(withoutCredentials(given)).to.equal(expected);
    });
  }
});
