/** A client's operation with its response and the times of both. A history consists of these. */

export interface Operation<Input, Output> {
  client: string;
  input: Input;
  /** The position of the call in the global order of events. All calls and responses have distinct positions. */
  invokedAt: number;
  /** Absent if no response came. The operation may then have taken effect at any later time, or never. */
  answer?: { at: number; output: Output };
}

/** A sequential object: what the cluster must look like to its clients. */
export interface SequentialModel<State, Input, Output> {
  initial: State;
  /**
   * Returns the state after the operation, or undefined if this output is impossible in this state. An undefined output
   * matches anything. Equal states must be identical (`===`) or have the same `stateKey`.
   */
  step(state: State, input: Input, output: Output | undefined): State | undefined;
  stateKey(state: State): string;
  /** Operations in different partitions do not affect each other, so each partition is checked separately. */
  partition(input: Input): string;
  /**
   * True if the operation never changes the state. Dropping such an operation from a history can hide a violation, but
   * cannot create one.
   */
  isObservation(input: Input, output: Output | undefined): boolean;
  /**
   * Returns a test, for one partition, of whether an unanswered operation that changed the state from `before` to
   * `after` could explain any response. The test may return false only if omitting the operation would explain just as
   * much. This keeps the search small.
   */
  relevance(
    operations: readonly Operation<Input, Output>[],
  ): (change: { before: State; after: State }) => boolean;
  describe(input: Input, output: Output | undefined): string;
}
