import { expect } from 'chai';
import { undoPlanLines, undoResult } from './stack-lines.js';

describe("an undo's output", () => {
  it('says that the stack is back only if its images are known', () => {
    expect(undoResult({ restores: 6, notes: ['Network n is created again.'] })).to.equal(
      'is back at deployment 6',
    );
    expect(
      undoResult({ restores: 6, notes: ['No digest was recorded for shop_web (app:latest).'] }),
    ).to.equal('has the specs of deployment 6 again, but perhaps not its images');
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
