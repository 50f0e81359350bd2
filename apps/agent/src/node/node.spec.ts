import { EnxameError, type NodeConfig } from '#libs/model';
import { expect } from 'chai';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Backoff } from '#libs/concurrency';
import { readNodeConfig } from './config-file.js';

const good: NodeConfig = {
  clusterName: 'dev',
  nodeName: 'node-1',
  stateDir: '/var/lib/enxame/dev/node-1',
  runDir: '/run/enxame/dev/node-1',
  apiSocket: '/run/enxame/dev/node-1.sock',
  managerSocket: '/run/enxame/dev/node-1/manager.sock',
  address: '10.98.0.1',
  clusterPort: 2377,
  enginePort: 2378,
  membership: { kind: 'init', addressPools: ['10.0.0.0/8'], subnetSize: 16, dataPathPort: 4789 },
  cgroupParent: '/enxame/dev/node-1',
  network: { tag: 'd0n1', linkLocalGateway: '169.254.1.1', markBase: 0x0e000000 },
  insecureRegistries: [],
  logLevel: 'info',
};

describe('node', () => {
  let folder: string;
  let file: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-node-'));
    file = join(folder, 'config.json');
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it('reads a valid configuration unchanged', () => {
    const proxied: NodeConfig = {
      ...good,
      registryMirrors: ['http://mirror:5000/', 'https://artifacts.test/docker/hub'],
      proxies: { httpsProxy: 'http://proxy:3128', noProxy: '10.0.0.0/8' },
    };
    for (const config of [good, proxied]) {
      writeFileSync(file, JSON.stringify(config));
      expect(readNodeConfig(file)).to.deep.equal(config);
    }
  });

  const bad: [Partial<NodeConfig> | string, string][] = [
    ['{', 'config.json:1:2: not JSON: close brace expected'],
    ['null', 'must contain a JSON object'],
    [{ address: 'nowhere' }, 'address must be an IP address'],
    [{ apiSocket: `/${'x'.repeat(107)}` }, 'apiSocket must be an absolute path of at most 107 bytes'],
    [{ enginePort: 2377 }, 'enginePort must be a port number that differs from clusterPort'],
    [
      { network: { ...good.network, tag: 'much too long' } },
      'network.tag must be 1 to 8 lowercase letters or digits',
    ],
    [
      { membership: { kind: 'join', token: 'x', remoteAddresses: [] } },
      'membership.remoteAddresses must name',
    ],
    [{ registryMirrors: ['https://me:secret@mirror'] }, 'registryMirrors must be a list'],
    [{ proxies: JSON.parse('{"http-proxy":"http://proxy"}') }, 'proxies may contain only httpProxy'],
  ];
  for (const [change, words] of bad) {
    it(`refuses a configuration: ${words}`, () => {
      writeFileSync(file, typeof change === 'string' ? change : JSON.stringify({ ...good, ...change }));
      expect(() => readNodeConfig(file)).to.throw(EnxameError, words);
    });
  }

  it('names every invalid field at once', () => {
    writeFileSync(file, JSON.stringify({ ...good, address: 'x', clusterPort: 0 }));
    expect(() => readNodeConfig(file)).to.throw(/address must.*; clusterPort must/);
  });

  it('backs off up to a limit, and resets after a success', () => {
    const backoff = new Backoff({ firstMs: 100, maxMs: 350, fraction: () => 1 });
    expect([1, 2, 3, 4].map(() => backoff.next())).to.deep.equal([100, 200, 350, 350]);
    backoff.reset();
    expect(backoff.next()).to.equal(100);
    expect(new Backoff({ firstMs: 100, maxMs: 350, fraction: () => 0 }).next()).to.equal(50);
  });
});
