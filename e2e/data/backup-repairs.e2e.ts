/**
 * The leader's daily check, and the node's backups and drills, with real restic and a real bucket. No cluster is needed:
 * the store is in memory, and a directory stands in for the volume's snapshot.
 */
import { createApiServer } from '#libs/docker-api';
import { writerOf, type BackupJob, type DrillResult } from '#libs/model';
import { backupRecords, volumeLocations } from '#libs/orchestrator';
import {
  backupsIn,
  backupTargets,
  parseTarget,
  readAll,
  Repository,
  stateBackupOf,
  stateBackups,
  stateTags,
  targetId,
  type RepositoryAccess,
  type Target,
} from '#libs/restic';
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { backUp, type BackupDependencies } from '../../apps/agent/src/engine/volume-backups/back-up.js';
import { drill, type RestoreDependencies } from '../../apps/agent/src/engine/volume-backups/restore.js';
import { singleBackupRoutes } from '../../apps/agent/src/engine/volume-backups/single-backup-routes.js';
import type { SelfNode } from '../../apps/manager/src/api/edge/self-node.js';
import {
  MemoryStore,
  smallCluster,
  testTimeMs,
  workerId,
} from '../../apps/manager/src/api/testing/test-api.js';
import {
  checkRepository,
  dueRepository,
  RepositoryCheckLoop,
} from '../../apps/manager/src/data/backup/repository-checks.js';
import {
  repositoryFindings,
  repositoryRecordOf,
} from '../../apps/manager/src/data/backup/repository-records.js';
import { repositoryAccess } from '../../apps/manager/src/data/backup/target-table.js';
import { NodeJobs } from '../../apps/manager/src/data/volume-backups/node-jobs.js';
import { SingleBackupController } from '../../apps/manager/src/data/volume-backups/single-backup.controller.js';
import type { BackupOperation } from '../../apps/manager/src/data/volume-backups/tables.js';
import { NodeVolumes } from '../../apps/manager/src/data/volumes/node-volumes.js';
import { makeLoopDisk } from '../../libs/images/src/testing/loop-disk.js';
import { restrictS3, s3Policies, startS3 } from '../harness/backup-targets.js';
import { eventually } from '../harness/cluster.js';
import { itForRelease } from '../harness/release-only.js';

const dayMs = 86_400_000;
const name = 'volumes/data';

