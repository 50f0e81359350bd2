/** Sends backup jobs to nodes. A job carries the keys of its own volumes and no others, and the node does not store them. */
import {
  EnxameError,
  isJob,
  nextSequence,
  settingsOf,
  writerOf,
  type ClusterStore,
  type BackupJob,
  type BackupResult,
  type ClusterView,
  type DrillJob,
  type DrillResult,
  type Mount,
  type RestoreJob,
  type Service,
  type StagedRestore,
  type TransferFacts,
  type VolumeBackup,
  type BackupOwner,
} from '#libs/model';
import { forEachLimited } from '#libs/concurrency';
import { dataNodesOf, isScheduled, referenceTo, type NodeReference } from '#libs/orchestrator';
import { stateBackupOf, type RepositoryAccess } from '#libs/restic';
import { Inject, Injectable } from '@nestjs/common';
import { SelfNode } from '../../api/edge/self-node.js';
import { storeToken } from '../../api/edge/providers.js';
import {
  noteFailedRead,
  repairedFields,
  repositoryNameOf,
  repositoryRecordOf,
  stagedFields,
  updateRepository,
} from '../backup/repository-records.js';
import { repositoryAccess, requireWritable, targetOf } from '../backup/target-table.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { payloadsOf } from '../../cluster/sessions/assignment-items.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import { runningTasksWith, sourceNodeOf, whyUnusable } from './backup-sources.js';
import { maxPauseMsOf, ownerOf } from './connected-volumes.js';
import type { Listed } from './doubts.js';
import { exclusionsOf } from './exclusions.js';
import { isPruneDue } from './operation-rules.js';
import { chooseNode } from './restore-rules.js';
import { retentionOf } from './retention-rule.js';
import { recordOf, type BackupOperation, type RestorePlan } from './tables.js';

/** Shorter than the CLI's response timeout. */
export const answerWaitMs = 45_000;
/** A node measures its volumes to list them, and a restore must not wait long for that. */
const namesWaitMs = 5_000;
const nodesAtOnce = 32;

export type Copy = TransferFacts['volume'];

const repositoryOf = (view: ClusterView, volume: string): RepositoryAccess =>
  repositoryAccess(view, repositoryNameOf(volume));

/** The node that this manager runs on. */
export function ownNode(view: ClusterView, self: SelfNode): NodeReference {
  const node = view.nodes.get(self.idIn(view) ?? '');
  if (node === undefined) throw new EnxameError('unavailable', 'this manager has not joined the cluster yet');
  return referenceTo(node);
}

@Injectable()
export class NodeJobs {
  constructor(
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(SelfNode) private readonly self: SelfNode,
    @Inject(storeToken) private readonly store: ClusterStore,
  ) {}

  /**
   * Lists the backups of all lines, in the order in which they were written. This manager's own node reads the target,
   * because the volume's node may be gone. `worker` is about to get a job on the volume. It reads an SFTP target itself,
   * so that the listing and the job need only one login.
   */
  async list(view: ClusterView, volume: string, worker?: Pick<NodeReference, 'id'>): Promise<VolumeBackup[]> {
    const other = targetOf(view)?.ssh && view.nodes.get(worker?.id ?? '');
    const node = other?.status.state === 'ready' ? referenceTo(other) : ownNode(view, this.self);
    const signal = AbortSignal.timeout(answerWaitMs);
    try {
      return await this.#post(node, `/${volume}/backups`, repositoryOf(view, volume), signal);
    } catch (error) {
      throw signal.aborted
        ? new EnxameError('unavailable', `the backup target did not answer within ${answerWaitMs / 1_000} s`)
        : error;
    }
  }

  /** The nodes that have a volume of which the cluster has no record, such as one that `docker run` has filled. */
  async search(view: ClusterView, volume: string): Promise<NodeReference[]> {
    if (dataNodesOf(view, volume).length > 0) return [];
    const signal = AbortSignal.timeout(answerWaitMs);
    const usable = [...view.nodes.all()].filter((node) => whyUnusable(node) === undefined);
    const found: NodeReference[] = [];
    await forEachLimited(usable.map(referenceTo), nodesAtOnce, async (node) => {
      const facts = await this.nodes.facts(node, volume, signal).catch(() => undefined);
      if (facts?.volume !== undefined) found.push(node);
    });
    return found;
  }

  async backUp(
    view: ClusterView,
    operation: Readonly<BackupOperation>,
    atMs: number,
    signal: AbortSignal,
    listings: ReadonlyMap<string, Listed> = new Map(),
  ): Promise<BackupResult[]> {
    const { volumes, isManual } = operation;
    requireWritable(view);
    const node = sourceNodeOf(view, volumes, await this.search(view, volumes[0]!));
    const service = view.serviceByName(operation.service ?? '');
    const { command } = settingsOf(service?.spec ?? {}).backup;
    const job: BackupJob<RepositoryAccess> = {
      volumes: volumes.map((name) => ({
        name,
        repository: repositoryOf(view, name),
        exclude: exclusionsOf(view, name),
        owner: describeOwner(view, ownerOf(view, operation, name), name),
        ...retentionOf(view, name, operation, atMs),
        ...(operation.accepts === name && { isAccepted: true as const }),
        mayBeLocked: recordOf(view, name)?.isUnlocked !== true,
        shouldPrune: isPruneDue(view, name, atMs),
        ...historyOf(view, name, listings.get(name)),
      })),
      writer: writerOf(requireCluster(view), node.hostname),
      isAppendOnly: stateBackupOf(view)?.access === 'append-only',
      isManual,
      maxPauseMs: maxPauseMsOf(view, operation),
      command,
      taskId: describeOwner(view, service, volumes[0]!).taskId,
    };
    const results = await this.#post<BackupResult[]>(node, `/${volumes[0]}/backup`, job, signal);
    for (const { volume, lostBackups, unrepaired } of results) {
      const isReplaced =
        recordOf(this.store.view(), volume)?.replacedAtMs !== recordOf(view, volume)?.replacedAtMs;
      const fields = {
        ...repairedFields(view, repositoryNameOf(volume), unrepaired),
        lostBackups,
        ...(!isReplaced && { restoredFrom: undefined }),
      };
      await updateRepository(this.store, view, repositoryNameOf(volume), fields);
    }
    return results;
  }

