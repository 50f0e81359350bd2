/**
 * Creates views without a log, for plans that build on other plans, and for tests of pure code that reads a
 * `ClusterView`.
 */
import type {
  AppliedChange,
  Attachment,
  Change,
  Cluster,
  ClusterView,
  Config,
  Network,
  Node,
  ObjectMeta,
  Revision,
  Secret,
  Service,
  Task,
} from '#libs/model';
import { applyTransaction, outcomeError } from './apply.js';
import { decodeEntry, encodeChanges, encodeEntry } from './entry.js';
import { freezeDeep } from './freeze.js';
import { StoreState } from './state.js';

type Plain<T extends ObjectMeta> = Omit<T, keyof ObjectMeta> & Partial<ObjectMeta>;

export interface PlainObjects {
  /** The view's index. Defaults to 1. */
  index?: number;
  cluster?: Plain<Cluster>;
  nodes?: readonly Plain<Node>[];
  services?: readonly Plain<Service>[];
  revisions?: readonly Plain<Revision>[];
  tasks?: readonly Plain<Task>[];
  networks?: readonly Plain<Network>[];
  secrets?: readonly Plain<Secret>[];
  configs?: readonly Plain<Config>[];
  attachments?: readonly Plain<Attachment>[];
}

/** Creates a view that contains these objects. `version` defaults to 1, and times default to 0. */
export function viewOf(objects: PlainObjects): StoreState {
  const writer = StoreState.empty().writer();
  const meta: ObjectMeta = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
  // Store frozen copies, so that the caller's fixtures stay reusable.
  const stored = <T extends ObjectMeta>(object: Plain<T>): T =>
    freezeDeep({ ...meta, ...structuredClone(object) } as T);
  if (objects.cluster !== undefined) writer.set('clusters', stored<Cluster>(objects.cluster));
  for (const node of objects.nodes ?? []) writer.set('nodes', stored<Node>(node));
  for (const service of objects.services ?? []) writer.set('services', stored<Service>(service));
  for (const revision of objects.revisions ?? []) writer.set('revisions', stored<Revision>(revision));
  for (const task of objects.tasks ?? []) writer.set('tasks', stored<Task>(task));
  for (const network of objects.networks ?? []) writer.set('networks', stored<Network>(network));
  for (const secret of objects.secrets ?? []) writer.set('secrets', stored<Secret>(secret));
  for (const config of objects.configs ?? []) writer.set('configs', stored<Config>(config));
  for (const attachment of objects.attachments ?? [])
    writer.set('attachments', stored<Attachment>(attachment));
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
  if (!(view instanceof StoreState))
    throw new TypeError('internal error: this view was not created by the store');
  const result = { state: view, applied: [] as AppliedChange[] };
  for (const transaction of decodeEntry(encodeEntry([encodeChanges(changes)], at.atMs))) {
    const { outcome, state, applied } = applyTransaction(result.state, transaction, at.index);
    if (!outcome.ok) throw outcomeError(outcome);
    result.state = state;
    result.applied.push(...applied);
  }
  return result;
}
