/**
 * Simulates a power cut at every step of every write that a node makes. The node must start again, with everything that
 * it had acknowledged.
 */
import { PowerCuts, quickPlace } from '#libs/files/testing';
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { writers } from './writers.js';

const versions = [1, 2, 3];

/** These source files write data that the node does not need at its next start. */
const elsewhere: Record<string, string> = {
  'apps/agent/src/engine/standbys/standby-store.ts': 'the mark of a reboot, read only at a promotion',
  'apps/agent/src/engine/standbys/standby-folder.ts':
    'a standby, read only at its next round or promotion; standbys.system.spec.ts replays its journal',
  'apps/agent/src/engine/system/engine-id.ts': 'an id that any other can stand for',
  'apps/cli/src/cluster/backup.ts': 'a backup, where its user wants it',
  'apps/cli/src/cluster/backup-destination.ts': 'backups',
  'apps/cli/src/cluster/restore.ts': 'a folder that no node starts on before it is whole',
  'apps/cli/src/cluster/restore-from.ts': 'the progress of a restore, which only that command reads',
  'apps/cli/src/dev/cluster-index.ts': 'local clusters for development',
  'apps/cli/src/dev/supervisor.ts': 'local clusters for development',
  'apps/manager/src/problems/alerts/quorum-alarm.ts':
    'which quorum alerts were sent; a missing file counts as none',
  'apps/manager/src/data/backup/restore-isolation.ts': 'what a restored manager would find out again',
  'libs/network/src/kernel/encrypted-links.ts': 'keys that the other nodes learn with the next session',
  'libs/network/src/kernel/local-network.ts': 'a subnet that any other can stand for',
};

describe('a node that loses power starts again with', () => {
  for (const [name, { mayBeLost, open }] of Object.entries(writers)) {
    it(`${name}, after a cut at every step`, async () => {
      const stateDir = mkdtempSync(join(quickPlace, 'enxame-life-'));
      try {
        const cuts = new PowerCuts(stateDir);
        await cuts.record(async () => {
          const writer = open(stateDir);
          for (const version of versions) {
            await writer.write(version);
            if (mayBeLost === undefined) cuts.acknowledge(String(version));
          }
        });
        await cuts.each(
          async ({ folder, acknowledged }) => {
            expect(await open(folder).find()).to.be.at.least(acknowledged.length);
          },
          { perStep: 2 },
        );
      } finally {
        rmSync(stateDir, { recursive: true });
      }
    });
  }

  it('the files of every writer in the code, all of which are listed here', () => {
    const root = fileURLToPath(new URL('../../..', import.meta.url));
    const found = execFileSync(
      'git',
      [
        'grep',
        '-lE',
        "import .*(replaceDurably|WriteBehind).* from '#libs/files'",
        '--',
        'apps/*.ts',
        'libs/*.ts',
      ],
      { cwd: root, encoding: 'utf8' },
    );
    const written = found.split('\n').filter((file) => file !== '' && !file.endsWith('.spec.ts'));
    const known = [...Object.values(writers).map(({ source }) => source), ...Object.keys(elsewhere)];
    expect(written.filter((file) => !known.includes(file))).to.deep.equal([]);
  });
});
