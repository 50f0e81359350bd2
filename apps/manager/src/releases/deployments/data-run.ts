import type { Change, ClusterView, IdSource } from '#libs/model';
import type { Clock } from '../../timing/clock.js';
import type { NodeVolumes } from '../../data/volumes/node-volumes.js';
import type { DataStep, Deployment } from './deployment-table.js';

export interface DataWrite {
  data?: Partial<DataStep>;
  /** Added to the deployment's notes. */
  notes?: string[];
  changes?: Change[];
}

/** One leader's attempt at a deployment's data step. */
export interface DataRun {
  nodes: NodeVolumes;
  clock: Clock;
  newId: IdSource;
  view(): ClusterView;
  read(): Readonly<Deployment>;
  /** Stores the step's progress in one transaction. Throws once the deployment has been cancelled or the term has ended. */
  write(plan: (view: ClusterView, deployment: Readonly<Deployment>) => DataWrite): Promise<void>;
  /** The changes of `write`, for another transaction. */
  plan(plan: Parameters<DataRun['write']>[0]): Change[];
}
