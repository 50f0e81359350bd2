/** Checks and stores requests for backups, drills and restores, on any manager. */
import {
  cancelledError,
  chooseVolumeBackup,
  dumpFileName,
  EnxameError,
  invalidArgument,
  warningsAbout,
  writerOf,
  type Change,
  type ClusterStore,
  type ClusterView,
  type IdSource,
  type VolumeBackup,
} from '#libs/model';
import {
  dataNodesOf,
  distinctNodes,
  failedDrillOf,
  knownBackup,
  laterDumperOf,
  olderFilesWarning,
  operationOn,
  parseLimitMs,
  referenceTo,
  restoreWarnings,
  type NodeReference,
} from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import type { ActionPlanDto } from '../../api/action-plan.dto.js';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, idSourceToken, storeToken } from '../../api/edge/providers.js';
import { inScope, type Access } from '../../api/routing/index.js';
import { repositoryNameOf, repositoryRecordOf } from '../backup/repository-records.js';
import { requireTarget, requireWritable } from '../backup/target-table.js';
import type { Clock } from '../../timing/clock.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { requireVolumeAccess } from '../volumes/volume-access.js';
import { waitingMoveOf } from '../volumes/volume-queue.js';
import { findNode } from '../volumes/volumes.service.js';
import { describeBackup } from './backup-plan.js';
import { refusal, setWith } from './backup-sources.js';
import { withConnected } from './connected-volumes.js';
import { failingServicesOf } from './drill-results.js';
import { answerWaitMs, NodeJobs } from './node-jobs.js';
import {
  checkRestore,
  chooseNode,
  instantWarnings,
  lateBackupWarnings,
  lossWarnings,
  requireUsable,
  withIds,
} from './restore-rules.js';
import {
  activeOperationsOn,
  backupOperations,
  recordOf,
  type BackupOperation,
  type RestorePlan,
} from './tables.js';
import { earlierDataWarnings, planUndo, planUndoTo, type Undo } from './undo-rules.js';
import type { RestorePlanDto, RestoreRequestDto } from './volume-backups.dto.js';
import { presentBackup, presentPlan } from './volume-backups.presenter.js';

const volumesPerRestoreMax = 128;
const silenceMs = 5_000;

@Injectable()
export class VolumeBackupsService {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(NodeJobs) private readonly jobs: NodeJobs,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  /** Returns the operation's ID. A request never joins a backup that has started, which may lack the caller's latest writes. */
  async request(
    access: Access,
    kind: 'backup' | 'drill',
    volume: string,
    { isAccepted, service }: { isAccepted?: true; service?: string } = {},
  ): Promise<string> {
    const accepts = isAccepted && volume;
    const view = this.store.view();
    const set =
      kind === 'drill'
        ? setWith(view, volume, service ?? failingServicesOf(view, volume)[0])
        : withConnected(view, setWith(view, volume));
    requireAccessAndTarget(view, access, [volume, ...set.volumes]);
    if (
      service !== undefined &&
      (set.service !== service || !inScope(access, view.serviceByName(service)!.spec))
    )
      throw refusal(`the backups of service ${service} do not include volume ${volume}`);
    if (kind === 'backup') requireWritable(view);
    const same = activeOperationsOn(view, [volume]).find(
      (other) =>
        other.kind === kind &&
        other.isManual &&
        other.state === 'waiting' &&
        other.service === set.service &&
        other.accepts === accepts,
    );
    if (same !== undefined) return same.id;
    const id = this.newId();
    await this.store.propose([
      backupOperations.put({ id, kind, ...set, accepts, isManual: true, state: 'waiting' }),
    ]);
    return id;
  }

  async planBackup(access: Access, volume: string): Promise<ActionPlanDto> {
    const view = this.store.view();
    const set = withConnected(view, setWith(view, volume));
    requireAccessAndTarget(view, access, [volume, ...set.volumes]);
    const found = await this.jobs.search(view, set.volumes[0]!);
    return describeBackup(view, set, { found, nowMs: this.clock.nowMs() });
  }

