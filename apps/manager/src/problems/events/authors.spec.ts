import { expect } from 'chai';
import { TokenApi } from '../../access/tokens/testing/token-api.js';
import { authoredStore, withAuthor } from '../../timing/authorship.js';
import { MemoryStore, openTestApi, smallCluster } from '../../api/testing/test-api.js';
import { backupOperations } from '../../data/volume-backups/tables.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { mutes } from '../alerts/alert-tables.js';
import type { EventListDto } from './history.dto.js';

describe('who changed what', function () {
  this.timeout(30_000);
  let api: TokenApi;
  let admin: Awaited<ReturnType<TokenApi['token']>>;
  let author: string;
  beforeEach(async () => {
    api = await new TokenApi().start();
    admin = await api.token('admin');
    author = `token ${(await read<{ name: string }>('/enxame/v1/whoami')).name}`;
  });
  afterEach(() => api.close());

  const read = async <Body>(path: string): Promise<Body> =>
    JSON.parse((await api.call(admin, `GET ${path}`)).text);
  async function messages(of: string): Promise<string[]> {
    const { events } = await read<EventListDto>('/enxame/v1/events?since=2000-01-01');
    return events
      .filter(({ kind }) => kind === of)
      .map(({ message, count }) => `${count} ${message.replace(author, 'ANA')}`)
      .reverse();
  }
  async function update(path: string, change: (spec: object) => object): Promise<void> {
    const { Spec, Version } = await read<{ Spec: object; Version: { Index: number } }>(path);
    const { status, text } = await api.call(
      admin,
      `POST ${path}/update?version=${Version.Index}`,
      change(Spec),
    );
    expect(status, text).to.equal(200);
  }

  it('names the author of each change to a node, and merges none', async () => {
    const changes = [
      { Availability: 'drain' },
      { Availability: 'active' },
      { Availability: 'drain' },
      { Labels: { zone: 'eu' } },
      { Labels: { ssd: '1' } },
    ];
    for (const change of changes) await update('/nodes/node-2', (spec) => ({ ...spec, ...change }));
    expect(await messages('node')).to.deep.equal([
      '1 Node node-2 was drained by ANA.',
      '1 Node node-2 was activated by ANA.',
      '1 Node node-2 was drained by ANA.',
      '1 The labels of node node-2 were changed by ANA: set zone=eu.',
      '1 The labels of node node-2 were changed by ANA: set ssd=1, removed zone.',
    ]);
  });

  it('names what changed in a service, but not its value', async () => {
    const withEnv = (...Env: string[]) => ({
      Name: 'app',
      TaskTemplate: { ContainerSpec: { Image: 'app:1', Env } },
    });
    await api.call(admin, 'POST /services/create', withEnv('A=1', 'PASSWORD=old'));
    await update('/services/app', () => withEnv('A=1', 'PASSWORD=hunter2'));
    await api.call(admin, 'DELETE /services/app');
    expect(await messages('service')).to.deep.equal([
      '1 Service app was created by ANA.',
      '1 Service app was updated by ANA: changed Env.PASSWORD.',
      '1 Service app was removed by ANA.',
    ]);
  });

  it('records a new destination, but not its plan', async () => {
    const ops = { name: 'ops', kind: 'webhook', url: 'http://127.0.0.1:9/hunter2' };
    await api.call(admin, 'POST /enxame/v1/alerts/destinations/plan', ops);
    await api.call(admin, 'POST /enxame/v1/alerts/destinations', ops);
    expect((await messages('setting')).at(-1)).to.equal('1 Alert destination ops was added by ANA.');
    const { items } = await read<{ items: { path: string }[] }>('/enxame/v1/audit');
    expect(items.map(({ path }) => path).filter((path) => path.includes('destinations'))).to.deep.equal([
      '/enxame/v1/alerts/destinations',
    ]);
  });

  it('says when a mute begins and ends', async () => {
    const local = await openTestApi(await smallCluster());
    for (const seconds of [3_600, 0]) await local.call('POST', '/enxame/v1/alerts/mute', { seconds });
    const { events } = (await local.call('GET', '/enxame/v1/events')).body as EventListDto;
    await local.close();
    expect(
      events.filter(({ kind }) => kind === 'mute').map(({ message, author: by }) => [message, by]),
    ).to.deep.equal([
      ['All alerts were unmuted by root.', 'root'],
      ['All alerts were muted for 60 minutes by root.', 'root'],
    ]);
  });

  it('keeps the author of a request that the agent has passed on', async () => {
    const headers = { 'x-enxame-author': encodeURIComponent(author) };
    await api.local.call('POST', '/networks/create', { Name: 'back', Driver: 'overlay' }, headers);
    await api.local.call('DELETE', '/networks/back');
    expect(await messages('network')).to.deep.equal([
      '1 Network back was created by ANA.',
      '1 Network back was removed by root.',
    ]);
  });

  it('names who asked for a backup, and nobody for one that the leader starts', async () => {
    const backup = (id: string) =>
      backupOperations.put({ id, kind: 'backup', volumes: [id], isManual: true, state: 'waiting' });
    await api.local.store.propose([backup('data')], { author });
    await api.local.store.propose([backup('logs')]);
    expect((await messages('volume')).filter((text) => text.includes('requested'))).to.deep.equal([
      '1 A backup of volume data was requested by ANA.',
    ]);
  });
});

describe("a request's author", () => {
  it('is not given to the loops and watchers that the request wakes, or to what follows its response', async () => {
    const store = authoredStore(new MemoryStore(await smallCluster()));
    const write = (id: string) => store.propose([mutes.put({ id, untilMs: 0, author: '' })]);
    const authors: Record<string, string | undefined> = {};
    store.watch(({ changes: [change] }) => {
      authors[change!.id] = change!.author;
      if (change!.id === 'request') void write('watcher');
    });
    class Loop extends LeaderLoop {
      protected async run(): Promise<void> {
        if (!('loop' in authors)) await write('loop');
      }
    }
    const loop = new Loop({ store, clock: { nowMs: () => 0 }, log: () => undefined, name: '', failure: '' });
    const response = { writableEnded: false };
    await withAuthor({ author: 'ana', response }, async () => {
      loop.start();
      loop.reconciler.kick('a request');
      while (!('loop' in authors)) await new Promise(setImmediate);
      await write('request');
      response.writableEnded = true;
      await write('later');
    });
    await loop.stop();
    expect(authors).to.deep.equal({ request: 'ana', watcher: undefined, loop: undefined, later: undefined });
  });
});
