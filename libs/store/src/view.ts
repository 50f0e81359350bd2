/** Views without a log: for plans that are made on top of others, and for tests of pure code that reads a `ClusterView`. */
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
  /** The view's index; 1 unless said. */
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

/** A view that holds the objects as they are; a missing `version` is 1 and a missing time 0. */
export function viewOf(objects: PlainObjects): StoreState {
  const writer = StoreState.empty().writer();
  const meta: ObjectMeta = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
  // Copies, frozen like every object of a view, so that a fixture can be used again.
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
 * The view after one more log entry, which passes through the same bytes as a real one. Throws the EnxameError a
 * proposer would get when the changes are refused. `view` must come from this library.
 */
export function withChanges(
  view: ClusterView,
  changes: readonly Change[],
  at: { index: number; atMs: number },
): StoreState {
  return applyChanges(view, changes, at).state;
}

/**
 * The view as it will be after changes that are only planned. They go no way through bytes, become part of the view and are frozen:
 * a planner looks at what the one before it wants, and that is all.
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

/** As `withChanges`, with the objects before and after each change. */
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
