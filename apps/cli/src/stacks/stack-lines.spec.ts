import { expect } from 'chai';
import type { Deployment, Step } from './deployments.js';
import { cancelResult, dataAdvice, evidenceLines, historyLines, undoPlanLines } from './stack-lines.js';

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
    expect(line).to.include('The secret e_users gets new content.');
  });

  it('lists every deployment of a long history, with the newest last', () => {
    const row = {
      state: 'succeeded',
      author: 'root',
      startedAt: '2026-01-01T00:00:00Z',
      steps: [],
      notes: [],
    };
    const numbers = Array.from({ length: 55 }, (_, index) => index + 1);
    const lines = historyLines(numbers.map((number) => ({ ...row, number }) as unknown as Deployment));
    expect(lines.slice(1).map((line) => Number.parseInt(line, 10))).to.deep.equal(numbers);
  });
});

describe('the evidence of a deployment', () => {
  it('takes one short line for each kind', () => {
    const many = Array.from({ length: 300 }, (_, index) => ({ name: `w${index}`, evidence: 'ran' }));
    const steps = [
      ...many,
      { name: 'db' },
      { name: 'web', evidence: 'visited' },
      { name: 'api', evidence: 'checked' },
    ];
    expect(evidenceLines(steps as Step[], String)).to.deep.equal([
      'Checked: api',
      'Visited: web',
      'Only ran: w0, w1, w2, w3, w4, w5, w6, w7 and 292 more. To add a check, set a healthcheck or a label such as enxame.check=/health',
    ]);
  });
});

describe("an undo's output", () => {
  it('marks the consequences among the notes of its plan', () => {
    const target = { stack: 'e', number: 1, author: 'root', startedAt: '2026-01-01T00:00:00Z' };
    const plan = { target, steps: [], stops: [], notes: ['harmless', 'down'], consequences: ['down'] };
    const lines = undoPlanLines(plan as unknown as Parameters<typeof undoPlanLines>[0]);
    expect(lines.slice(1)).to.deep.equal(['harmless', '! down']);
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
    expect([dataAdvice(migrated, [clean, migrated]), dataAdvice(migrated, [migrated])]).to.deep.equal([
      'To return to the last version that succeeded, and to its data, run: enxame stack undo e --with-data',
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
});

describe("a cancel's output", () => {
  const cases: [Step['action'], Step['state'], boolean][] = [
    ['update', 'done', true],
    ['update', 'failed', true],
    ['update', 'cancelled', false],
    ['update', 'rolled-back', false],
    ['update', 'skipped', false],
    ['keep', 'done', false],
  ];
  for (const [action, state, stays] of cases)
    it(`${stays ? 'names' : 'leaves out'} a step to ${action} that is ${state}`, () => {
      const step = { kind: 'service', name: 'web', action, state } as Step;
      expect(cancelResult({ stack: 'shop', steps: [step] })).to.equal(
        stays
          ? `These changes stay: ${action} web. To take them back, run: enxame stack undo shop`
          : 'No change had finished.',
      );
    });

  it('warns that the work of a stopped job stays', () => {
    const step = {
      kind: 'service',
      name: 'migrate',
      action: 'create',
      state: 'cancelled',
      isJob: true,
    } as Step;
    expect(cancelResult({ stack: 'shop', steps: [step] }, true)).to.match(
      /^What the stopped job has changed stays/,
    );
  });
});
