import { eventually } from '#libs/concurrency/testing';
import { type ServiceId } from '#libs/model';
import { pastSpecs } from '#libs/orchestrator';
import { expect } from 'chai';
import { openTestApi, smallCluster, type TestApi } from '../../api/testing/test-api.js';

const Labels = { 'com.docker.stack.namespace': 'shop' };
const base64 = (text: string): string => Buffer.from(text).toString('base64');

describe("versions of a stack's secrets and configs", () => {
  let api: TestApi;
  before(async () => {
    api = await openTestApi(await smallCluster());
  });
  after(() => api.close());

  const get = async (path: string) =>
    (await api.call('GET', path)).body as { ID: string; Version: { Index: number } };

  /** As `docker stack deploy` does it. Returns the id that the name has afterwards. */
  async function send(table: string, Name: string, text: string): Promise<string> {
    const spec = { Name, Labels, Data: base64(text) };
    const { ID, Version } = await get(`/${table}/${Name}`);
    const path = ID === undefined ? 'create' : `${ID}/update?version=${Version.Index}`;
    const { status, body } = await api.call('POST', `/${table}/${path}`, spec);
    expect(status, JSON.stringify(body)).to.be.below(300);
    return (await get(`/${table}/${Name}`)).ID;
  }

  for (const table of ['secrets', 'configs'] as const) {
    it(`keep the id of ${table} with equal content, and list only the newest version`, async () => {
      const first = await send(table, 'shop_list', 'one');
      expect(await send(table, 'shop_list', 'one')).to.equal(first);
      const second = await send(table, 'shop_list', 'two');
      expect(second).to.not.equal(first);
      const listed = (await api.call('GET', `/${table}`)).body as { ID: string }[];
      expect(listed.map(({ ID }) => ID)).to.deep.equal([second]);
    });
  }

  it("reject new content outside a stack with Docker's message, and content that is too large", async () => {
    await api.call('POST', '/secrets/create', { Name: 'plain', Data: base64('one') });
    await send('secrets', 'shop_large', 'one');
    for (const [Name, Data, message] of [
      ['plain', base64('two'), 'only updates to Labels are allowed'],
      ['shop_large', base64('x'.repeat(600 * 1024)), 'secret data must be larger than 0 and less than'],
    ]) {
      const { ID, Version } = await get(`/secrets/${Name}`);
      const answer = await api.call('POST', `/secrets/${ID}/update?version=${Version.Index}`, {
        Name,
        Labels,
        Data,
      });
      expect(answer.status).to.equal(400);
      expect(JSON.stringify(answer.body)).to.include(message);
    }
  });

  it('refuse a password file that would close a route, as new content or under a new name', async () => {
    const users = await send('secrets', 'shop_users', 'anna:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=');
    await send('secrets', 'shop_plain', 'anna:password');
    const specWith = (secret: string) => ({
      Name: 'shop_site',
      Labels: { 'enxame.http': 'shop.localhost', 'enxame.http.auth': secret },
      TaskTemplate: { ContainerSpec: { Image: 'web' } },
    });
    await api.call('POST', '/services/create', specWith('shop_users'));
    for (const [path, sent] of [
      ['/secrets/shop_users', { Name: 'shop_users', Labels, Data: base64('anna:password') }],
      ['/services/shop_site', specWith('shop_plain')],
    ] as const) {
      const { Version } = await get(path);
      const { status, body } = await api.call('POST', `${path}/update?version=${Version.Index}`, sent);
      expect(status, path).to.equal(400);
      expect(JSON.stringify(body)).to.include('would close the route of service shop_site');
    }
    expect((await get('/secrets/shop_users')).ID).to.equal(users);
  });

  it('tell whether a secret would change', async () => {
    await send('secrets', 'shop_key', 'one');
    const compare = async (text: string) =>
      (await api.call('POST', '/enxame/v1/secrets/shop_key/compare', { data: base64(text) })).body;
    expect([await compare('one'), await compare('two')]).to.deep.equal([
      { changed: false },
      { changed: true },
    ]);
  });

  it('keep an old version while the history refers to it, and no longer', async function () {
    this.timeout(30_000);
    const specWith = (SecretID: string) => ({
      Name: 'shop_web',
      TaskTemplate: {
        ContainerSpec: { Image: 'web', Secrets: [{ SecretID, SecretName: 'shop_db', File: { Name: 'db' } }] },
      },
    });
    const first = await send('secrets', 'shop_db', 'one');
    await api.call('POST', '/services/create', specWith(first));
    const unused = await send('secrets', 'shop_db', 'unused');
    const second = await send('secrets', 'shop_db', 'two');
    const { ID, Version } = await get('/services/shop_web');
    await api.call('POST', `/services/${ID}/update?version=${Version.Index}`, specWith(second));
    const [oldRevision] = api.store.view().revisionsOfService(ID as ServiceId);
    await api.store.propose([{ op: 'delete', table: 'revisions', id: oldRevision!.id }]);
    const has = (id: string): boolean => api.store.view().secrets.get(id) !== undefined;
    await eventually('the unused version is removed', () => !has(unused));
    expect(await send('secrets', 'shop_db', 'one'), 'the same content is the same version').to.equal(first);
    expect(await send('secrets', 'shop_db', 'two')).to.equal(second);
    await api.store.propose([pastSpecs.delete(`${ID}.1`)]);
    await eventually('the first version is removed', () => !has(first));
    expect(has(second)).to.equal(true);
  });
});
