/** A plot is a scripted schedule, for situations that random faults produce too rarely. */
import type { FaultName } from '#libs/raft/testing';
import type { RaftChoices, WorldOptions } from '../options.js';
import type { Script, Stage } from './stage.js';

export interface Plot {
  /** Summary in a sentence. */
  story: string;
  /** The deliberate core bugs that this plot exposes. */
  shows: readonly FaultName[];
  /** Adapts a random world's options to the plot's needs. */
  adapt(options: WorldOptions): WorldOptions;
  play(stage: Stage): Script;
}

/** Turns read leases off, so that the group elects sooner and confirms every read with a round of heartbeats. */
export function withoutLease(raft: RaftChoices): RaftChoices {
  const { readLease: _, ...rest } = raft;
  return rest;
}