describe('checks and repairs of a repository', function () {
  this.timeout(900_000);
  const { signal } = new AbortController();
  const cleanUps: (() => unknown)[] = [];
  const clock = { nowMs: () => nowMs };
  let nowMs: number;
  let directory: string;
  let store: MemoryStore;
  const repository = (): Repository => new Repository(repositoryAccess(store.view(), name));
  const problems = (): string => JSON.stringify(repositoryFindings(store.view()));

  async function open(target: Target, access: 'full' | 'append-only'): Promise<void> {
    const cluster = await smallCluster();
    const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }];
    const taskTemplate = { ContainerSpec: { Image: 'db', Mounts } };
    store = new MemoryStore({
      ...cluster,
      services: [{ id: 'db', revisionId: 'db-1', spec: { Name: 'db', TaskTemplate: taskTemplate } } as never],
      revisions: [{ id: 'db-1', serviceId: 'db', taskTemplate } as never],
    });
    const node = { id: workerId, hostname: 'node-2' };
    await store.propose([
      backupTargets.put({ id: targetId, ...target, recoveryKey: 'key' }),
      stateBackups.put({ id: targetId, requested: 0, answered: 0, access }),
      volumeLocations.put({ id: 'data/1/db', volume: 'data', slot: 1, service: 'db', node }),
    ]);
  }

  /** Backs up a volume with this one file, as the leader and the node do. */
  async function backUpFile(content: Buffer) {
    writeFileSync(join(directory, 'volume/file'), content);
    const view = {
      name: 'data',
      directory: join(directory, 'volume'),
      files: 1,
      bytes: content.length,
      diskBytes: content.length,
    };
    const node = {
      stateDir: directory,
      nowMs: clock.nowMs,
      lowerWeight: () => undefined,
      volumes: { get: () => ({ name: 'data', createdAtMs: 1, labels: {} }) },
      snapshots: {
        withView: (_: unknown, use: (snapshot: object) => unknown) =>
          use({ takenAtMs: nowMs++, pauseMs: 0, volumes: [view] }),
      },
    } as unknown as BackupDependencies;
    const ask = ({ body }: { body: BackupJob<RepositoryAccess> }) => backUp(node, body, signal);
    const jobs = new NodeJobs({ ask } as unknown as NodeVolumes, {} as SelfNode, store);
    const operation = { volumes: ['data'], isManual: true } as BackupOperation;
    return (await jobs.backUp(store.view(), operation, nowMs, signal))[0]!;
  }

  async function readLatest(): Promise<void> {
    await readAll(repository(), backupsIn(await repository().snapshots()).at(-1)!.id);
  }

  async function openDirectory(): Promise<void> {
    mkdirSync(join(directory, 'cluster'));
    writeFileSync(join(directory, 'cluster/config'), '');
    await open(parseTarget(directory), 'full');
  }

  function spoilLargestFile(offset = 0): void {
    const packs = join(directory, name, 'data');
    const [largest = ''] = readdirSync(packs, { recursive: true, encoding: 'utf8' })
      .map((each) => join(packs, each))
      .sort((a, b) => statSync(b).size - statSync(a).size);
    writeFileSync(largest, Buffer.concat([readFileSync(largest).subarray(0, offset), randomBytes(1_000)]), {
      flag: 'r+',
    });
  }

  beforeEach(() => {
    nowMs = testTimeMs;
    directory = mkdtempSync(join(tmpdir(), 'enxame-repairs-'));
    mkdirSync(join(directory, 'volume'));
  });
  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
    rmSync(directory, { recursive: true });
  });

  it('finds wrong bytes a day later, and uploads the data again with the next backup', async () => {
    await openDirectory();
    const content = randomBytes(200_000);
    const { backup } = await backUpFile(content);
    await store.propose([
      backupRecords.put({ id: 'data', target: directory, lastBackup: { ...backup, durationMs: 1 } }),
    ]);
    spoilLargestFile();
    expect(dueRepository(store.view(), nowMs)).to.equal(undefined);
    nowMs += dayMs;
    expect(dueRepository(store.view(), nowMs)).to.equal(name);
    const loop = new RepositoryCheckLoop(store, clock, () => undefined);
    loop.start();
    cleanUps.push(() => loop.stop());
    await eventually('the check', 300_000, async () => repositoryRecordOf(store.view(), name)?.checkedAtMs);
    expect(problems()).to.contain(
      'The backups of volume data are damaged: some files have the wrong contents',
    );
    expect((await backUpFile(content)).notice).to.contain('uploaded again');
    expect(problems()).to.equal('[]');
    await readLatest();
  });

  itForRelease(
    'notices damage in the middle of a download, and repairs it with the next backup',
    async () => {
      await openDirectory();
      symlinkSync('file', join(directory, 'volume/link'));
      // Larger than restic's largest chunk, so that the download begins before it fails.
      const content = randomBytes(12e6);
      await backUpFile(content);
      const [api, server] = [createApiServer({ routes: singleBackupRoutes() }), createServer()];
      const path = join(directory, 'node.sock');
      api.attach(server);
      await once(server.listen(path), 'listening');
      cleanUps.push(() => api.close());
      const nodes = new NodeVolumes({ target: () => ({ socketPath: path }) } as never);
      const [jobs, self] = [
        { list: async () => backupsIn(await repository().snapshots()) },
        { idIn: () => workerId },
      ];
      const controller = new SingleBackupController(
        store,
        jobs as never,
        nodes,
        {} as never,
        self as never,
        clock,
      );
      const get = async (file: string): Promise<string> => {
        let bytes = 0;
        const output = new PassThrough({ autoDestroy: false }).on(
          'data',
          (chunk: Buffer) => (bytes += chunk.length),
        );
        const request = { params: { name: 'data' }, query: new URLSearchParams({ path: file }), signal };
        await controller.getBackupFile(
          request as never,
          { stream: () => output } as never,
          { role: 'admin', audit: {} } as never,
        );
        if (output.destroyed) return 'cut';
        await finished(output);
        return `${bytes} bytes`;
      };
      expect(await get('link').catch(String)).to.contain('/link is a symbolic link in the backup');
      expect([await get('file'), problems()]).to.deep.equal(['12000000 bytes', '[]']);
      spoilLargestFile(11e6);
      expect(await get('file')).to.equal('cut');
      expect(problems()).to.contain('The backups of volume data are damaged: a backup could not be read');
      expect((await backUpFile(content)).notice).to.contain('uploaded again');
      expect([await get('file'), problems()]).to.deep.equal(['12000000 bytes', '[]']);
    },
  );

  itForRelease('does not pass a repository that has lost its snapshots', async () => {
    await openDirectory();
    rmSync(join(directory, 'cluster/config'));
    const access = { ...repositoryAccess(store.view(), 'cluster'), marker: undefined };
    await new Repository(access).run(['init']);
    await repository().run(['init']);
    const lastBackup = {
      atMs: nowMs,
      kind: 'files',
      sizeBytes: 1,
      addedBytes: 1,
      pauseMs: 0,
      durationMs: 1,
    } as const;
    await store.propose([
      backupRecords.put({ id: 'data', target: directory, lastBackup }),
      stateBackups.patch(stateBackupOf(store.view())!, { last: { atMs: nowMs, fingerprint: '' } }),
    ]);
    for (const each of [name, 'cluster'])
      expect(await checkRepository(store, each, clock)).to.contain('is missing');
    expect(backupRecords.rows(store.view()).get('data')?.doubt?.kind).to.equal('vanished');
    expect(problems()).to.contain("the cluster's state and images are damaged");
    const tags = stateTags({
      clusterId: 'c',
      writer: writerOf(store.view().cluster!).id,
      sequence: 1,
      ancestors: [],
      services: 0,
      images: [],
    });
    await new Repository(access).backup({
      stdin: Readable.from(['state']),
      filename: 'state',
      tags,
      atMs: nowMs,
    });
    expect(await checkRepository(store, 'cluster', clock)).to.equal(undefined);
    await new Repository(access).backup({
      stdin: Readable.from(['a state whose image is gone']),
      filename: 'state',
      tags: [...tags, 'uses=gone'],
      atMs: nowMs + 1_000,
    });
    expect(await checkRepository(store, 'cluster', clock)).to.contain('is missing');
  });

  it('verifies a backup in a drill that has no room to restore it', async () => {
    await openDirectory();
    await backUpFile(randomBytes(20e6));
    const disk = makeLoopDisk('ext4', 16);
    cleanUps.push(() => disk.end());
    const staging = { fill: (_name: string, write: (path: string) => unknown) => write(disk.directory) };
    const job = {
      volumes: [{ name: 'data', repository: repositoryAccess(store.view(), name) }],
      writer: writerOf(store.view().cluster!),
      payloads: [],
    };
    const run = (): Promise<DrillResult> => drill({ staging } as unknown as RestoreDependencies, job, signal);
    expect(await run()).to.include({ result: 'restored', wasOnlyRead: true });
    spoilLargestFile();
    expect(await run().catch(String)).to.contain('missing or damaged');
  });

  itForRelease(
    'goes on after damage in an append-only bucket, and repairs it if it may delete index files',
    async () => {
      const s3 = await startS3();
      cleanUps.push(s3.stop);
      let policy = s3Policies.appendOnly;
      const written: string[] = [];
      const { address, stop } = await restrictS3(s3, (method, path) => {
        if (method === 'PUT' && path.includes('/data/data/')) written.push(path);
        return policy(method, path);
      });
      cleanUps.push(stop);
      const target = parseTarget(address, readFileSync(s3.credentialsFile, 'utf8'));
      await open(target, 'append-only');
      const content = randomBytes(200_000);
      await backUpFile(content);
      // What a lifecycle rule would do.
      const { AWS_ACCESS_KEY_ID: user, AWS_SECRET_ACCESS_KEY: password } = target.variables;
      for (const path of written)
        execFileSync('curl', [
          '-sf',
          '--noproxy',
          '*',
          '-X',
          'DELETE',
          '--aws-sigv4',
          'aws:amz:us-east-1:s3',
          '-H',
          'x-amz-content-sha256: UNSIGNED-PAYLOAD',
          '-u',
          `${user}:${password}`,
          new URL(path, s3.address.slice('s3:'.length)).href,
        ]);
      expect(await backUpFile(content).catch(String)).to.contain(
        'Allow deleting in the directories named "index"',
      );
      expect((await backUpFile(randomBytes(200_000))).notice).to.contain('this backup is whole');
      expect(problems()).to.contain('are damaged');
      await readLatest();
      policy = s3Policies.appendOnlyWithIndex;
      expect((await backUpFile(content)).notice).to.contain('uploaded again');
      expect(repositoryRecordOf(store.view(), name)?.damage).to.equal(undefined);
      await readLatest();
    },
  );
});
