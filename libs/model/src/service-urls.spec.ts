import { expect } from 'chai';
import fc from 'fast-check';
import { addressesInFile } from './service-urls.js';

const found = (text: string): string[] =>
  addressesInFile(text).map(({ isHttp, host, port }) => `${isHttp ? 'http ' : ''}${host}:${port}`);

describe('the addresses in a config', () => {
  for (const [text, expected] of [
    ['proxy_pass http://API:8080/;', ['http api:8080']],
    ['proxy_pass http://api;', ['http api:80']],
    ['upstream app {\r\n  server tasks.api:3000;\r\n}', ['api:3000']],
    ['reverse_proxy one:80 two:9000', ['http one:80', 'http two:9000']],
    [
      'upstream u { server api:3000; } upstream v { server db:5432; } proxy_pass http://u;',
      ['http u:80', 'http api:3000', 'db:5432'],
    ],
    ['targets: ["api:9090"]', ['api:9090']],
    ['  # proxy_pass http://old:8080;\n// http://older', []],
    ['image: postgres:17\nimage: app:2024.1\nat 12:30', []],
  ] as const)
    it(`are ${expected.join(' and ') || 'none'} in ${JSON.stringify(text)}`, () => {
      expect(found(text)).to.deep.equal(expected);
    });

  it('include an upstream, whatever lines surround it', () => {
    const lines = fc.string({ unit: 'binary' });
    fc.assert(
      fc.property(lines, lines, fc.integer({ min: 100, max: 65_535 }), (before, after, port) =>
        found(`${before}\nserver api:${port};\n${after}`).includes(`api:${port}`),
      ),
      { seed: 1 },
    );
  });
});
