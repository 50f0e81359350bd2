/** Answers "where is this volume's data?" with what the target and the nodes say now. */
import { forEachLimited } from '#libs/concurrency';
import type { ClusterStore, ClusterView } from '#libs/model';
import { referenceTo, volumeDataOf } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { targetOf } from '../backup/target-table.js';
import type { Clock } from '../../timing/clock.js';
import { volumesBeside } from '../volumes/move-rules.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import { presentPromotable, presentRestorable } from '../volumes/volumes.presenter.js';
import { afterListing } from './doubts.js';
import { NodeJobs } from './node-jobs.js';
import { recordOf } from './tables.js';
import { readTarget } from './target-survey.js';
import type { DataCopyDto, VolumeDataDto } from './volume-backups.dto.js';

const sizeWaitMs = 5_000;
const nodesAtOnce = 32;

@Injectable()
export class VolumeDataService {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(NodeJobs) private readonly jobs: NodeJobs,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  async find(volume: string): Promise<VolumeDataDto> {
    const [view, nowMs] = [this.store.view(), this.clock.nowMs()];
    const stored = recordOf(view, volume);
    const listed = targetOf(view) && (await readTarget(this.jobs, view, volume));
    const record = { ...stored, ...(listed && afterListing(stored, listed, nowMs)) };
    const data = volumeDataOf(view, volume, record);
    const signal = AbortSignal.timeout(sizeWaitMs);
    const copies = data.copies.map(async ({ node, takenAtMs, ...copy }): Promise<DataCopyDto[]> => {
      const facts = copy.isReachable
        ? await this.nodes.facts(node, copy.name, signal).catch(() => undefined)
        : undefined;
      const isGone = facts !== undefined && facts.volume === undefined;
      const takenAt = takenAtMs === undefined ? undefined : new Date(takenAtMs).toISOString();
      return isGone ? [] : [{ ...copy, takenAt, node: node.hostname, sizeBytes: facts?.volume?.diskBytes }];
    });
    const home = data.copies.find(({ role }) => role === 'current')?.node;
    const together = home ? volumesBeside(view, volume, home) : [];
    return {
      ...(together.length > 0 && { together }),
      copies: (await Promise.all(copies)).flat(),
      standby: presentPromotable(data),
      backup: presentRestorable(data),
      targetError: record.listing?.error,
      restoredBackupId: recordOf(this.store.view(), volume)?.lastRestore?.backupId,
      otherNodes: data.copies.some(({ role, isReachable }) => role === 'current' && isReachable)
        ? undefined
        : await this.#nodesWithFiles(view, volume),
    };
  }

  /** Asks all nodes, because a task would also use files that an earlier cluster has left, of which there is no record. */
  async #nodesWithFiles(view: ClusterView, volume: string): Promise<string[]> {
    const signal = AbortSignal.timeout(sizeWaitMs);
    const ready = [...view.nodes.all()].filter(({ status }) => status.state === 'ready');
    const found: string[] = [];
    await forEachLimited(ready.map(referenceTo), nodesAtOnce, async (node) => {
      const facts = await this.nodes.facts(node, volume, signal).catch(() => undefined);
      if (facts?.volume?.isEmpty === false) found.push(node.hostname);
    });
    return found.sort();
  }
}
