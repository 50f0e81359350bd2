import { expect } from 'chai';
import { outcomeOf } from './volume-outcome.js';

describe('the outcome of a volume in a restore of the cluster', () => {
  const backup = { at: '2026-03-29T14:00:00.000Z', size: '11 B' };
  const chosen = {
    ...backup,
    backupId: 'aaaaaaaa11',
    warnings: ['a newer backup is not used'],
    loss: 'emptied',
  };

  it('reports a restore that the cluster finished after the command was interrupted, with its loss', () => {
    expect(
      outcomeOf({ name: 'up', chosen }, { restoredBackupId: 'aaaaaaaa11', isAccepted: false }),
    ).to.deep.equal({
      restored: backup,
      notes: ['A newer backup is not used.'],
      problems: ['emptied'],
    });
  });

  it("keeps a restore that it has seen, although the cluster's record went with the target's address", () => {
    const facts = { restoredBackupId: undefined, isAccepted: false };
    expect(outcomeOf({ name: 'up', chosen, restored: backup }, facts)).to.deep.include({
      restored: backup,
      problems: ['emptied'],
    });
  });

  it('stops reporting a loss that the user has accepted', () => {
    const facts = { restoredBackupId: 'aaaaaaaa11', isAccepted: true };
    expect(outcomeOf({ name: 'up', chosen, restored: backup }, facts).problems).to.deep.equal([]);
  });

  it('says that a rehearsal cannot tell whether a dump was loaded', () => {
    const facts = { restoredBackupId: undefined, isAccepted: false };
    const { notes, problems } = outcomeOf({ name: 'up', chosen, dumpFile: '/dump' }, facts, true);
    expect([notes.join().includes('cannot tell'), problems]).to.deep.equal([true, []]);
  });

  it('reports a dump until a backup shows that it was loaded', () => {
    const problems = (isAccepted: boolean): number =>
      outcomeOf({ name: 'up', chosen, dumpFile: '/dump' }, { restoredBackupId: undefined, isAccepted })
        .problems.length;
    expect([false, true].map(problems)).to.deep.equal([1, 0]);
  });

  for (const [what, progress, restoredBackupId, note] of [
    [
      'restored from another backup',
      { chosen, restored: backup },
      'bbbbbbbb22',
      'by hand, from backup bbbbbbbb',
    ],
    ['undone', { chosen, restored: backup }, '', 'was given earlier data'],
    ['forgotten after its restore had begun', { chosen }, undefined, 'was not restored from a backup'],
    ['started empty because it needs no backup', { startsEmpty: true }, undefined, 'starts empty'],
  ] as const)
    it(`does not claim a volume that was ${what}`, () => {
      const { notes, ...rest } = outcomeOf(
        { name: 'up', ...progress },
        { restoredBackupId, isAccepted: false },
      );
      expect(rest).to.deep.equal({ restored: undefined, problems: [] });
      expect(notes.join()).to.contain(note);
    });
});
