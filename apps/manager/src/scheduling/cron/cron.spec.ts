import { expect } from 'chai';
import { openTestApi, smallCluster, type TestApi } from '../../api/testing/test-api.js';
import type { CronJobListDto } from './cron.dto.js';

describe('the cron API', () => {
  let api: TestApi;
  before(async () => {
    api = await openTestApi(await smallCluster());
  });
  after(() => api.close());

  const create = (Name: string, Labels: object, Mode?: object) =>
    api.call('POST', '/services/create', {
      Name,
      Labels,
      Mode,
      TaskTemplate: { ContainerSpec: { Image: 'demo' } },
    });
  const list = async () => ((await api.call('GET', '/enxame/v1/cron')).body as CronJobListDto).items;

  it('rejects invalid labels and names them', async () => {
    const cases: [object, string, object?][] = [
      [{ 'enxame.cron': '61 * * * *' }, 'enxame.cron=61 * * * *: invalid minute "61"'],
      [
        { 'enxame.cron': '@daily', 'enxame.cron.timezone': 'Europe/Lisboa' },
        'enxame.cron.timezone=Europe/Lisboa: unknown time zone "Europe/Lisboa" (did you mean Europe/Lisbon?)',
      ],
      [{ 'enxame.cron.overlap': 'forbid' }, 'enxame.cron.overlap=forbid'],
      [{ 'enxame.cron': '@daily', 'enxame.rollout': 'canary' }, 'enxame.rollout=canary'],
      [{ 'enxame.placement': 'binpack' }, 'enxame.placement=binpack'],
      [{ 'enxame.near': 'wrong' }, 'enxame.near=wrong: a service cannot list itself in this label'],
      [
        { 'enxame.near': 'db', 'enxame.apart': 'x, db' },
        'enxame.apart=x, db: db is also listed in enxame.near',
      ],
      [{ 'enxame.apart': 'a/b' }, 'enxame.apart=a/b'],
      [
        { 'enxame.apart': 'db' },
        'enxame.apart=db: this label cannot be used on a global service',
        { Global: {} },
      ],
    ];
    for (const [labels, message, mode] of cases) {
      const { status, body } = await create('wrong', labels, mode);
      expect([status, (body as Error).message.slice(0, 14 + message.length)]).to.deep.equal([
        400,
        `invalid label ${message}`,
      ]);
    }
  });

  it("reads swarm-cronjob's labels only after that is enabled", async () => {
    const labels = { 'swarm.cronjob.enable': 'true', 'swarm.cronjob.schedule': '0 0 * * *' };
    await create('theirs', labels);
    await create('broken', { ...labels, 'swarm.cronjob.replicas': 'two' });
    await create('disabled', { ...labels, 'swarm.cronjob.enable': 'false' });
    expect(await list()).to.deep.equal([]);
    await api.call('PUT', '/enxame/v1/cron/swarm-cronjob', { enabled: true, timezone: 'Asia/Tokyo' });
    const [broken, theirs, ...rest] = await list();
    expect(broken!.error).to.contain('swarm.cronjob.replicas=two');
    expect(theirs).to.include({ service: 'theirs', overlap: 'replace', nextAt: '2026-03-01T15:00:00Z' });
    expect(rest).to.deep.equal([]);
    expect((await create('refused', { ...labels, 'swarm.cronjob.schedule': 'daily' })).status).to.equal(400);
    await api.call('PUT', '/enxame/v1/cron/swarm-cronjob', { enabled: false });
    expect(await list()).to.deep.equal([]);
  });

  it('starts one of two concurrent runs when overlapping ones are skipped', async () => {
    await create('backup', { 'enxame.cron': '@daily' });
    const answers = await Promise.all([1, 2].map(() => api.call('POST', '/enxame/v1/cron/backup/runs')));
    expect(answers.map(({ status }) => status).sort()).to.deep.equal([201, 409]);
    expect((await api.call('POST', '/enxame/v1/cron/theirs/runs')).status).to.equal(400);
  });

  it('warns about days that crontab reads differently', async () => {
    const cases = {
      '*/2 * mon': true,
      '1 * */2': true,
      '1-31/2 * mon': false,
      '*/2 * *': false,
      '*/1 * mon': false,
    };
    for (const [at, [days, warns]] of Object.entries(cases).entries()) {
      const { status, body } = await create(`days-${at}`, { 'enxame.cron': `0 0 ${days}` });
      expect([status, JSON.stringify(body).includes('crontab would')], days).to.deep.equal([201, warns]);
    }
  });
});
