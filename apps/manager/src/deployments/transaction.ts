/** Changes that are planned one after another, each on the state that the earlier ones leave. Pure. */
import type { Change, ClusterView } from '#libs/model';
import { previewChanges } from '#libs/store';
import type { WriteContext } from '../services/service-changes.js';

export class Transaction {
  readonly changes: Change[] = [];
  context: WriteContext;

  constructor(context: WriteContext) {
    this.context = context;
  }

  get view(): ClusterView {
    return this.context.view;
  }

  /** Throws what the store would answer. An object's version is not known in advance, so change each object only once. */
  add(changes: Change[]): void {
    const { view, nowMs } = this.context;
    const { state } = previewChanges(view, changes, { index: view.index + 1, atMs: nowMs });
    this.context = { ...this.context, view: state };
    this.changes.push(...changes);
  }
}
