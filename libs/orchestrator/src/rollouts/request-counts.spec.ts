import { emptyTraffic, type ServiceId } from '#libs/model';
import { viewOf, withChanges } from '#libs/store';
import { expect } from 'chai';
import { comparisonOf, countRequests } from './request-counts.js';

describe("a canary's request counts", () => {
  it('leave out a version that was rolled back and still drains', () => {
    const rollout = { revisionId: 'next', windowMs: 1 };
    const spec = { Name: 'web', TaskTemplate: {} };
    const view = viewOf({
      services: [{ id: 'web', revisionId: 'next', previousRevisionId: 'stable', spec, rollout }] as never,
    });
    const service = view.services.get('web' as ServiceId)!;
    const served = (requests: number, errors: number) => ({ ...emptyTraffic(), requests, errors });
    const changes = countRequests(view, service, [
      { stable: served(9, 0), failed: served(5, 5), next: served(1, 0) } as never,
    ]);
    const counted = withChanges(view, changes, { index: view.index + 1, atMs: 0 });
    const { old, new: newer } = comparisonOf(counted, service);
    expect([old.requests, old.errors, newer.requests]).to.deep.equal([9, 0, 1]);
  });
});
