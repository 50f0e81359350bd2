import { expect } from 'chai';
import { readPluginConfig } from './plugin-config.js';
import { containerOfPlugin } from './plugin-container.js';
import type { PluginRecord } from './plugin-disk.js';
import { changedSettings, initialSettings } from './settings.js';

const bind = (name: string, source: string): object => ({
  name,
  source,
  destination: `/mnt/${name}`,
  type: 'bind',
  settable: ['source'],
});
const config = readPluginConfig(
  Buffer.from(
    JSON.stringify({
      entrypoint: ['/run'],
      interface: { types: ['docker.volumedriver/1.0'], socket: 'x.sock' },
      mounts: [
        bind('state', '/var/lib/docker/plugins/'),
        bind('keys', ''),
        bind('own', '/var/lib/docker/plugins-own'),
      ],
    }),
  ),
);
const places = { root: '/r', run: '/run/x', logs: '/l', propagated: '/p', state: '/state' };

function sourcesWith(...changes: string[]): string[] {
  const settings = changedSettings(config, initialSettings(config), changes);
  const record = { id: 'a'.repeat(64), name: 'x:latest', config, settings } as PluginRecord;
  const { mounts } = containerOfPlugin(record, places, { devices: [], createdAtMs: 0 });
  return mounts.flatMap((mount) =>
    mount.type === 'bind' && mount.target.startsWith('/mnt/') ? mount.source : [],
  );
}

describe("a plugin's mounts", () => {
  it("map Docker's plugin directory to the node's state directory, and omit mounts without a source", () => {
    expect(sourcesWith()).to.deep.equal(['/state/', '/var/lib/docker/plugins-own']);
    expect(sourcesWith('keys.source=/root/.ssh')).to.include('/root/.ssh');
  });
});
