import { expect } from 'chai';
import type { Deployment, Step } from './deployments.js';
import { cancelResult, dataAdvice, historyLines, undoPlanLines, undoResult } from './stack-lines.js';

describe("a stack's history", () => {
  it('marks the changes that were not made', () => {
    const steps = [
      ['front', 'create', 'failed'],
      ['site', 'remove', 'skipped'],
      ['e_data', 'restore', 'cancelled', 'volume'],
    ].map(([name, action, state, kind = 'service']) => ({ kind, name, action, state, changes: [] }));
    const row = { stack: 'e', number: 3, state: 'failed', author: 'root', startedAt: '2026-01-01T00:00:00Z' };
    const lines = historyLines([{ ...row, steps, notes: [] } as unknown as Deployment]);
    expect(lines.slice(1, 4).map((line) => line.split(/ {2,}/).at(-1))).to.deep.equal([
      'front: create',
      'site: remove, skipped',
      'volume e_data: restore, cancelled',
    ]);
  });

  it('shows a new password that changed no service', () => {
    const row = {
      number: 2,
      state: 'succeeded',
      author: 'root',
      startedAt: '2026-01-01T00:00:00Z',
      steps: [],
    };
    const [, line] = historyLines([
      { ...row, notes: ['The secret e_users gets new content.'] } as unknown as Deployment,
    ]);
    expect(line).to.include('secret e_users: update');
  });

  it('marks a version that was found failing', () => {
    const row = { number: 2, kind: 'existing', state: 'succeeded', author: 'unknown', hasFailedLater: true };
    const [, line] = historyLines([{ ...row, startedAt: '2026-01-01T00:00:00Z' } as Deployment]);
    expect(line).to.include('succeeded, but found failing');
  });
});

describe("an undo's output", () => {
  it('says that the stack is back only if its images are known', () => {
    expect(undoResult({ restores: 6, notes: ['Network n is created again.'] })).to.equal(
      'is back at deployment 6',
    );
    expect(
      undoResult({ restores: 6, notes: ['No digest was recorded for shop_web (app:latest).'] }),
    ).to.equal('has the specs of deployment 6 again, but perhaps not its images');
  });

  it('marks the consequences among the notes of its plan', () => {
    const target = { stack: 'e', number: 1, author: 'root', startedAt: '2026-01-01T00:00:00Z' };
    const plan = { target, steps: [], stops: [], notes: ['harmless', 'down'], consequences: ['down'] };
    const lines = undoPlanLines(plan as unknown as Parameters<typeof undoPlanLines>[0]);
    expect(lines.slice(1)).to.deep.equal(['harmless', '! down']);
  });

  it('says so if the data may have later migrations', () => {
    const notes = [
      'The snapshot already has what job m did in deployment 2, so the data may not fit deployment 1.',
    ];
    expect(undoResult({ restores: 1, notes })).to.equal(
      'is back at deployment 1, but its data may have later migrations',
    );
  });

  it("offers and lists a snapshot as a deployment's data only if it has no later changes", () => {
    const time = '2026-01-01T00:00:00Z';
    const [clean, migrated] = [undefined, [2]].map((changedBy) => {
      const snapshot = { takenAt: time, dataOf: 1, changedBy, copies: [] };
      return {
        stack: 'e',
        number: 3,
        state: 'failed',
        author: 'root',
        startedAt: time,
        steps: [],
        notes: [],
        snapshot,
      };
    }) as unknown as [Deployment, Deployment];
    expect([...dataAdvice(migrated, [clean, migrated]), ...dataAdvice(migrated, [migrated])]).to.deep.equal([
      'To bring its data back too, run: enxame stack undo e --with-data',
      'The snapshot is from after deployment 2, which may have migrated the data. To see the choices, run: enxame stack undo e --with-data --dry-run',
    ]);
    expect(
      historyLines([clean, migrated])
        .slice(-2)
        .map((line) => line.split('UTC, ')[1]),
    ).to.deep.equal([
      'the data of deployment 1: ',
      'from after deployment 2, which may have migrated the data: ',
    ]);
  });

  it('names the snapshot from before a release that has failed since its success', () => {
    const history = [
      { number: 1, state: 'succeeded' },
      { number: 2, state: 'succeeded', hasFailedLater: true, snapshot: { dataOf: 1 } },
      { number: 3, state: 'failed', stack: 'e', snapshot: { dataOf: 2 } },
    ] as Deployment[];
    expect(dataAdvice(history[2]!, history)).to.deep.equal([
      'To bring its data back too, run: enxame stack undo e --with-data --to 1',
    ]);
  });

  it('tells a service that is only stopped from one that is removed', () => {
    const plan = {
      target: { stack: 'shop', number: 1, startedAt: '2026-01-01T00:00:00Z', author: 'root' },
      steps: ['shop_db', 'shop_d'].map((name) => ({ kind: 'service', name, action: 'remove', changes: [] })),
      notes: ['Service shop_db is stopped instead of removed, so that its anonymous volumes stay.'],
      stops: [],
    };
    const rows = undoPlanLines(plan as never).slice(1, 3);
    expect(rows.map((row) => row.trim().split(/ +/))).to.deep.equal([
      ['db', 'stop'],
      ['d', 'remove'],
    ]);
  });
});

describe("a cancel's output", () => {
  const cases: [Step['action'], Step['state'], string, boolean][] = [
    ['update', 'done', '1/1 running', true],
    ['update', 'cancelled', 'cancelled', true],
    ['update', 'cancelled', 'cancelled; cannot roll back: the network was removed', true],
    ['update', 'failed', 'a task failed', true],
    ['create', 'cancelled', 'cancelled; it is stopped until the next deployment', true],
    ['recreate', 'cancelled', 'cancelled; it never started, and was removed', true],
    ['create', 'cancelled', 'cancelled; it never started, and was removed', false],
    ['update', 'cancelled', 'cancelled; the update is rolled back', false],
    ['recreate', 'cancelled', 'cancelled; the update is rolled back', false],
    ['update', 'skipped', '', false],
    ['keep', 'cancelled', 'cancelled', false],
  ];
  for (const [action, state, text, stays] of cases)
    it(`${stays ? 'names' : 'leaves out'} a step to ${action} that is ${state}: ${text}`, () => {
      const step = { kind: 'service', name: 'web', action, state, text } as Step;
      expect(cancelResult({ stack: 'shop', steps: [step] })).to.equal(
        stays
          ? `These changes stay: ${action} web. To take them back, run: enxame stack undo shop`
          : 'No service stays changed.',
      );
    });

  it('does not count on a rollback that has not arrived', () => {
    const since = ['Service shop_web is still being rolled back.'];
    expect(cancelResult({ stack: 'shop', steps: [], since })).to.contain('Once the rollbacks succeed');
  });
});
