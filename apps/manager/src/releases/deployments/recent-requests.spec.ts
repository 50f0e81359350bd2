import type { NodeId, TrafficReport } from '#libs/model';
import { expect } from 'chai';
import { RecentRequests } from './recent-requests.js';
import { Stage } from './testing/stage.js';

describe("a site's errors beside a worker that waits for its restart", () => {
  for (const [tag, isExcuse] of [
    ['done', false],
    ['crash', true],
  ] as const)
    it(`${isExcuse ? 'may be' : 'are not'} due to that worker if its image is "${tag}"`, () => {
      const stage = new Stage();
      const { world } = stage;
      for (const line of ['deploy m:1 p:1,site', 'run 30', 'deploy m:1 p:slow,site', 'run 1'])
        stage.run(line);
      const { id, spec } = world.view.serviceByName('shop_m')!;
      const TaskTemplate = { ContainerSpec: { Image: `demo:${tag}` }, RestartPolicy: { Delay: 3_600e9 } };
      world.updateService(id, { ...spec, TaskTemplate });
      world.runFor(60_000);
      const [site, requests] = [world.view.serviceByName('shop_p')!, new RecentRequests(0)];
      const traffic = { open: 0, held: 0, revisions: {}, routes: { site: { requests: 9, errors: 9 } } };
      requests.add(
        world.view,
        'n1' as NodeId,
        { services: { [site.id]: traffic } } as unknown as TrafficReport,
        world.nowMs,
      );
      expect(requests.of(world.view, site, world.nowMs).recent[0]!.isBesideOutage).to.equal(isExcuse);
    });
});

describe("the gateway's own redirects", () => {
  it('are no successes of the site', () => {
    const stage = new Stage();
    for (const line of ['deploy web:1,site', 'run 15']) stage.run(line);
    const { view, nowMs } = stage.world;
    const [site, requests] = [view.serviceByName('shop_web')!, new RecentRequests(0)];
    const routes = { site: { requests: 30, errors: 5, redirected: 25 } };
    const report = { services: { [site.id]: { open: 0, held: 0, revisions: {}, routes } } };
    requests.add(view, 'n1' as NodeId, report as unknown as TrafficReport, nowMs);
    expect(requests.of(view, site, nowMs).recent[0]).to.include({ requests: 5, errors: 5 });
  });
});

describe('errors from before an undo', () => {
  for (const [undo, count] of [
    [['undo'], 1],
    [['undo data=yes', 'data stop', 'run 3', 'data done'], 0],
  ] as const)
    it(`${count > 0 ? 'count' : 'do not count'} after "${undo[0]}"`, () => {
      const stage = new Stage();
      const deploy = (tag: string): string => `deploy db:${tag},volume web:1,site`;
      for (const line of [deploy('1'), 'run 15', `${deploy('2')} snapshot=yes`, 'data done', 'run 15'])
        stage.run(line);
      const { world } = stage;
      const [site, requests] = [() => world.view.serviceByName('shop_web')!, new RecentRequests(0)];
      const routes = { site: { requests: 2, errors: 2 } };
      const report = { services: { [site().id]: { open: 0, held: 0, revisions: {}, routes } } };
      requests.add(world.view, 'n1' as NodeId, report as unknown as TrafficReport, world.nowMs);
      for (const line of [...undo, 'run 3']) stage.run(line);
      expect(requests.of(world.view, site(), world.nowMs).recent).to.have.length(count);
    });
});
