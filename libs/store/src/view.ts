/**
 * Creates views without a log, for plans that build on other plans, and for tests of pure code that reads a
 * `ClusterView`.
 */
import {
  coreTableNames,
  type AppliedChange,
  type Change,
  type Cluster,
  type ClusterView,
  type CoreTableName,
  type ObjectMeta,
  type Tables,
} from '#libs/model';
import { applyTransaction, outcomeError } from './apply.js';
import { decodeEntry, encodeChanges, encodeEntry } from './entry.js';
import { freezeDeep } from './freeze.js';
import { StoreState } from './state.js';

type Plain<T extends ObjectMeta> = Omit<T, keyof ObjectMeta> & Partial<ObjectMeta>;

export type PlainObjects = {
  /** The view's index. Defaults to 1. */
  index?: number;
  cluster?: Plain<Cluster>;
} & { [T in Exclude<CoreTableName, 'clusters'>]?: readonly Plain<Tables[T]>[] };

/** Creates a view that contains these objects. `version` defaults to 1, and times default to 0. */
export function viewOf(objects: PlainObjects): StoreState {
  const writer = StoreState.empty().writer();
  const meta: ObjectMeta = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
  const tables = { ...objects, clusters: objects.cluster && [objects.cluster] };
  // Store frozen copies, so that the caller's fixtures stay reusable.
  for (const table of coreTableNames)
    for (const object of tables[table] ?? [])
      writer.set(table, freezeDeep({ ...meta, ...structuredClone(object) } as Tables[typeof table]));
  return writer.finish(objects.index ?? 1);
}

/**
 * Returns the view after one more log entry, which is encoded and decoded like a real one. If the changes are refused,
 * throws the EnxameError that a proposer would get. `view` must come from this library.
 */
export function withChanges(
  view: ClusterView,
  changes: readonly Change[],
  at: { index: number; atMs: number },
): StoreState {
  return applyChanges(view, changes, at).state;
}

/**
 * Returns the view as it would be after some planned changes, so that one planner can see the plans of the one before
 * it. The changes are not encoded or copied: their objects become part of the view, and are frozen.
 */
export function previewChanges(
  view: ClusterView,
  changes: Change[],
  at: { index: number; atMs: number },
): { state: StoreState; applied: AppliedChange[] } {
  if (!(view instanceof StoreState))
    throw new TypeError('internal error: this view was not created by the store');
  const { outcome, state, applied } = applyTransaction(view, { atMs: at.atMs, changes }, at.index);
  if (!outcome.ok) throw outcomeError(outcome);
  return { state, applied };
}

/** Like `withChanges`, but also returns the objects before and after each change. */
export function applyChanges(
  view: ClusterView,
  changes: readonly Change[],
  at: { index: number; atMs: number },
): { state: StoreState; applied: AppliedChange[] } {
  const [transaction] = decodeEntry(encodeEntry([encodeChanges(changes)], at.atMs));
  return previewChanges(view, transaction!.changes, at);
}
