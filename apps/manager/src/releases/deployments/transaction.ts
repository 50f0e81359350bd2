/** A sequence of planned changes. Each change is planned against the state that the earlier ones produce. Pure. */
import type { Change, ClusterView } from '#libs/model';
import { previewChanges } from '#libs/store';
import type { WriteContext } from '../../objects/services/service-changes.js';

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
