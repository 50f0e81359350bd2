/** A sequence of planned changes. Each change is planned against the state that the earlier ones produce. Pure. */
import { isEnxameError, type Change, type ClusterView, type EnxameError } from '#libs/model';
import { previewChanges } from '#libs/store';
import type { WriteContext } from '../../objects/services/service-changes.js';
import { type Step } from './deployment-table.js';

export class Transaction {
  readonly changes: Change[] = [];
  context: WriteContext;

  constructor(context: WriteContext) {
    this.context = context;
  }

  get view(): ClusterView {
    return this.context.view;
  }

  /**
   * Throws the error that the store would return. An object's next version is not known in advance, so change each
   * object only once.
   */
  add(changes: Change[]): void {
    const { view, nowMs } = this.context;
    const { state } = previewChanges(view, changes, { index: view.index + 1, atMs: nowMs });
    this.context = { ...this.context, view: state };
    this.changes.push(...changes);
  }
}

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
