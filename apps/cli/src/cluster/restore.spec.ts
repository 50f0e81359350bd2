import { unfinishedRestoreFile } from '#libs/model';
import { createRootCa, makeUnlockKey, readStorageKeys, readStoredIdentity } from '#libs/pki';
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { restore } from './restore.js';
import { backupOf, cluster } from './testing/example-backup.js';

describe('enxame restore', () => {
  let folder: string;
  let stateDir: string;
  let file: string;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-restore-'));
    stateDir = join(folder, 'node');
    file = join(folder, 'backup');
    mkdirSync(stateDir);
    writeFileSync(file, backupOf({}));
    write('config.json', { apiSocket: join(folder, 'node.sock') });
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  const write = (name: string, content: object | string): void =>
    writeFileSync(join(stateDir, name), typeof content === 'string' ? content : JSON.stringify(content));
  const words = (from = file): Promise<string> =>
    restore(from, { stateDir }).then(
      () => 'restored',
      (error: Error) => `${error.constructor.name}: ${error.message}`,
    );
  /** Whether the restore got past all earlier checks. */
  const passes = (found: string): boolean => found.endsWith('the backup contains no cluster state');

  it('rejects a backup path that is missing or is a directory', async () => {
    expect(await words(join(folder, 'none'))).to.match(/^UserError: cannot read .*none: ENOENT/);
    expect(await words(folder)).to.match(/^UserError: cannot read .*: EISDIR/);
  });

  it('rejects a directory that belongs to no node, or whose configuration is damaged', async () => {
    write('config.json', '{');
    expect(await words()).to.match(/^UserError: .*config\.json: invalid JSON/);
    rmSync(join(stateDir, 'config.json'));
    expect(await words()).to.match(/^UserError: .* is not a node's state directory/);
  });

  it('rejects the directory of a node in a cluster, but not of a node that has left it', async () => {
    write('swarm.json', { membership: { kind: 'join' } });
    expect(await words()).to.match(/already belongs to a cluster \(swarm\.json\)/);
    write('swarm.json', { membership: { kind: 'none' } });
    expect(await words()).to.satisfy(passes);
    mkdirSync(join(stateDir, 'raft'));
    expect(await words()).to.match(/already belongs to a cluster \(swarm\.json, raft\)/);
    write(unfinishedRestoreFile, '');
    expect(await words()).to.satisfy(passes);
    expect(existsSync(join(stateDir, 'raft'))).to.equal(true);
  });

  it('rejects the directory of a running node', async () => {
    const server = createServer((_request, response) => response.end());
    await new Promise<void>((resolve) => server.listen(join(folder, 'node.sock'), resolve));
    expect(await words()).to.match(/cannot restore into .* while the node is running: stop the node/);
    await new Promise((resolve) => server.close(resolve));
    expect(await words()).to.satisfy(passes);
  });

  it('says that a cluster with autolock starts locked, and seals all keys', async () => {
    write('config.json', { apiSocket: join(folder, 'node.sock'), address: '10.0.0.1', clusterPort: 2377 });
    const rootCa = await createRootCa({ nowMs: Date.now() });
    const unlockKey = makeUnlockKey(randomBytes(32));
    writeFileSync(file, backupOf({ cluster: { ...cluster, rootCa, unlockKey } }));
    const said = (await restore(file, { stateDir })).split('\n');
    expect(said).to.deep.equal([
      `Restored cluster ${cluster.id} as of 2026-01-01T00:00:00.000Z into ${stateDir}.`,
      'Start the node: it is now the only manager. Former managers must leave and rejoin.',
      'The manager starts locked: run "docker swarm unlock" with the key that was valid when the backup was made.',
      'The join tokens are those of the backup. If you had replaced them since, run "docker swarm join-token --rotate" for worker and manager.',
    ]);
    expect([readStorageKeys(stateDir)?.kind, readStoredIdentity(stateDir)?.kind]).to.deep.equal([
      'locked',
      'sealed',
    ]);

    rmSync(stateDir, { recursive: true });
    mkdirSync(stateDir);
    write('config.json', { apiSocket: join(folder, 'node.sock'), address: '10.0.0.1', clusterPort: 2377 });
    writeFileSync(file, backupOf({ cluster: { ...cluster, rootCa } }));
    expect((await restore(file, { stateDir })).split('\n')).to.deep.equal(said.toSpliced(2, 1));
    expect(readStorageKeys(stateDir)?.kind).to.equal('open');
  });
});
