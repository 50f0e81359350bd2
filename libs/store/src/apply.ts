/**
 * Applies log entries to the tables: `state + transaction -> state`, without clock or randomness, so that every member
 * that has applied the same entries holds the same state, byte for byte.
 */
import {
  type AppliedChange,
  type Change,
  compareTaskStates,
  type Config,
  EnxameError,
  type ErrorCode,
  extended,
  type FeatureRow,
  type FeatureTableName,
  isCoreTable,
  type Network,
  type Node,
  type Secret,
  type Service,
  type TableName,
  type Tables,
  type Task,
  type Transaction,
} from '#libs/model';
import { freezeDeep } from './freeze.js';
import type { StateWriter, StoreState } from './state.js';

export type Outcome = { ok: true } | Refusal;

export interface Applied {
  state: StoreState;
  outcome: Outcome;
  /** The applied changes, in the transaction's order. Empty if the transaction was refused. */
  applied: AppliedChange[];
}

type AnyObject = Tables[TableName];
interface Refusal {
  ok: false;
  code: ErrorCode;
  message: string;
}

/** The word for one of the table's objects in error messages, such as `service` or `token`. */
function nounOf(table: TableName): string {
  return isCoreTable(table) ? table.slice(0, -1) : table.slice(table.indexOf('/') + 1);
}

/**
 * Applies all changes of a transaction, or none: a refused one leaves the tables as they were and says why.
 * `transaction` must have come from `decodeEntry`; its objects become part of the state and are frozen.
 */
export function applyTransaction(state: StoreState, transaction: Transaction, index: number): Applied {
  const writer = state.writer();
  const applied: AppliedChange[] = [];
  for (const change of transaction.changes) {
    const result = applyChange(writer, change, { index, atMs: transaction.atMs });
    if (result === undefined) continue;
    if ('ok' in result) return { state: state.at(index), outcome: result, applied: [] };
    applied.push(result);
  }
  return { state: writer.finish(index), outcome: { ok: true }, applied };
}

interface At {
  index: number;
  atMs: number;
}

function applyChange(writer: StateWriter, change: Change, at: At): AppliedChange | Refusal | undefined {
  switch (change.op) {
    case 'put':
      return put(writer, change, at);
    case 'patch':
      return patch(writer, change, at);
    case 'delete':
      return remove(writer, change);
  }
}

function put(writer: StateWriter, change: Change & { op: 'put' }, at: At): AppliedChange | Refusal {
  const { table } = change;
  if (writer.get(table, change.object.id) !== undefined) {
    return refuse('conflict', `${nounOf(table)} ${change.object.id} already exists`);
  }
  const meta = { version: at.index, createdAtMs: at.atMs, updatedAtMs: at.atMs };
  const object = freezeDeep(extended(change.object, meta) as AnyObject);
  const clash = findClash(writer, table, object);
  if (clash !== undefined) return clash;
  writer.add(table, object);
  return { table, id: object.id, after: object } as AppliedChange;
}

function patch(
  writer: StateWriter,
  change: Change & { op: 'patch' },
  at: At,
): AppliedChange | Refusal | undefined {
  const { table, id } = change;
  const before = writer.get(table, id);
  const refusal = guard(table, id, before, change.ifVersion);
  if (refusal !== undefined || before === undefined) return refusal;
  const fields = effectiveFields(table, before, change.fields);
  for (const [name, items] of Object.entries(change.items ?? {})) {
    const list = (before as unknown as Record<string, object[] | undefined>)[name];
    fields.set(
      name,
      list?.map((item, position) => items[position] ?? item),
    );
  }
  if (fields.size === 0) return undefined;

  const draft: Record<string, unknown> = extended(before, {});
  for (const [name, value] of fields) {
    if (value === undefined || value === null) delete draft[name];
    else draft[name] = value;
  }
  draft['version'] = at.index;
  if (fields.has('spec')) delete draft['specVersion'];
  else if ('spec' in before) draft['specVersion'] ??= before.version;
  draft['updatedAtMs'] = at.atMs;
  const after = freezeDeep(draft as unknown as AnyObject);
  const clash = findClash(writer, table, after);
  if (clash !== undefined) return clash;
  writer.replace(table, before, after);
  return { table, id, before, after } as AppliedChange;
}

function remove(writer: StateWriter, change: Change & { op: 'delete' }): AppliedChange | Refusal {
  const { table, id } = change;
  const before = writer.get(table, id);
  const refusal = guard(table, id, before, change.ifVersion) ?? inUse(writer, table, before);
  if (refusal !== undefined) return refusal;
  writer.delete(table, id);
  return { table, id, before } as AppliedChange;
}

function guard(
  table: TableName,
  id: string,
  before: Readonly<AnyObject> | undefined,
  ifVersion: number | undefined,
): Refusal | undefined {
  if (before === undefined) return refuse('not-found', `${nounOf(table)} ${id} not found`);
  if (ifVersion !== undefined && before.version !== ifVersion) {
    return refuse('version-mismatch', 'update out of sequence');
  }
  return undefined;
}

