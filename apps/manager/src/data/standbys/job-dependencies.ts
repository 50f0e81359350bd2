/** What the jobs of standbys need from the leader. */
import type { ClusterStore, IdSource, TaskId } from '#libs/model';
import type { Lease } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import { VolumeLocks } from '../volumes/volume-locks.js';
import { CopyAges } from './copy-ages.js';

export interface JobDependencies {
  store: ClusterStore;
  nodes: Pick<NodeVolumes, 'ask' | 'facts' | 'addressOf' | 'copy' | 'commit'>;
  locks: Pick<VolumeLocks, 'hold'>;
  /** True while a node may still send connections to this task, which is no longer wanted. */
  isLeaving(taskId: TaskId): boolean;
  /** How long the lease may still last by the leader's grants. */
  remainingMs(lease: Readonly<Lease>): number;
  sleep(ms: number, signal: AbortSignal): Promise<void>;
  clock: Clock;
  steadyClock: Clock;
  ages: Pick<CopyAges, 'timeOf' | 'measured' | 'isMeasured'>;
  newId: IdSource;
}
