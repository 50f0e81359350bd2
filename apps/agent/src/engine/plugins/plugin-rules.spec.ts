import { expect } from 'chai';
import { readPluginConfig } from './plugin-config.js';
import { checkGranted, privilegesOf } from './privileges.js';
import { carriedSettings, changedSettings, initialSettings, withEnvironment } from './settings.js';

/** In lower case, as plugin authors write it. Go matches field names case-insensitively. */
const config = readPluginConfig(
  Buffer.from(
    JSON.stringify({
      description: 'x',
      interface: { types: ['docker.volumedriver/1.0'], socket: 'x.sock' },
      network: { type: 'host' },
      linux: {
        capabilities: ['CAP_SYS_ADMIN'],
        devices: [{ name: 'fuse', path: '/dev/fuse', settable: ['path'] }],
      },
      mounts: [
        { name: 'keys', source: '/root/.ssh', settable: ['source'] },
        { name: 'bare', settable: ['source'] },
      ],
      env: [
        { name: 'DEBUG', value: '0', settable: ['value'] },
        { name: 'FIXED', value: '1' },
        { name: 'UNSET', settable: ['value'] },
      ],
      args: { name: 'args', value: ['a'], settable: ['value'] },
    }),
  ),
);
const own = initialSettings(config);

describe("plugins' configuration", () => {
  it('asks for privileges, which must be granted exactly', () => {
    const asked = privilegesOf(config);
    expect(asked.map(({ Name, Value }) => [Name, ...Value])).to.deep.equal([
      ['network', 'host'],
      ['mount', '/root/.ssh'],
      ['device', '/dev/fuse'],
      ['capabilities', 'CAP_SYS_ADMIN'],
    ]);
    expect(() => checkGranted(config, asked.toReversed())).to.not.throw();
    for (const granted of [undefined, [], asked.slice(1), [...asked, asked[0]], [null]])
      expect(() => checkGranted(config, granted)).to.throw('incorrect privileges');
  });

  it('rejects a socket path outside the socket directory', () => {
    for (const socket of ['../x.sock', '..', '/etc/x'])
      expect(() => readPluginConfig(Buffer.from(JSON.stringify({ interface: { socket } })))).to.throw(
        'Interface.Socket',
      );
    expect(() => readPluginConfig(Buffer.from('{'))).to.throw('failed to parse config');
    expect(() => readPluginConfig(Buffer.from('{"env":[{"name":1}]}'))).to.throw('Env[0].Name');
  });

  it('can be changed where its author allows it', () => {
    expect(own.Env).to.deep.equal(['DEBUG=0', 'FIXED=1']);
    const changes = ['DEBUG=a=b', 'UNSET=1', 'keys.source=/keys', 'fuse=/dev/other', 'args=b c'];
    const { Env, Mounts, Devices, Args } = changedSettings(config, own, changes);
    expect([Env, Mounts[0]?.Source, Devices[0]?.Path, Args]).to.deep.equal([
      ['DEBUG=a=b', 'FIXED=1', 'UNSET=1'],
      '/keys',
      '/dev/other',
      ['b', 'c'],
    ]);
    for (const [change, words] of [
      ['FIXED=2', '"FIXED" is not settable'],
      ['DEBUG.name=2', '"DEBUG.name" is not settable'],
      ['bare.source=/x', 'Plugin config has no mount source'],
      ['other=2', 'setting "other" not found in the plugin configuration'],
      ['=2', 'invalid format'],
    ] as const)
      expect(() => changedSettings(config, own, [change]), change).to.throw(words);
  });

  it('takes only variables with a value from a service', () => {
    const settings = { ...own, Env: ['FIXED=1', 'DEBUG=1'] };
    expect(withEnvironment(settings, ['baz', 'FIXED=2', 'foo=']).Env).to.deep.equal([
      'DEBUG=1',
      'FIXED=2',
      'foo=',
    ]);
  });

  it("keeps the user's settings across an upgrade", () => {
    const set = changedSettings(config, own, ['DEBUG=2', 'keys=/keys', 'args=z']);
    const next = { ...config, Env: config.Env!.map((each) => ({ ...each, Value: 'new' })) };
    expect(carriedSettings(next, set)).to.deep.equal({
      ...set,
      Env: ['FIXED=new', 'UNSET=new', 'DEBUG=2'],
    });
  });
});
