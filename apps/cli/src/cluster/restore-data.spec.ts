import { expect } from 'chai';
import { chooseBackup } from './restore-data.js';

const timeOf = (hour: number): string => new Date(hour * 3_600_000).toISOString();
const backupsAt = (hours: readonly number[], kind = 'files') =>
  hours.map((hour) => ({ hour, kind, at: timeOf(hour) }));

describe('the backup that a restored cluster gets of a volume', () => {
  for (const [title, other, limit, chosen] of [
    ['is the latest', [2, 4, 6], undefined, 6],
    ["is the one before, if the upload of the service's other volume was cut off", [2, 4], undefined, 4],
    ['ignores a volume that was backed up separately', [3, 5], undefined, 6],
    ['ignores a volume without backups', [], undefined, 6],
    ['is not newer than --at', [2, 4, 6], timeOf(5), 4],
    ['does not exist before the first one', [2], timeOf(1), undefined],
  ] as const)
    it(title, () => {
      expect(chooseBackup(backupsAt([2, 4, 6]), [backupsAt(other)], limit)?.hour).to.equal(chosen);
    });

  it('is the latest dump, if the service changed from snapshots to dumps', () => {
    const backups = [...backupsAt([2]), ...backupsAt([4, 6], 'command')];
    expect(chooseBackup(backups, [backupsAt([2])])?.hour).to.equal(6);
    expect(chooseBackup(backups, [backupsAt([2])], timeOf(3))?.hour).to.equal(2);
  });
});
