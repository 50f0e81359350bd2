/** Merges the changes of several loops, each planned on top of the previous ones, into one transaction. */
import {
  extended,
  isCoreTable,
  type Change,
  type ClusterView,
  type CoreTableName,
  type TableName,
} from '#libs/model';

/**
 * Returns at most one change per object: several patches become one, patches of a new object are merged into it, and an
 * object that is created and deleted again is dropped. Version guards are rewritten to the versions in `base`, the
 * store's actual state.
 *
 * The list is ordered so that it can be split anywhere: the cluster, nodes, networks and services come early (their
 * guards reject everything that was built on them), revisions before the tasks that refer to them, and deletions of
 * revisions last.
 */
export function foldChanges(base: ClusterView, changes: readonly Change[]): Change[] {
  const tables = new Map<TableName, Map<string, Change>>();
  for (const change of changes) {
    let folded = tables.get(change.table);
    if (folded === undefined) tables.set(change.table, (folded = new Map()));
    const id = change.op === 'put' ? change.object.id : change.id;
    const before = folded.get(id);
    const after = before === undefined ? change : foldTwo(before, change);
    if (after === undefined) folded.delete(id);
    else folded.set(id, after);
  }
  return [...tables.values()]
    .flatMap((folded) => Array.from(folded.values(), (change) => guardByBase(base, change)))
    .sort((a, b) => rank(a) - rank(b));
}

function foldTwo(before: Change, after: Change): Change | undefined {
  if (after.op === 'put' || before.op === 'delete') {
    throw new Error(
      `internal error: the leader tried to change a row of the ${after.table} table after deleting the row or before creating it`,
    );
  }
  if (after.op === 'delete') return before.op === 'put' ? undefined : after;
  if (before.op === 'put') {
    const object: Record<string, unknown> = extended(before.object, after.fields);
    for (const name in after.fields)
      if (object[name] === undefined || object[name] === null) delete object[name];
    return { op: 'put', table: before.table, object } as unknown as Change;
  }
  const ifVersion = after.ifVersion ?? before.ifVersion;
  return {
    ...before,
    fields: { ...before.fields, ...after.fields },
    ...(ifVersion === undefined ? {} : { ifVersion }),
  } as Change;
}

function guardByBase(base: ClusterView, change: Change): Change {
  if (change.op === 'put' || change.ifVersion === undefined) return change;
  const object = base.table(change.table).get(change.id);
  return object === undefined ? change : { ...change, ifVersion: object.version };
}

const tableRank = {
  clusters: 0,
  nodes: 0,
  networks: 1,
  secrets: 1,
  configs: 1,
  services: 2,
  revisions: 3,
  attachments: 3,
  tasks: 4,
} as const satisfies Record<CoreTableName, number>;

function rank(change: Change): number {
  // A feature's row describes what the rest of the plan does, so it must be stored no later than those changes.
  if (!isCoreTable(change.table)) return tableRank.revisions;
  return change.table === 'revisions' && change.op === 'delete' ? 5 : tableRank[change.table];
}
