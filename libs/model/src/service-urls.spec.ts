import { expect } from 'chai';
import fc from 'fast-check';
import type { ContainerSpec } from './docker-spec.js';
import { addressesInFile, publishedHttpPortsOf } from './service-urls.js';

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

describe('a published port', () => {
  const check = (command: string): Partial<ContainerSpec> => ({
    Healthcheck: { Test: ['CMD-SHELL', command] },
  });
  const cases: [published: number, target: number, container: Partial<ContainerSpec>, isHttp: boolean][] = [
    [7000, 8081, {}, true],
    [80, 2368, {}, true],
    [8080, 4567, {}, true],
    [8001, 6379, {}, false],
    [7000, 7000, { Env: ['PORT=7000'] }, true],
    [7000, 7000, { Env: ['PORT=7001', 'DB_PORT=7000'] }, false],
    [7000, 7000, check('curl -f localhost:7000/up'), true],
    [7000, 7000, check(`node -e "fetch('http://127.0.0.1:7000')"`), true],
    [7000, 7000, check('curl -k https://localhost:7000'), false],
    [7000, 7000, check('curl http://localhost:7001'), false],
    [7000, 7000, check('grpc_health_probe -addr=localhost:7000'), false],
  ];
  for (const [PublishedPort, TargetPort, container, isHttp] of cases)
    it(`${PublishedPort}:${TargetPort} ${isHttp ? 'belongs' : 'does not belong'} to a web server with ${JSON.stringify(container)}`, () => {
      const ports = publishedHttpPortsOf({
        Name: 'web',
        TaskTemplate: { ContainerSpec: { Image: 'demo', ...container } },
        EndpointSpec: { Ports: [{ PublishedPort, TargetPort }] },
      });
      expect(ports).to.deep.equal(isHttp ? [TargetPort] : []);
    });
});
