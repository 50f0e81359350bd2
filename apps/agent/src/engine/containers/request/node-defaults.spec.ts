import { expect } from 'chai';
import { forBuildSteps, hostAsSaid, withNodeDefaults, type NodeDefaults } from './node-defaults.js';

const node: NodeDefaults = {
  publishAddress: '127.0.0.1',
  containerDefaults: {
    LogConfig: { Type: 'json-file', Config: { 'max-size': '10m', 'max-file': '3' } },
    Dns: ['10.0.0.2'],
    Init: true,
    Ulimits: [{ Name: 'nofile', Soft: 1, Hard: 2 }],
    SecurityOpt: ['no-new-privileges', 'seccomp=unconfined'],
  },
};
const hostOf = (host: Record<string, unknown>): Record<string, unknown> =>
  (withNodeDefaults({ Image: 'a', HostConfig: host }, node) as { HostConfig: Record<string, unknown> })
    .HostConfig;

describe("a node's container defaults", () => {
  it('fill in unset fields', () => {
    expect(hostOf({ Dns: null, Ulimits: [], LogConfig: { Type: '' } })).to.deep.equal(node.containerDefaults);
    expect(withNodeDefaults({ Image: 'a' }, node)).to.deep.equal({
      Image: 'a',
      HostConfig: node.containerDefaults,
    });
  });

  it('are overridden by the request', () => {
    const said = {
      Dns: ['1.1.1.1'],
      Init: false,
      Ulimits: [
        { Name: 'nofile', Soft: 5, Hard: 5 },
        { Name: 'core', Soft: 0, Hard: 0 },
      ],
      SecurityOpt: ['no-new-privileges:false', 'seccomp={}'],
      LogConfig: { Type: 'none', Config: {} },
    };
    expect(hostOf(said)).to.deep.equal(said);
    expect(
      hostOf({ LogConfig: { Type: 'json-file', Config: { 'max-file': '1' } } })['LogConfig'],
    ).to.deep.equal({
      Type: 'json-file',
      Config: { 'max-size': '10m', 'max-file': '1' },
    });
    const Config = { 'max-size': '10m', 'cache-disabled': 'true' };
    const cached = { containerDefaults: { LogConfig: { Type: 'json-file', Config } } };
    expect(
      withNodeDefaults({ Image: 'a', HostConfig: { LogConfig: { Type: 'loki' } } }, cached),
    ).to.have.deep.nested.property('HostConfig.LogConfig', {
      Type: 'loki',
      Config: { 'cache-disabled': 'true' },
    });
    expect(hostOf({ Privileged: true })['SecurityOpt']).to.deep.equal(['no-new-privileges']);
  });

  it('are shown by inspect only for the log and ulimits, as in Docker', () => {
    const shown = (said: object): object =>
      JSON.parse(JSON.stringify(hostAsSaid(hostOf({ ...said }), { Image: 'a', HostConfig: said }, node)));
    const { LogConfig, Ulimits } = node.containerDefaults ?? {};
    expect(shown({})).to.deep.equal({ LogConfig, Ulimits });
    const said = { Init: true, Dns: ['1.1.1.1'], SecurityOpt: ['label=disable'], CgroupParent: '/a' };
    expect(shown(said)).to.deep.equal({ LogConfig, Ulimits, ...said });
  });

  it('set the address of ports that name none', () => {
    const ports = {
      '80/tcp': [{ HostPort: '80' }],
      '81/tcp': [{ HostIp: '::', HostPort: '1' }],
      '82/tcp': null,
    };
    expect(hostOf({ PortBindings: ports })['PortBindings']).to.deep.equal({
      '80/tcp': [{ HostIp: '127.0.0.1', HostPort: '80' }],
      '81/tcp': [{ HostIp: '::', HostPort: '1' }],
      '82/tcp': [{ HostIp: '127.0.0.1', HostPort: '' }],
    });
  });

  it('do not apply to build steps, except for the cgroup namespace', () => {
    const containerDefaults = { CgroupnsMode: 'host', Init: true };
    const steps = forBuildSteps({ containerDefaults, publishAddress: '127.0.0.1' });
    expect(steps).to.deep.equal({ containerDefaults: { CgroupnsMode: 'host' } });
    expect(forBuildSteps({})).to.deep.equal({});
  });

  it('leave malformed requests unchanged, and add nothing if none are configured', () => {
    for (const raw of [undefined, null, [], 'x', {}, { Image: 'a', HostConfig: [] }])
      expect(withNodeDefaults(raw, node)).to.equal(raw);
    expect(withNodeDefaults({ Image: 'a' }, {})).to.deep.equal({ Image: 'a', HostConfig: {} });
  });
});