  drill(
    view: ClusterView,
    { volumes, service = '' }: Readonly<BackupOperation>,
    signal: AbortSignal,
  ): Promise<DrillResult> {
    const user = view.serviceByName(service);
    const revision = view.revisions.get(user?.revisionId ?? '');
    const mounts = revision?.taskTemplate.ContainerSpec?.Mounts ?? [];
    const job: DrillJob<RepositoryAccess> = {
      volumes: volumes.map((name) => ({
        name,
        repository: repositoryOf(view, name),
        target: templatedTarget(mounts, name),
      })),
      writer: writerOf(requireCluster(view)),
      revision,
      isJob: user !== undefined && (isJob(user.spec) || isScheduled(view, user)),
      payloads: revision === undefined ? [] : payloadsOf(view, revision),
    };
    const node = referenceTo(chooseNode(view, volumes));
    return this.#post<DrillResult>(node, `/${volumes[0]}/drill`, job, signal).catch(
      async (error: unknown) => {
        for (const volume of volumes) await noteFailedRead(this.store, view, { volume }, error);
        throw error;
      },
    );
  }

  /** Returns the names of the node's volumes, or undefined if it does not answer in time. */
  volumesOn(node: NodeReference): Promise<string[] | undefined> {
    return this.nodes.list(node, AbortSignal.timeout(namesWaitMs)).then(
      (volumes) => volumes.map(({ name }) => name),
      () => undefined,
    );
  }

  /** Returns the node's copy of each volume, or undefined where it has none. */
  copiesOn(node: NodeReference, volumes: readonly string[], signal: AbortSignal): Promise<Copy[]> {
    return Promise.all(volumes.map(async (name) => (await this.nodes.facts(node, name, signal)).volume));
  }

  async stage(
    view: ClusterView,
    node: NodeReference,
    { volume, into, backupId }: RestorePlan['backups'][number],
    signal: AbortSignal,
  ): Promise<StagedRestore> {
    const job: RestoreJob<RepositoryAccess> = {
      repository: repositoryOf(view, volume),
      backupId,
      mustBeNew: into !== volume,
    };
    const staged = await this.#post<StagedRestore>(node, `/${into}/restore`, job, signal).catch(
      async (error: unknown) => {
        await noteFailedRead(this.store, view, { volume, backupId }, error);
        throw error;
      },
    );
    const name = repositoryNameOf(volume);
    // Recording the restore now is safe. If the swap fails, the node ignores the record at its next backup, because the
    // volume is still the copy that it last backed up.

    if (into === volume)
      await updateRepository(this.store, view, name, stagedFields(this.store.view(), name, backupId));
    return staged;
  }

  /** A node that cannot be reached removes its staged copies at its next start. */
  async discard(node: NodeReference, volumes: readonly string[]): Promise<void> {
    const signal = AbortSignal.timeout(answerWaitMs);
    await Promise.allSettled(volumes.map((volume) => this.nodes.discardCopy(node, volume, signal)));
  }

  #post<T>(node: NodeReference, path: string, body: object, signal: AbortSignal): Promise<T> {
    return this.nodes.ask({ node, method: 'POST', path, body, signal });
  }
}

function describeOwner(
  view: ClusterView,
  service: Readonly<Service> | undefined,
  volume: string,
): BackupOwner {
  return {
    service: service?.spec.Name,
    image: service?.spec.TaskTemplate.ContainerSpec?.Image,
    taskId: service && runningTasksWith(view, service, [volume])[0]?.id,
  };
}

/** Returns the facts about the volume's repository that the cluster knows and the node does not. */
function historyOf(
  view: ClusterView,
  volume: string,
  listed: Listed | undefined,
): Pick<BackupJob<unknown>['volumes'][number], 'sequence' | 'hasBackups' | 'restoredFrom' | 'isSuspect'> {
  const { lastBackup, lastDrill, doubt } = recordOf(view, volume) ?? {};
  const { damage, restoredFrom } = repositoryRecordOf(view, repositoryNameOf(volume)) ?? {};
  const hasFailedDrill = lastDrill?.result === 'failed' && lastDrill.atMs > (lastBackup?.atMs ?? 0);
  // After the data was replaced, leave one number out. A cut-off node may still be storing the former data under it.
  const skipped = restoredFrom === undefined ? 0 : 1;
  return {
    sequence: listed && 'backups' in listed ? nextSequence(listed.backups) + skipped : undefined,
    hasBackups: lastBackup !== undefined,
    // A volume that was created again continues no backup, even if a move has since made it look like a faithful copy.
    restoredFrom: doubt?.kind === 'replaced' ? '' : restoredFrom,
    isSuspect: damage !== undefined || hasFailedDrill,
  };
}

function templatedTarget(mounts: readonly Mount[], volume: string): string | undefined {
  if (mounts.some(({ Source }) => Source === volume)) return undefined;
  const literalsOf = ({ Source = '' }: Mount): string[] => Source.split(/\{\{[^}]*\}\}/);
  return mounts
    .filter(
      (mount) => mount.Source?.includes('{{') && literalsOf(mount).every((part) => volume.includes(part)),
    )
    .sort((a, b) => literalsOf(b).join('').length - literalsOf(a).join('').length)[0]?.Target;
}
