/** Checks and stores requests for backups, drills and restores, on any manager. */
import {
  chooseVolumeBackup,
  dumpFileName,
  EnxameError,
  invalidArgument,
  writerOf,
  type Change,
  type ClusterStore,
  type ClusterView,
  type IdSource,
} from '#libs/model';
import { operationOn, referenceTo, servicesMounting } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { proposeInSequence } from '../api/edge/in-sequence.js';
import { clockToken, idSourceToken, storeToken } from '../api/edge/providers.js';
import type { Access } from '../api/routing/index.js';
import { requireTarget } from '../backup/target-table.js';
import type { Clock } from '../clock.js';
import { requireCluster } from '../swarm/swarm.presenter.js';
import { requireVolumeAccess } from '../volumes/volume-access.js';
import { findNode } from '../volumes/volumes.service.js';
import { dataNodesOf, refusal, setWith } from './backup-sources.js';
import { NodeJobs } from './node-jobs.js';
import { checkRestore, chooseNode, parseLimitMs, requireUsable } from './restore-rules.js';
import { activeOperationsOn, backupOperations, type BackupOperation, type RestorePlan } from './tables.js';
import type { RestorePlanDto, RestoreRequestDto } from './volume-backups.dto.js';
import { presentBackup } from './volume-backups.presenter.js';

const volumesPerRestoreMax = 16;

@Injectable()
export class VolumeBackupsService {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(NodeJobs) private readonly jobs: NodeJobs,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  /** Returns the operation's ID. A request never joins a backup that has started, which may lack the caller's latest writes. */
  async request(access: Access, kind: 'backup' | 'drill', volume: string): Promise<string> {
    const view = this.store.view();
    const set = setWith(view, volume);
    admit(view, access, [volume, ...set.volumes]);
    const same = activeOperationsOn(view, [volume]).find(
      (other) =>
        other.kind === kind && other.isManual && other.state === 'waiting' && other.service === set.service,
    );
    if (same !== undefined) return same.id;
    const id = this.newId();
    await this.store.propose([backupOperations.put({ id, kind, ...set, isManual: true, state: 'waiting' })]);
    return id;
  }

  async planRestore(
    access: Access,
    request: RestoreRequestDto,
  ): Promise<{ plan: RestorePlan; shown: RestorePlanDto }> {
    const view = this.store.view();
    const volumes = [...new Set(request.volumes)];
    // JSON clients send null for what they leave out.
    const [at, as] = [request.at ?? undefined, request.as ?? undefined];
    if (volumes.length === 0 || volumes.length > (as === undefined ? volumesPerRestoreMax : 1))
      throw invalidArgument(`name 1 to ${volumesPerRestoreMax} volumes, and only one with --as`);
    admit(view, access, as === undefined ? volumes : [...volumes, as]);
    const limitMs = at === undefined ? Infinity : parseLimitMs(at, this.clock.nowMs());
    const into = as === undefined ? volumes : [as];
    const found = await this.jobs.search(view, into[0]!);
    if (as !== undefined && found.length + dataNodesOf(view, as).length > 0)
      throw refusal(`volume ${as} already exists. Choose another name`);
    const node = request.node
      ? requireUsable(findNode(view, request.node))
      : chooseNode(view, volumes, found);
    const warnings = checkRestore(view, into, node);
    const backups = [];
    for (const volume of volumes) {
      const listed = (await this.jobs.list(view, volume)).filter(
        ({ id }) => request.backupIds?.includes(id) ?? true,
      );
      if (request.backupIds && listed.length === 0)
        throw refusal(`the chosen backup of volume ${volume} no longer exists`);
      const choice = { writer: writerOf(requireCluster(view)), limitMs, line: request.line ?? undefined };
      const { backup, warnings: aboutChoice } = chooseVolumeBackup(volume, listed, choice);
      warnings.push(...aboutChoice);
      if (backup.kind === 'command' && (as ?? volume) === volume)
        throw refusal(
          `this backup of volume ${volume} is a command's output, which cannot replace the volume's files. To get it as the file "${dumpFileName}" in a new volume: enxame volume restore ${volume} --as ${volume}-dump`,
        );
      backups.push(presentBackup(volume, backup));
    }
    if (new Set(backups.map((backup) => backup.at)).size > 1)
      warnings.push('these backups were not taken at the same instant');
    const services = new Set(
      into.flatMap((name) => servicesMounting(view, name)).map(({ spec }) => spec.Name),
    );
    return {
      plan: {
        node: referenceTo(node),
        backups: backups.map((each) => ({
          volume: each.volume,
          into: as ?? each.volume,
          backupId: each.id,
          at: each.at,
        })),
      },
      shown: { node: node.description.hostname, nodeId: node.id, backups, services: [...services], warnings },
    };
  }

  /** Scheduled work gives way: it may take hours, and a backup's retention could remove the very backup that was chosen. */
  async restore(access: Access, request: RestoreRequestDto): Promise<string> {
    const { plan } = await this.planRestore(access, request);
    const volumes = plan.backups.map(({ volume }) => volume);
    const id = this.newId();
    await proposeInSequence(this.store, () => {
      const others = activeOperationsOn(this.store.view(), volumes);
      const restoring = others.find(({ kind }) => kind === 'restore');
      if (restoring !== undefined)
        throw refusal(`volume ${restoring.volumes.join(' and ')} is already being restored`);
      return [
        ...others.filter(({ isManual }) => !isManual).map((other) => this.#cancellation(other)),
        backupOperations.put({
          id,
          kind: 'restore',
          volumes,
          restore: plan,
          isManual: true,
          state: 'waiting',
        }),
      ];
    });
    return id;
  }

  cancel(access: Access, volume: string): Promise<void> {
    return proposeInSequence(this.store, () => {
      const view = this.store.view();
      const operations = activeOperationsOn(view, [volume]);
      for (const name of [volume, ...operations.flatMap(({ volumes }) => volumes)])
        requireVolumeAccess(view, access, name);
      // During a move, `enxame volume cancel` means the move, and not a backup that waits for it.
      if (operations.length === 0 || operationOn(view, volume) === 'move')
        throw new EnxameError('not-found', `volume ${volume} has no backup, drill or restore to cancel`);
      if (operations.some(({ state }) => state === 'swapping'))
        throw refusal(`too late to cancel: the restored data of volume ${volume} is being swapped in`);
      return operations.map((operation) => this.#cancellation(operation));
    });
  }

  #cancellation(operation: Readonly<BackupOperation>): Change {
    return backupOperations.patch(operation, {
      state: 'failed',
      error: 'it was cancelled',
      endedAtMs: this.clock.nowMs(),
    });
  }
}

function admit(view: ClusterView, access: Access, volumes: readonly string[]): void {
  for (const volume of volumes) requireVolumeAccess(view, access, volume);
  requireTarget(view);
}
