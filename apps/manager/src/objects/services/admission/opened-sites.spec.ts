import { expect } from 'chai';
import { openTestApi, smallCluster, type TestApi } from '../../../api/testing/test-api.js';

describe("a site's allow list", () => {
  const router = (name: string, middlewares?: string, rule = 'Host(`a.test`)') => ({
    'traefik.enable': 'true',
    [`traefik.http.routers.${name}.rule`]: rule,
    'traefik.http.services.web.loadbalancer.server.port': '80',
    ...(middlewares && {
      [`traefik.http.routers.${name}.middlewares`]: middlewares,
      'traefik.http.middlewares.office.ipallowlist.sourcerange': '10.0.0.0/8',
      'traefik.http.middlewares.small.compress': 'true',
    }),
  });
  const site = { 'enxame.http': 'a.test:80' };
  const privateSite = { ...site, 'enxame.http.allow': '10.0.0.0/8' };
  const admin = router('admin', 'office', 'Host(`a.test`) && PathPrefix(`/admin`)');
  const posts = router('posts', undefined, 'Host(`a.test`) && Method(`POST`)');
  const first = { 'traefik.http.routers.web.priority': '999', 'traefik.http.routers.web.tls': 'true' };
  const pattern = 'HostRegexp(`^a[.]test$`)';
  let api: TestApi;

  const write = (Labels: object, query = '') => {
    const { version } = api.store.view().serviceByName('web') ?? {};
    const path = version === undefined ? 'create' : `web/update?version=${version}${query}`;
    return api.call('POST', `/services/${path}`, {
      Name: 'web',
      TaskTemplate: { ContainerSpec: { Image: 'demo:1' } },
      Labels,
    });
  };
  beforeEach(async () => {
    api = await openTestApi(await smallCluster());
    await api.call('PATCH', '/enxame/v1/gateway', { traefikLabels: true });
  });
  afterEach(() => api.close());

  for (const [what, before, after, status] of [
    ['its middleware is left out', router('web', 'office'), router('web'), 400],
    ['its router is renamed', router('web', 'office'), router('www', 'small'), 400],
    ["its route moves to Enxame's labels", router('web', 'office'), site, 400],
    ["its route moves to Traefik's labels", privateSite, router('web'), 400],
    ['a wider route gets its path', { ...router('web'), ...admin }, router('web'), 400],
    [
      "its router's label is misspelt",
      router('web', 'office'),
      { ...router('web'), 'traefik.http.routers.web.middleware': 'office' },
      400,
    ],
    [
      'an open route for HTTPS is added',
      router('web', 'office'),
      { ...router('web', 'office'), ...site },
      400,
    ],
    [
      'an open router outranks it',
      { ...router('web'), ...admin },
      { ...router('web'), ...admin, ...first },
      400,
    ],
    ['its rule becomes a pattern', router('web', 'office'), router('web', undefined, pattern), 400],
    ['its pattern becomes a name', router('web', 'office', pattern), site, 400],
    [
      'it is left out beside an open condition',
      { ...router('web', 'office'), ...posts },
      { ...router('web'), ...posts },
      400,
    ],
    [
      'a narrower condition is opened',
      router('web', 'office'),
      { ...router('web', 'office'), ...posts },
      200,
    ],
    [
      'a narrower path is opened',
      router('web', 'office'),
      { ...router('web', 'office'), ...router('hook', undefined, 'Host(`a.test`) && Path(`/hook`)') },
      200,
    ],
    ['a password file is still to come', privateSite, { ...privateSite, 'enxame.http.auth': 'users' }, 200],
    ['it moves with its route', router('web', 'office'), privateSite, 200],
    ['it is turned off', router('web', 'office'), { ...router('web'), 'enxame.http.allow': 'off' }, 200],
    ['the site ends', router('web', 'office'), {}, 200],
    ['there was none', router('web', 'small'), router('web'), 200],
    ['it stays beside an open route', { ...router('web'), ...admin }, { ...router('www'), ...admin }, 200],
  ] as const)
    it(`${status === 200 ? 'allows' : 'refuses'} an update in which ${what}`, async () => {
      await write(before);
      const reply = await write(after);
      expect(reply.status, JSON.stringify(reply.body)).to.equal(status);
    });

  for (const [what, earlier, present] of [
    ['a middleware', router('web'), router('web', 'office')],
    ['another kind of route', router('web'), privateSite],
    ['the route that wins', { ...site, ...router('web'), ...first }, privateSite],
  ] as const)
    it(`stays in a rollback, as ${what}`, async () => {
      await write(earlier);
      await write(present);
      expect((await write(present, '&rollback=previous')).status).to.equal(200);
      expect(api.store.view().serviceByName('web')!.spec.Labels).to.deep.equal(present);
    });
});
