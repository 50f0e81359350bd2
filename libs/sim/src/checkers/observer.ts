/** The events that checkers receive. Checkers pass their findings to `report`, and the first finding ends the run. */
import type { Command, CoreStatus, Entry, MemberId, Recovered, SnapshotMeta } from '#libs/raft';

/** The view of a running member that checkers get. */
export interface Observed {
  id: MemberId;
  /** Counts the starts of this member. */
  incarnation: number;
  status(): CoreStatus;
  termAt(index: number): number | undefined;
}

export interface Observer {
  /** Called with the state read from disk, before the core uses it. */
  recovered?(member: Observed, recovered: Recovered): void;
  /** Called after each input, before its commands are executed. */
  stepped?(member: Observed, commands: readonly Command[]): void;
  /** Every write through this sequence is on the member's disk. */
  persisted?(member: Observed, sequence: number): void;
  /** `hash` covers everything that the state machine has ever applied. */
  applied?(member: Observed, entry: Entry, hash: number): void;
  restored?(member: Observed, snapshot: SnapshotMeta, hash: number): void;
}

export type Report = (finding: string) => void;