/**
 * Refuses to delete a secret or config that is in use. The check is part of applying, so that no new service can start
 * using it in between.
 */
function inUse(
  writer: StateWriter,
  table: TableName,
  object: Readonly<AnyObject> | undefined,
): Refusal | undefined {
  if (object === undefined || (table !== 'secrets' && table !== 'configs')) return undefined;
  const users: string[] = [];
  for (const { spec } of writer.all('services')) {
    const { Secrets = [], Configs = [] } = spec.TaskTemplate.ContainerSpec ?? {};
    const uses =
      table === 'secrets'
        ? Secrets.some(({ SecretID }) => SecretID === object.id)
        : Configs.some(({ ConfigID }) => ConfigID === object.id);
    if (uses) users.push(spec.Name);
  }
  if (users.length === 0) return undefined;
  const { Name: name } = (object as Secret | Config).spec;
  const services = users.length === 1 ? 'service' : 'services';
  return refuse(
    'invalid-argument',
    `rpc error: code = InvalidArgument desc = ${nounOf(table)} '${name}' is in use by the following ${services}: ${users.join(', ')}`,
  );
}

const storeOwned = new Set(['id', 'version', 'specVersion', 'createdAtMs', 'updatedAtMs']);

/**
 * Returns the patch without the fields that the store manages, and without changes that would move a task's state
 * backwards.
 */
function effectiveFields(
  table: TableName,
  before: Readonly<AnyObject>,
  fields: object,
): Map<string, unknown> {
  const effective = new Map<string, unknown>();
  for (const [name, value] of Object.entries(fields)) {
    if (storeOwned.has(name)) continue;
    if (table === 'tasks' && movesBack(before as Task, name, value)) continue;
    effective.set(name, value);
  }
  return effective;
}

/**
 * Whether the update would move a task's status or desired state backwards, or remove it. An update to the same state
 * is allowed, because its message may be new (such as why there is no suitable node).
 */
function movesBack(task: Readonly<Task>, field: string, value: unknown): boolean {
  if (field === 'status') {
    const status = value as Task['status'] | null | undefined;
    return status === null || status === undefined || compareTaskStates(status.state, task.status.state) < 0;
  }
  if (field === 'desiredState') {
    const desired = value as Task['desiredState'] | null | undefined;
    return desired === null || desired === undefined || compareTaskStates(desired, task.desiredState) < 0;
  }
  return false;
}

const nameIndexOf = {
  services: 'serviceNames',
  networks: 'networkNames',
  secrets: 'secretNames',
  configs: 'configNames',
} as const;

/**
 * Returns a refusal if another object already has this object's name, node index or unique key, or if it would be a
 * second cluster.
 */
function findClash(writer: StateWriter, table: TableName, object: AnyObject): Refusal | undefined {
  switch (table) {
    case 'services':
    case 'networks':
    case 'secrets':
    case 'configs': {
      const { Name: name } = (object as Service | Network | Secret | Config).spec;
      if (!taken(writer.holderOf(nameIndexOf[table], name), object)) return undefined;
      // Swarm's wording, which clients and scripts look for.
      const prefix =
        table === 'secrets' || table === 'configs'
          ? 'rpc error: code = AlreadyExists desc ='
          : 'name conflicts with an existing object:';
      return refuse('conflict', `${prefix} ${nounOf(table)} ${name} already exists`);
    }
    case 'nodes': {
      const { index } = object as Node;
      const other = writer.holderOf('nodeIndexes', String(index));
      return taken(other, object)
        ? refuse('conflict', `node index ${index} is already assigned to node ${other?.id}`)
        : undefined;
    }
    case 'clusters': {
      for (const other of writer.all('clusters')) {
        if (other.id !== object.id) return refuse('conflict', `cluster ${other.id} already exists`);
      }
      return undefined;
    }
    case 'revisions':
    case 'tasks':
    case 'attachments':
      return undefined;
    default:
      return findRepeatedKey(writer, table, object as FeatureRow);
  }
}

function findRepeatedKey(writer: StateWriter, table: FeatureTableName, row: FeatureRow): Refusal | undefined {
  for (const [key, value] of Object.entries(row.uniqueKeys ?? {})) {
    if (writer.rowsByKey(table, key, value).some(({ id }) => id !== row.id))
      return refuse('conflict', `a ${nounOf(table)} with ${key} ${value} already exists`);
  }
  return undefined;
}

function taken(holder: Readonly<AnyObject> | undefined, object: AnyObject): boolean {
  return holder !== undefined && holder.id !== object.id;
}

function refuse(code: ErrorCode, message: string): Refusal {
  return { ok: false, code, message };
}

export function outcomeError(outcome: Refusal): EnxameError {
  return new EnxameError(outcome.code, outcome.message);
}
