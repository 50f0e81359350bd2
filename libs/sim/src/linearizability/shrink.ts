/**
 * Shrinks a non-linearizable history to the few operations that cause the violation. It uses only steps that cannot
 * create a violation: truncating the history, dropping observations, and letting a write take effect at any time after
 * its call. So the remaining violation is also one in the full history.
 */
import type { Operation, SequentialModel } from './operation.js';
import { searchOrder } from './search.js';

export interface Offence<Input, Output> {
  /** Listed in call order. No sequential order explains their responses, with or without the `free` writes. */
  operations: Operation<Input, Output>[];
  /** Writes whose timing does not matter for the violation. */
  free: Operation<Input, Output>[];
}

export function shrink<State, Input, Output>(
  model: SequentialModel<State, Input, Output>,
  offending: readonly Operation<Input, Output>[],
  stepsMax: number,
): Offence<Input, Output> {
  const offends = (operations: readonly Operation<Input, Output>[]): boolean =>
    searchOrder(model, operations, stepsMax) === 'violation';
  let left = shortestPrefix(offending, offends);
  left = withoutObservations(model, left, offends);
  left = withFreeWrites(left, offends);
  const byCall = left.toSorted((a, b) => a.invokedAt - b.invokedAt);
  return {
    operations: byCall.filter((operation) => operation.answer !== undefined),
    free: byCall.filter((operation) => operation.answer === undefined),
  };
}

type Offends<Input, Output> = (operations: readonly Operation<Input, Output>[]) => boolean;

/** Every prefix of a linearizable history is linearizable, so a binary search finds the first offending response. */
function shortestPrefix<Input, Output>(
  operations: readonly Operation<Input, Output>[],
  offends: Offends<Input, Output>,
): Operation<Input, Output>[] {
  const answers = operations.flatMap(({ answer }) => (answer === undefined ? [] : [answer.at]));
  answers.sort((a, b) => a - b);
  const prefix = (through: number): Operation<Input, Output>[] =>
    operations
      .filter(({ invokedAt }) => invokedAt <= through)
      .map((operation) =>
        operation.answer !== undefined && operation.answer.at > through ? unanswered(operation) : operation,
      );
  let good = -1;
  let bad = answers.length - 1;
  while (bad - good > 1) {
    const middle = Math.floor((good + bad) / 2);
    if (offends(prefix(answers[middle] ?? 0))) bad = middle;
    else good = middle;
  }
  const shortest = prefix(answers[bad] ?? 0);
  return offends(shortest) ? shortest : [...operations];
}

function withoutObservations<State, Input, Output>(
  model: SequentialModel<State, Input, Output>,
  operations: Operation<Input, Output>[],
  offends: Offends<Input, Output>,
): Operation<Input, Output>[] {
  const isObservation = ({ input, answer }: Operation<Input, Output>): boolean =>
    model.isObservation(input, answer?.output);
  return reduce(operations, isObservation, () => undefined, offends);
}

function withFreeWrites<Input, Output>(
  operations: Operation<Input, Output>[],
  offends: Offends<Input, Output>,
): Operation<Input, Output>[] {
  return reduce(operations, ({ answer }) => answer !== undefined, unanswered, offends);
}

/** Weakens as many operations as possible while the violation remains: first in large groups, then one by one. */
function reduce<Input, Output>(
  operations: Operation<Input, Output>[],
  isCandidate: (operation: Operation<Input, Output>) => boolean,
  weaken: (operation: Operation<Input, Output>) => Operation<Input, Output> | undefined,
  offends: Offends<Input, Output>,
): Operation<Input, Output>[] {
  let left = operations;
  let untried = operations.filter(isCandidate);
  for (let size = Math.ceil(untried.length / 2); size >= 1; size = Math.floor(size / 2)) {
    const kept: Operation<Input, Output>[] = [];
    for (let at = 0; at < untried.length; at += size) {
      const chunk = untried.slice(at, at + size);
      const weaker = left.flatMap((operation) => {
        if (!chunk.includes(operation)) return [operation];
        const weakened = weaken(operation);
        return weakened === undefined ? [] : [weakened];
      });
      if (offends(weaker)) left = weaker;
      else kept.push(...chunk);
    }
    untried = kept;
  }
  return left;
}

function unanswered<Input, Output>(operation: Operation<Input, Output>): Operation<Input, Output> {
  const { client, input, invokedAt } = operation;
  return { client, input, invokedAt };
}
