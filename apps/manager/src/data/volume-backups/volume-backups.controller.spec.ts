import { backupTargets, targetId } from '#libs/restic';
import type { NodeId } from '#libs/model';
import { backupRecords, volumeHomes } from '#libs/orchestrator';
import { expect } from 'chai';
import { TokenApi } from '../../access/tokens/testing/token-api.js';

describe('volume backups with API tokens', () => {
  let api: TokenApi;
  before(async () => {
    api = await new TokenApi().start();
    const lastDrill = { atMs: 0, result: 'failed', detail: 'exited\nhunter2' } as const;
    await api.local.store.propose([
      backupTargets.put({ id: targetId, address: '/backups', variables: {}, recoveryKey: 'key' }),
      ...['shop_data', 'blog_data'].flatMap((id) => [
        backupRecords.put({ id, target: '/backups', lastDrill }),
        volumeHomes.put({
          id,
          pinnedBy: [],
          hasData: true,
          node: { id: 'gone' as NodeId, hostname: 'gone' },
        }),
      ]),
    ]);
  });
  after(() => api.close());

  it('limits a deployer to the volumes of its stack', async () => {
    const token = await api.token('deployer', { stacks: ['shop'] });
    const { body } = await api.local.call('POST', '/enxame/v1/volumes/blog_data/backup');
    const cases: [number, string, object?][] = [
      [202, 'POST volumes/shop_data/backup'],
      [403, 'POST volumes/blog_data/backup'],
      [403, 'GET volumes/blog_data/backup/plan'],
      [403, 'POST volumes/blog_data/drill'],
      [403, 'GET volumes/blog_data/backups'],
      [403, 'GET volumes/blog_data/data'],
      [403, 'POST volumes/blog_data/backup-file?path=a'],
      [403, 'PUT volumes/blog_data/backups/abcd/keep', { isKept: false }],
      [403, 'POST volume-restores', { volumes: ['blog_data'], undo: true }],
      [409, 'POST volume-restores', { volumes: ['shop_data'], undo: true }],
      [403, 'DELETE volumes/blog_data/operations'],
      [404, `GET volume-operations/${(body as { id: string }).id}`],
      [403, 'POST volume-restores', { volumes: ['shop_data', 'blog_data'] }],
      [403, 'POST volume-restores', { volumes: ['blog_data'], as: 'shop_copy' }],
      [403, 'POST volume-restores', { volumes: ['shop_data'], as: 'blog_copy' }],
      [400, 'POST volume-restores', { volumes: ['shop_data/sub'] }],
    ];
    for (const [status, line, request] of cases)
      expect((await api.call(token, line.replace(' ', ' /enxame/v1/'), request)).status, line).to.equal(
        status,
      );
    expect((await api.call(token, 'GET /enxame/v1/volume-backups')).text)
      .to.contain('hunter2')
      .and.not.contain('blog');
  });

  it('shows a viewer no output of a command, and lets it start nothing', async () => {
    const token = await api.token('viewer');
    expect((await api.call(token, 'GET /enxame/v1/volume-backups')).text)
      .to.contain('exited')
      .and.not.contain('hunter2');
    expect((await api.call(token, 'POST /enxame/v1/volumes/shop_data/backup')).status).to.equal(403);
  });
});
