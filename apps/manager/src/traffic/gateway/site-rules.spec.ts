import type { ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { openTestApi, smallCluster } from '../../api/testing/test-api.js';

describe('the middlewares of a Traefik router', () => {
  const router = {
    'traefik.enable': 'true',
    'traefik.http.routers.web.rule': 'Host(`a.test`)',
    'traefik.http.services.web.loadbalancer.server.port': '80',
  };
  const label = 'traefik.http.routers.web.middlewares';
  const middlewares = {
    'traefik.http.middlewares.office.ipallowlist.sourcerange': '10.0.0.0/8',
    'traefik.http.middlewares.small.compress': 'true',
  };
  const specOf = (Labels: object): ServiceSpec => ({
    Name: 'web',
    TaskTemplate: { ContainerSpec: { Image: 'demo:1' } },
    Labels: { ...Labels },
  });

  for (const [used, sent, status] of [
    ['office', router, 400],
    ['office', { ...router, [label]: '' }, 200],
    ['office', {}, 200],
    ['small', router, 200],
  ] as const)
    it(`${used}, then ${Object.keys(sent).length} labels: ${status}`, async () => {
      const api = await openTestApi(await smallCluster());
      try {
        await api.call('PATCH', '/enxame/v1/gateway', { traefikLabels: true });
        await api.call('POST', '/services/create', specOf({ ...router, ...middlewares, [label]: used }));
        const { version } = api.store.view().serviceByName('web')!;
        const reply = await api.call('POST', `/services/web/update?version=${version}`, specOf(sent));
        expect(reply.status, JSON.stringify(reply.body)).to.equal(status);
      } finally {
        await api.close();
      }
    });
});
