import type { Plan } from '#libs/compose';
import { expect } from 'chai';
import { snapshotAdvice, snapshotRefusal } from './snapshot-advice.js';

describe('the advice about a snapshot', () => {
  const service = (key: string, field: string | undefined, spec: object = {}, Mounts: object[] = []) => ({
    service: { key },
    action: field === undefined ? 'unchanged' : 'update',
    differences: field === undefined ? [] : [{ field }],
    spec: { TaskTemplate: { ContainerSpec: { Mounts } }, ...spec },
  });
  const db = (field?: string, spec?: object) => service('db', field, spec, [{ Source: 'shop_db' }]);
  const job = (field?: string, Labels = {}) =>
    service('migrate', field, { Mode: { ReplicatedJob: {} }, Labels });
  const labelled = db(undefined, { Labels: { 'enxame.snapshot': 'true' } });
  const pinned = { ...db('image'), keepsImage: true };
  const advice = (services: { action: string }[], asked?: boolean, state = 'kept'): string | undefined => {
    const plan = { services, data: [{ kind: 'volume', name: 'shop_db', state }] } as unknown as Plan;
    return snapshotAdvice(
      plan,
      asked,
      services.some(({ action }) => action !== 'unchanged'),
    )[0]?.split(',')[0];
  };

  it('suggests one for a migration, or for a new image of a service with data', () => {
    expect([advice([db(), job('image')]), advice([db('image'), job()])]).to.deep.equal([
      'Job migrate will run',
      'Service db gets another image',
    ]);
  });

  it('is silent if no data is at risk, or the user has declined', () => {
    expect([
      advice([db('env A'), job(), service('web', 'image')]),
      advice([db(), job('image', { 'enxame.cron': '@daily' })]),
      advice([db('image')], undefined, 'new'),
      advice([db('image')], false),
      advice([labelled]),
      advice([pinned]),
    ]).to.deep.equal(Array(6).fill(undefined));
  });

  it('announces the one that the flag or the label asks for', () => {
    expect([advice([db()], true), advice([labelled, job('image')])]).to.deep.equal(
      Array(2).fill('A snapshot of the pinned volumes is taken first.'),
    );
  });

  it('refuses one that would miss the files of a volume that no service has used', () => {
    const refusal = (services: object[], asked?: boolean, state = 'found') => {
      const data = [{ kind: 'volume', name: 'shop_db', state, nodes: ['n2'] }];
      return snapshotRefusal({ services, data } as unknown as Plan, asked, true);
    };
    for (const text of [refusal([db()], true), refusal([labelled])])
      expect(text).to.include('enxame volume use shop_db --on n2');
    const reader = service('web', 'image', {}, [{ Source: 'shop_db', ReadOnly: true }]);
    expect([
      refusal([db()]),
      refusal([labelled], false),
      refusal([reader], true),
      refusal([db()], true, 'kept'),
      refusal([db()], true, 'new'),
    ]).to.deep.equal(Array(5).fill(undefined));
  });

  it('names the data that the snapshot leaves out', () => {
    const data = [
      { kind: 'volume', name: 'db', state: 'kept' },
      { kind: 'volume', name: 'cache', state: 'kept', isPerNode: true },
      { kind: 'anonymous', name: 'web:/a', state: 'kept' },
      { kind: 'anonymous', name: 'web:/b', state: 'new' },
      { kind: 'host-path', name: '/srv/uploads', state: 'kept' },
    ];
    expect(snapshotAdvice({ services: [], data } as never, true, true)).to.deep.equal([
      'A snapshot of the pinned volumes is taken first.',
      'A snapshot covers only pinned volumes, and leaves out cache, web:/a, /srv/uploads.',
    ]);
  });
});
