import type { NodeConfig } from '#libs/model';
import { expect } from 'chai';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { engineIdOf } from './engine-id.js';
import { presentInfo, type InfoSource } from './info.js';

function infoWith(config: Partial<NodeConfig>, hasMemoryController = true): Record<string, unknown> {
  const source: InfoSource = {
    engineId: 'id',
    config: {
      nodeName: 'n',
      network: {},
      stateDir: '/s',
      insecureRegistries: [],
      logLevel: 'info',
      ...config,
    } as NodeConfig,
    machine: { cgroupVersion: '2', hasMemoryController } as InfoSource['machine'],
    status: () => ({ state: 'inactive', managers: [] }) as unknown as ReturnType<InfoSource['status']>,
    counts: () => ({ containers: 0, running: 0, paused: 0, stopped: 0, images: 0 }),
    warnings: () => [],
    encrypted: () => undefined,
    pluginsFor: () => [],
    cluster: undefined,
    nowMs: () => 0,
  };
  return presentInfo(source);
}

describe('docker info', () => {
  it('warns and names the boot option when the kernel has no memory controller', () => {
    expect(infoWith({})).to.include({ MemoryLimit: true, SwapLimit: true, Warnings: null });
    const info = infoWith({}, false);
    expect(info).to.include({ MemoryLimit: false, SwapLimit: false });
    expect(String(info['Warnings'])).to.match(/^WARNING: No memory limit support.*cgroup_enable=memory/);
  });

  it('shows the proxies without their passwords', () => {
    const proxies = { httpProxy: 'http://ana:secret@proxy:3128', httpsProxy: 'proxy:3128', noProxy: '.corp' };
    expect(infoWith({ proxies })).to.include({
      HttpProxy: 'http://xxxxx:xxxxx@proxy:3128',
      HttpsProxy: 'proxy:3128',
      NoProxy: '.corp',
    });
  });

  it('shows mirrors and insecure registries as Docker lists them', () => {
    const shown = infoWith({
      registryMirrors: ['http://mirror:5000', 'https://artifacts.test/hub/'],
      insecureRegistries: ['http://registry:5000/', '10.0.0.0/8'],
    });
    const mirrors = ['http://mirror:5000/', 'https://artifacts.test/hub/'];
    expect(shown['RegistryConfig']).to.deep.equal({
      InsecureRegistryCIDRs: ['::1/128', '127.0.0.0/8', '10.0.0.0/8'],
      IndexConfigs: {
        'registry:5000': { Name: 'registry:5000', Mirrors: [], Secure: false, Official: false },
        'docker.io': { Name: 'docker.io', Mirrors: mirrors, Secure: true, Official: true },
      },
      Mirrors: mirrors,
    });
  });

  it("shows the node's container defaults", () => {
    const securityOf = (...SecurityOpt: string[]): unknown =>
      (infoWith({ containerDefaults: { SecurityOpt } })['SecurityOptions'] as string[]).filter(
        (option) => !/apparmor|cgroupns/.test(option),
      );
    expect(securityOf()).to.deep.equal(['name=seccomp,profile=builtin']);
    expect(securityOf('no-new-privileges', 'seccomp=unconfined')).to.deep.equal([
      'name=seccomp,profile=unconfined',
      'name=no-new-privileges',
    ]);
    expect(securityOf('seccomp={"defaultAction":"SCMP_ACT_ALLOW"}')).to.deep.equal([
      'name=seccomp,profile=custom',
    ]);
    const own = { addressPools: [{ base: '10.10.0.0/16', size: 24 }] };
    expect(infoWith({ network: { own } as NodeConfig['network'] }))
      .to.have.property('DefaultAddressPools')
      .that.deep.equals([{ Base: '10.10.0.0/16', Size: 24 }]);
  });

  it('has a stable ID, which the administrator can override', () => {
    const dir = mkdtempSync(join(tmpdir(), 'enxame-engine-id-'));
    try {
      const id = engineIdOf(dir);
      expect(id).to.match(/^[\da-f-]{36}$/);
      expect(engineIdOf(dir)).to.equal(id);
      writeFileSync(join(dir, 'engine-id'), 'mine\n');
      expect(engineIdOf(dir)).to.equal('mine');
    } finally {
      rmSync(dir, { recursive: true });
    }
  });
});
