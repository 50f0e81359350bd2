import { EnxameError, writerOf, type ClusterStore, type ClusterView } from '#libs/model';
import { lostVolumes } from '#libs/orchestrator';
import {
  backupTargets,
  clusterRepository,
  hostKeyFingerprint,
  parseRecoveryKey,
  parseTarget,
  passwordOf,
  probeAccess,
  Repository,
  ResticError,
  sharingConnections,
  stateBackupOf,
  stateBackups,
  targetId,
  whyReadOnly,
  withHostKey,
  type StateBackup,
  type Target,
} from '#libs/restic';
import { Body, Controller, Delete, Get, HttpCode, Inject, Param, Post, Put } from '@nestjs/common';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, randomToken, storeToken, type RandomBytes } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { chooseKey } from './target-keys.js';
import { requireTarget, requireWritable, targetOf } from './target-table.js';
import {
  BackupTargetStatusDto,
  NewBackupTargetDto,
  RecoveryKeyDto,
  SetBackupTargetDto,
  type BackupTargetDto,
} from './target.dto.js';

@Controller('enxame/v1/backup-target')
export class TargetController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  @Get()
  @Permission('viewer')
  @Operation({
    summary: "Show the backup target and the last backup of the cluster's state",
    response: BackupTargetStatusDto,
  })
  getBackupTarget(): BackupTargetStatusDto {
    const view = this.store.view();
    return {
      target: targetOf(view) && present(view),
      lostVolumes: Array.from(lostVolumes.rows(view).all(), ({ id }) => id),
    };
  }

  @Put()
  @Permission('admin')
  @Operation({
    summary: 'Test a backup target, and store backups there from now on',
    response: NewBackupTargetDto,
  })
  async setBackupTarget(
    @Caller() access: Access,
    @Body() body: SetBackupTargetDto,
  ): Promise<NewBackupTargetDto> {
    const parsed = parseTarget(body.address, body.credentials);
    access.audit.object = `backup target ${parsed.address}`;
    const givenKey = typeof body.recoveryKey === 'string' ? parseRecoveryKey(body.recoveryKey) : undefined;
    const before = targetOf(this.store.view());
    const { recoveryKey, formerKeys } = chooseKey(before, parsed.address, givenKey, this.randomBytes);
    const target = await withHostKey(parsed);
    const password = passwordOf(recoveryKey, clusterRepository);
    const repository = new Repository({ target, name: clusterRepository, password });
    const granted = await sharingConnections(async () => {
      // A cluster from `enxame restore --rehearse` must not write to the target, not even a lock.
      if (this.store.view().cluster?.rehearsal)
        return void (await repository.run(['cat', 'config', '--no-lock']).catch((error: unknown) => {
          if (error instanceof ResticError && error.kind === 'no-repository')
            requireWritable(this.store.view());
          throw error;
        }));
      if (givenKey === undefined) await createIfMissing(repository, target);
      return probeAccess(repository);
    });
    await proposeInSequence(this.store, () => {
      const state = stateBackupOf(this.store.view());
      return [
        before === undefined
          ? backupTargets.put({ id: targetId, ...target, recoveryKey })
          : backupTargets.patch(before, { ssh: undefined, ...target, recoveryKey, formerKeys }),
        state === undefined
          ? stateBackups.put({ id: targetId, requested: 1, answered: 0, ...(granted && { access: granted }) })
          : stateBackups.patch(state, {
              requested: state.requested + 1,
              last: undefined,
              failure: undefined,
              access: granted,
            }),
      ];
    });
    return { ...present(this.store.view()), recoveryKey, formerKeys };
  }

  @Delete()
  @HttpCode(204)
  @Permission('admin')
  @Operation({
    summary: 'Stop backing up, and forget the credentials and the recovery key. No backup is deleted',
  })
  async removeBackupTarget(@Caller() access: Access): Promise<void> {
    access.audit.object = `backup target ${requireTarget(this.store.view()).address}`;
    await this.store.propose([backupTargets.delete(targetId), stateBackups.delete(targetId)]);
  }

  @Post('backup')
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: "Start a backup of the cluster's state and images to the target" })
  requestStateBackup(): Promise<void> {
    return proposeInSequence(this.store, () => {
      const state = requireState(this.store.view());
      requireWritable(this.store.view());
      if (state.isRestoring)
        throw new EnxameError(
          'conflict',
          'the cluster is being restored. If "enxame restore --from" was interrupted, run it again',
        );
      return [stateBackups.patch(state, { requested: state.requested + 1 })];
    });
  }

  @Post('restored/:node')
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: 'End a restore of the cluster: let the restored node run tasks, and resume backups' })
  async finishClusterRestore(@Param('node') id: string): Promise<void> {
    const view = this.store.view();
    const [state, node] = [requireState(view), view.nodes.get(id)];
    if (node === undefined) throw new EnxameError('not-found', `node ${id} not found`);
    if (!state.isRestoring) return;
    await this.store.propose([
      stateBackups.patch(state, { isRestoring: undefined, restoreEndedAtMs: this.clock.nowMs() }),
      {
        op: 'patch',
        table: 'nodes',
        id: node.id,
        fields: { spec: { ...node.spec, Availability: 'active' } },
      },
    ]);
  }

  /** A POST, so that the audit log records it. */
  @Post('key')
  @HttpCode(200)
  @Permission('admin')
  @Operation({ summary: 'Show the recovery key', response: RecoveryKeyDto })
  revealRecoveryKey(): RecoveryKeyDto {
    const { recoveryKey, formerKeys } = requireTarget(this.store.view());
    return { recoveryKey, formerKeys };
  }
}

/** Throws if there is no target. The state backup's row exists whenever a target does. */
function requireState(view: ClusterView): Readonly<StateBackup> {
  requireTarget(view);
  return stateBackupOf(view)!;
}

async function createIfMissing(repository: Repository, { address }: Target): Promise<void> {
  await repository.ensure().catch((error: unknown) => {
    if (!(error instanceof ResticError && error.kind === 'wrong-key')) throw error;
    throw new EnxameError(
      'conflict',
      `${address} already has backups with another recovery key. Pass that key with --key-file, or choose another path`,
    );
  });
}

function present(view: ClusterView): BackupTargetDto {
  const target = requireTarget(view);
  const { last, failure, requested = 0, answered = 0, access } = stateBackupOf(view) ?? {};
  return {
    address: target.address,
    hostKey: hostKeyFingerprint(target),
    lastBackupAt: last && new Date(last.atMs).toISOString(),
    lastError: failure?.error,
    isPending: answered < requested && whyReadOnly(view) === undefined,
    access: view.cluster?.rehearsal ? 'read-only' : access,
    line: view.cluster && writerOf(view.cluster).id,
  };
}
