import { isEnxameError, type EnxameError } from '#libs/model';
import type { Step } from './deployment-table.js';
import { Transaction } from './transaction.js';

/** Adds all changes of `write` to the transaction, or none if the cluster refuses one. */
export function attempt<Result = Step>(
  transaction: Transaction,
  write: (draft: Transaction) => NoInfer<Result>,
  refused: (error: EnxameError) => NoInfer<Result>,
): Result {
  const draft = new Transaction(transaction.context);
  try {
    const step = write(draft);
    transaction.add(draft.changes);
    return step;
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    return refused(error);
  }
}
