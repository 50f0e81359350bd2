import type { StoreEvent } from '#libs/model';
import { backupRecords, volumeMoves } from '#libs/orchestrator';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { backupOperations } from '../../data/volume-backups/tables.js';
import { describeChanges } from './describe-changes.js';

/** The events of a row that goes through these states and is then deleted. */
function story(table: string, row: object, states: (string | object)[]): string[] {
  const rows = [
    ...states.map((state) => ({ ...row, ...(typeof state === 'string' ? { state } : state) })),
    undefined,
  ];
  const changes = rows.map((after, index) => ({ table, id: 'data', before: rows[index - 1], after }));
  return describeChanges({ index: 1, atMs: 0, changes } as unknown as StoreEvent, viewOf({})).map(
    ({ level, message, details = [] }) => [level, message, ...details].join(' | '),
  );
}

describe('events about volumes', () => {
  it('report when a move starts and how it ends, but not its progress', () => {
    const move = { id: 'data', from: { hostname: 'a' }, to: { hostname: 'b' }, error: 'disk full' };
    const states = ['copying', 'failed', 'copying', 'copying', 'stopping', 'verifying', 'done', 'done'];
    expect(story(volumeMoves.name, move, states)).to.deep.equal([
      'info | The move of volume data from a to b started.',
      'problem | The move of volume data from a to b failed. | disk full',
      'info | The move of volume data from a to b started.',
      'info | The move of volume data from a to b is complete.',
    ]);
  });

  it('report each backup and drill once, and keep reasons out of the message', () => {
    const lastBackup = { atMs: 2 };
    const states = [
      { failure: { atMs: 1, error: 'no such bucket' } },
      { lastBackup },
      { lastBackup, lastDrill: { atMs: 3, result: 'failed', detail: 'unhealthy' } },
      { lastBackup, lastDrill: { atMs: 4, result: 'restored' } },
    ];
    expect(story(backupRecords.name, { id: 'data' }, states)).to.deep.equal([
      'problem | A backup of volume data failed. | no such bucket',
      'info | Volume data was backed up.',
      'problem | A drill of volume data failed. | unhealthy',
      'info | A drill of volume data restored the files, but started nothing.',
    ]);
  });

  it('name the backup that was restored', () => {
    const backups = [{ volume: 'data', into: 'copy', at: '2026-03-01T03:00:00Z' }];
    const restore = { kind: 'restore', volumes: ['data'], restore: { backups } };
    expect(story(backupOperations.name, restore, ['running', 'swapping', 'done'])).to.deep.equal([
      'info | A restore of volume data into copy from the backup of 2026-03-01T03:00:00Z succeeded.',
    ]);
  });
});
