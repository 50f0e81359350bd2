import { expect } from 'chai';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { once } from 'node:events';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { ManagedPlugins } from '../plugins/managed-plugins.js';
import { PluginClient } from '../plugins/plugin-client.js';
import { createVolumeStore } from './volume-store.js';
import { VolumePlugins } from './volume-plugins.js';

describe('volume plugins', () => {
  let folder: string;
  let server: Server;
  let asked: [string, unknown][];
  let answers: Record<string, object>;
  let plugins: VolumePlugins;

  beforeEach(async () => {
    folder = mkdtempSync('/tmp/enxame-plugins-');
    asked = [];
    answers = { 'Plugin.Activate': { Implements: ['VolumeDriver'] } };
    server = createServer((request, response) => {
      void json(request).then((body) => {
        const method = request.url?.slice(1) ?? '';
        asked.push([method, body]);
        response.end(JSON.stringify(answers[method] ?? {}));
      });
    });
    server.listen(join(folder, 'store.sock'));
    await once(server, 'listening');
    plugins = new VolumePlugins({ sockets: [folder], addresses: [folder] });
  });
  afterEach(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });

  const failure = (doing: Promise<unknown>): Promise<string> =>
    doing.then(
      () => 'no failure',
      (error: Error) => error.message,
    );

  it('are found by their sockets and spec files, and activated only once', async () => {
    writeFileSync(join(folder, 'by-spec.spec'), `unix://${folder}/store.sock\n`);
    writeFileSync(join(folder, 'by-json.json'), JSON.stringify({ Addr: `unix://${folder}/store.sock` }));
    for (const name of ['store', 'by-spec', 'by-json']) await plugins.create(name, 'data', { size: '1' });
    await plugins.remove('store', 'data');
    expect(asked.filter(([method]) => method === 'Plugin.Activate')).to.have.lengthOf(3);
    expect(asked.at(1)).to.deep.equal(['VolumeDriver.Create', { Name: 'data', Opts: { size: '1' } }]);
    expect(asked.at(-1)).to.deep.equal(['VolumeDriver.Remove', { Name: 'data' }]);
  });

  it('that the node runs are found by name, and have their files elsewhere on the node', async () => {
    let listen = (): void => undefined;
    const managed = {
      name: 'a/store:latest',
      isEnabled: true,
      capabilities: ['volumedriver'],
      socketPath: join(folder, 'store.sock'),
      pathOnNode: async (path: string) => `/plugin${path}`,
      started: new Promise<void>((resolve) => (listen = resolve)),
    };
    answers['VolumeDriver.Mount'] = { Mountpoint: '/data' };
    const list = new ManagedPlugins();
    list.lookIn({
      find: (name) => (name === 'a/store' ? managed : undefined),
      namesFor: () => [managed.name],
    });
    plugins = new VolumePlugins({ managed: list, sockets: [], addresses: [] });
    expect(await plugins.names()).to.deep.equal(['a/store:latest']);
    const mounted = plugins.mount('a/store', 'data', 'me');
    await new Promise((resolve) => setImmediate(resolve));
    expect(asked, 'it does not listen yet').to.deep.equal([]);
    listen();
    expect(await mounted).to.equal('/plugin/data');
    expect(asked.map(([method]) => method)).to.deep.equal(['VolumeDriver.Mount']);
    managed.capabilities = ['logdriver'];
    expect(await failure(plugins.list('a/store'))).to.include('does not provide "volumedriver" capability');
    managed.isEnabled = false;
    expect(await failure(plugins.list('a/store'))).to.include('plugin a/store found but disabled');
  });

  it('are listed only if they respond', async () => {
    writeFileSync(join(folder, 'gone.spec'), `unix://${folder}/gone\n`);
    writeFileSync(join(folder, 'damaged.json'), '{');
    writeFileSync(join(folder, 'odd.spec'), 'nowhere');
    const kind = (name: string): Promise<string[]> =>
      new PluginClient(name, { sockets: [folder], addresses: [folder] }).names();
    expect(await Promise.all([kind('VolumeDriver'), kind('LogDriver')])).to.deep.equal([['store'], []]);
  });

  it('are rejected if they are missing or of another kind', async () => {
    const missing = (name: string) => `error looking up volume plugin ${name}: plugin "${name}" not found`;
    for (const name of ['absent', '../store', 'a/b'])
      expect(await failure(plugins.list(name))).to.equal(missing(name));
    answers['Plugin.Activate'] = { Implements: ['LogDriver'] };
    expect(await failure(plugins.list('store'))).to.equal(missing('store'));
  });

  it('return a volume’s path, and their own error messages', async () => {
    answers['VolumeDriver.Path'] = { Mountpoint: '/mnt/data' };
    expect(await plugins.mount('store', 'data', 'me')).to.equal('/mnt/data');
    answers['VolumeDriver.Mount'] = { Err: 'the disk is away' };
    expect(await failure(plugins.mount('store', 'data', 'me'))).to.equal(
      'VolumeDriver.Mount: the disk is away',
    );
  });

  it('have volumes that the node records, in addition to those that other nodes created', async () => {
    answers['VolumeDriver.Capabilities'] = { Capabilities: { Scope: 'global' } };
    answers['VolumeDriver.List'] = { Volumes: [{ Name: 'data' }, { Name: 'far' }] };
    const open = () =>
      createVolumeStore({ stateDir: join(folder, 'state'), nowMs: () => 1, usedBy: () => [], plugins });
    const first = open();
    await first.start();
    await first.create({ name: 'data', driver: 'store', options: { any: 'thing' } });
    const store = open();
    await store.start();
    const volume = store.get('data');
    expect(volume).to.include({ driver: 'store', scope: 'global' });
    expect((await store.others()).map(({ name }) => name)).to.deep.equal(['far']);
    answers['VolumeDriver.Get'] = { Volume: { Name: 'data', Mountpoint: '/m', Status: { free: 3 } } };
    expect(await store.statusOf(volume!)).to.deep.equal({ Mountpoint: '/m', Status: { free: 3 } });
    expect(await failure(store.create({ name: 'data', driver: 'local' }))).to.include(
      'already exists with the driver store',
    );
    answers['VolumeDriver.Remove'] = { Err: 'busy' };
    expect(await failure(store.remove('data'))).to.equal('VolumeDriver.Remove: busy');
    answers['VolumeDriver.Remove'] = {};
    await store.remove('data');
    expect(store.get('data')).to.equal(undefined);
  });
});