  async planRestore(access: Access, request: RestoreRequestDto): Promise<RestorePlanDto> {
    const { plan, shown } = await this.#plan(access, request);
    const names = plan.backups.some(({ volume, into }) => volume === into)
      ? await this.jobs.volumesOn(plan.node)
      : [];
    return {
      ...shown,
      warnings: [...shown.warnings, ...earlierDataWarnings(this.store.view(), plan, names)],
    };
  }

  async #planUndo(view: ClusterView, volumes: string[], request: RestoreRequestDto): Promise<Undo> {
    const names = request.replacedVolumes ?? undefined;
    const { at, as, line, backupIds } = request;
    if ((at ?? as ?? line ?? backupIds ?? (names ? undefined : request.node) ?? undefined) !== undefined)
      throw invalidArgument('an undo takes only the names of the volumes, and --to with or without --node');
    if (names === undefined) return planUndo(view, volumes);
    const node = request.node
      ? findNode(view, request.node)
      : chooseNode(view, volumes, await this.jobs.search(view, volumes[0]!));
    const undo = planUndoTo(view, volumes, { names, node });
    const copies = await this.jobs.copiesOn(undo.plan.node, names, AbortSignal.timeout(answerWaitMs));
    if (copies.includes(undefined))
      throw refusal(
        `node ${node.description.hostname} has no volume ${names[copies.indexOf(undefined)]}. If "enxame volume ls" lists it on another node, add --node`,
      );
    return undo;
  }

  async #plan(
    access: Access,
    request: RestoreRequestDto,
  ): Promise<{ plan: RestorePlan; shown: RestorePlanDto }> {
    const view = this.store.view();
    const volumes = [...new Set(request.volumes)];
    // JSON clients may send null for an omitted field.
    const [at, as] = [request.at ?? undefined, request.as ?? undefined];
    if (volumes.length === 0 || volumes.length > (as === undefined ? volumesPerRestoreMax : 1))
      throw invalidArgument(`name 1 to ${volumesPerRestoreMax} volumes, and only one with --as`);
    requireAccessAndTarget(view, access, as === undefined ? volumes : [...volumes, as]);
    if (request.undo) {
      const { plan, node } = await this.#planUndo(view, volumes, request);
      return { plan, shown: presentPlan(view, plan, [], checkRestore(view, volumes, node)) };
    }
    if (request.replacedVolumes) throw invalidArgument('--to works only with --undo');
    const limitMs = at === undefined ? Infinity : parseLimitMs(at, this.clock.nowMs());
    const into = as === undefined ? volumes : [as];
    const found = await this.jobs.search(view, into[0]!);
    if (as !== undefined && found.length + dataNodesOf(view, as).length > 0)
      throw refusal(`volume ${as} already exists. Choose another name`);
    const node = request.node
      ? requireUsable(findNode(view, request.node))
      : chooseNode(view, volumes, found);
    const warnings = checkRestore(view, into, node);
    const backups: { volume: string; backup: VolumeBackup; all: VolumeBackup[] }[] = [];
    for (const volume of volumes) {
      const all = await this.jobs.list(view, volume);
      const named = request.backupIds ? withIds(volume, all, request.backupIds) : all;
      const writer = writerOf(requireCluster(view));
      const { backup } = chooseVolumeBackup(volume, named, {
        writer,
        limitMs,
        line: request.line ?? undefined,
        recordedAtMs: recordOf(view, volume)?.lastBackup?.atMs,
      });
      warnings.push(...warningsAbout(volume, backup, all, writer));
      if (backup.kind === 'command' && (as ?? volume) === volume)
        throw refusal(
          `this backup of volume ${volume} is a command's output, which cannot replace the volume's files. To get it as the file "${dumpFileName}" in a new volume: enxame volume restore ${volume} --as ${volume}-dump`,
        );
      warnings.push(...lossWarnings(view, volume, backup, { backups: all, writer }));
      warnings.push(...lateBackupWarnings(view, volume, backup));
      const { lostBackups = [] } = repositoryRecordOf(view, repositoryNameOf(volume)) ?? {};
      if (lostBackups.some((start) => backup.id.startsWith(start)))
        warnings.push(
          `this backup of ${volume} is known to be damaged. For other backups, see: enxame volume backups ${volume}`,
        );
      const failedDrill = failedDrillOf(volume, recordOf(view, volume), backup);
      if (failedDrill !== undefined) warnings.push(failedDrill.text);
      if (as === undefined) warnings.push(...restoreWarnings(view, volume, backup));
      const dumper = as === undefined ? laterDumperOf(view, volume, backup) : undefined;
      if (dumper !== undefined) warnings.push(olderFilesWarning(volume, dumper));
      backups.push({ volume, backup, all });
    }
    const [{ backup: first }] = backups as [(typeof backups)[number]];
    if (as === undefined && first.set?.volumes.some((name) => !volumes.includes(name)))
      warnings.push(
        `to restore all volumes of that instant: enxame volume restore ${first.set.volumes.join(' ')} --at ${new Date(first.atMs).toISOString()}`,
      );
    warnings.push(...instantWarnings(backups));
    // The search waits for a silent node, perhaps until it is down. The plan would then describe the wrong restore.
    if (this.store.view().nodes.get(node.id)?.status.state === 'down')
      throw refusal(
        `node ${node.description.hostname} has just gone down. Run the command again to see the new plan`,
      );
    const plan: RestorePlan = {
      node: referenceTo(node),
      ...(!request.node && { followsData: true }),
      backups: backups.map(({ volume, backup }) => ({
        volume,
        into: as ?? volume,
        backupId: backup.id,
        at: new Date(backup.atMs).toISOString(),
        backup: knownBackup(backup),
      })),
    };
    const shown = backups.map(({ volume, backup }) => presentBackup(volume, backup));
    return { plan, shown: presentPlan(view, plan, shown, warnings) };
  }

  /**
   * Cancels scheduled operations on the volumes. They may take hours, and a backup's retention could remove the backup
   * that was chosen.
   */
  async restore(access: Access, request: RestoreRequestDto): Promise<string> {
    const { plan } = await this.#plan(access, request);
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

  /**
   * Asks the nodes of a finished restore whether they are still there. A lost node counts as up for a while, and its tasks
   * as running.
   */
  async silentNodesOf({ id, state, restore }: Readonly<BackupOperation>): Promise<NodeReference[]> {
    if (state !== 'done' || restore === undefined) return [];
    const [view, signal] = [this.store.view(), AbortSignal.timeout(silenceMs)];
    const nodes = distinctNodes(
      view,
      restore.backups.flatMap(({ into }) => dataNodesOf(view, into)),
    );
    // The operation's ID names no volume, which saves measuring one.
    const answers = await Promise.allSettled(nodes.map((node) => this.jobs.copiesOn(node, [id], signal)));
    return nodes.filter((_node, index) => answers[index]!.status === 'rejected');
  }

  cancel(access: Access, volume: string): Promise<void> {
    return proposeInSequence(this.store, () => {
      const view = this.store.view();
      const operations = activeOperationsOn(view, [volume]);
      for (const name of [volume, ...operations.flatMap(({ volumes }) => volumes)])
        requireVolumeAccess(view, access, name);
      // During a move, `enxame volume cancel` means the move, and not the other operations in the queue.
      if (operations.length === 0 || operationOn(view, volume) === 'move' || waitingMoveOf(view, volume))
        throw new EnxameError('not-found', `volume ${volume} has no backup, drill or restore to cancel`);
      if (operations.some(({ state }) => state === 'swapping'))
        throw refusal(`too late to cancel: the restored data of volume ${volume} is being swapped in`);
      return operations.map((operation) => this.#cancellation(operation));
    });
  }

  #cancellation(operation: Readonly<BackupOperation>): Change {
    return backupOperations.patch(operation, {
      state: 'failed',
      error: cancelledError,
      endedAtMs: this.clock.nowMs(),
    });
  }
}

function requireAccessAndTarget(view: ClusterView, access: Access, volumes: readonly string[]): void {
  for (const volume of volumes) requireVolumeAccess(view, access, volume);
  requireTarget(view);
}
