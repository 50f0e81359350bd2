import type { ServiceId } from '#libs/model';
import { expect } from 'chai';
import { HeldRequests, unavailable } from './held-requests.js';

describe('held requests', () => {
  const [web, other] = ['web', 'other'] as [ServiceId, ServiceId];
  const setUp = (waitMsMax: number, replacementWaitMsMax = 240_000) => {
    const ready = new Set<ServiceId>();
    const counts: string[] = [];
    const held = new HeldRequests({
      verdict: async (serviceId, entrance) =>
        ready.has(serviceId) && entrance === 'site' ? { isAllowed: true } : undefined,
      counted: (serviceId, count) => counts.push(`${serviceId} ${count}`),
      isBeingReplaced: (serviceId) => serviceId === other,
      limits: { perServiceMax: 2, totalMax: 3, waitMsMax, replacementWaitMsMax },
    });
    return { held, ready, counts };
  };

  it('are counted at once, limited in number, and pass when their service is ready', async () => {
    const { held, ready, counts } = setUp(60_000);
    const [first, second, third, fourth, fifth] = [web, web, web, other, other].map((id) =>
      held.hold(id, 'site'),
    );
    expect(counts).to.deep.equal(['web 1', 'web 2', 'other 1']);
    expect([await third, await fifth]).to.deep.equal([unavailable, unavailable]);
    ready.add(web);
    expect([await first, await second]).to.deep.equal([{ isAllowed: true }, { isAllowed: true }]);
    held.stop();
    expect(await fourth).to.equal(unavailable);
    expect(counts.slice(3)).to.deep.equal(['web 1', 'web 0', 'other 0']);
  });

  it("pass while the service's other entrances keep waiting", async () => {
    const { held, ready, counts } = setUp(60_000);
    const [stuck, passing] = [held.hold(web, 'wrong port'), held.hold(web, 'site')];
    ready.add(web);
    expect(await passing).to.deep.equal({ isAllowed: true });
    expect(counts.at(-1)).to.equal('web 1');
    held.stop();
    expect(await stuck).to.equal(unavailable);
  });

  it('wait longer while the only task is replaced, but not forever', async () => {
    const { held, ready } = setUp(5);
    const patient = held.hold(other, 'site');
    expect(await held.hold(web, 'site')).to.equal(unavailable);
    ready.add(other);
    expect(await patient).to.deep.equal({ isAllowed: true });
    expect(await setUp(5, 10).held.hold(other, 'site')).to.equal(unavailable);
  });

  it('get 503 with Retry-After when they time out', async () => {
    const { held, counts } = setUp(5);
    const verdict = await held.hold(web, 'site');
    expect(verdict.isAllowed ? [] : [verdict.status, verdict.headers?.[0]]).to.deep.equal([
      503,
      ['retry-after', '5'],
    ]);
    expect(counts).to.deep.equal(['web 1', 'web 0']);
  });
});
