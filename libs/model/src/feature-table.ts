/**
 * Tables of features, beside Swarm's own. A table is declared once, in its feature's directory, and registered nowhere: its
 * name says which feature it belongs to and each row carries its own index keys. So every manager stores, indexes and checks
 * the rows alike, including a manager that has never heard of the table. Pure.
 */
import type { Change, ClusterView, Draft, StoreEvent, TableView } from './changes.js';
import type { FeatureName } from './features.js';
import type { FeatureRow, FeatureTableName, ObjectMeta, DerivedFields } from './objects.js';

type Row = ObjectMeta & { id: string };

/** Computes one key of a row. A row is left out of the index if this returns undefined. */
type KeyOf<T extends Row> = (row: Readonly<Draft<T>>) => string | undefined;

export interface RowChange<T> {
  /** Absent for a new row. */
  before?: Readonly<T>;
  /** Absent for a deleted row. */
  after?: Readonly<T>;
}

export interface TableDeclaration<T extends Row, Unique extends string, Index extends string> {
  /** `FEATURE/NOUN`, such as `api-tokens/token`. The noun appears in error messages. */
  name: `${FeatureName}/${string}`;
  /**
   * The rows record status, not settings, so changing them does not trigger a backup of the cluster's state. Changes to
   * all other tables do.
   */
  isStatus?: true;
  /** Keys that no two rows may share: a write that would repeat one fails with `conflict`. */
  unique?: Record<Unique, KeyOf<T>>;
  /** Keys to find rows by. Keys are stored with the row, so a key added later exists only in rows written since. */
  indexes?: Record<Index, KeyOf<T>>;
  /**
   * Reports the creation, update and removal of rows in `docker events`, with this type and these attributes. Set
   * `isHistory` to omit removals, for a table that deletes rows only to make room for newer ones.
   */
  events?: { type: string; isHistory?: true; attributes(row: Readonly<Draft<T>>): Record<string, string> };
}

const statusTables = new Set<string>();

/** Whether the table was declared with `isStatus`. */
export const isStatusTable = (name: string): boolean => statusTables.has(name);

export class FeatureTable<T extends Row, Unique extends string = never, Index extends string = never> {
  readonly name: FeatureTableName;
  readonly #declaration: TableDeclaration<T, Unique, Index>;

  constructor(declaration: TableDeclaration<T, Unique, Index>) {
    this.name = declaration.name;
    this.#declaration = declaration;
    if (declaration.isStatus) statusTables.add(this.name);
  }

  rows(view: ClusterView): TableView<T> {
    return view.table(this.name) as TableView<unknown> as TableView<T>;
  }

  find(view: ClusterView, key: Unique, value: string): Readonly<T> | undefined {
    return view.rowsByKey(this.name, key, value)[0] as Readonly<T> | undefined;
  }

  /** In ascending order of id. */
  where(view: ClusterView, key: Index, value: string): readonly Readonly<T>[] {
    return view.rowsByKey(this.name, key, value) as readonly unknown[] as readonly Readonly<T>[];
  }

  put(row: Draft<T>): Change {
    const object = { ...row, ...this.#derive(row) } as unknown as Draft<FeatureRow>;
    return { op: 'put', table: this.name, object };
  }

  /** Fails with `version-mismatch` if the row has changed since `before` was read. An `undefined` field is removed. */
  patch(before: Readonly<T>, fields: Partial<Omit<Draft<T>, 'id'>>): Change {
    const derived = this.#derive({ ...before, ...fields });
    return {
      op: 'patch',
      table: this.name,
      id: before.id,
      fields: { ...fields, ...derived },
      ifVersion: before.version,
    };
  }

  delete(id: string, ifVersion?: number): Change {
    return { op: 'delete', table: this.name, id, ...(ifVersion === undefined ? {} : { ifVersion }) };
  }

  /** Returns the changes that a log entry made to this table. */
  changesIn({ changes }: Pick<StoreEvent, 'changes'>): RowChange<T>[] {
    return changes.filter(({ table }) => table === this.name) as unknown as RowChange<T>[];
  }

  #derive(row: Readonly<Draft<T>>): DerivedFields {
    const { unique, indexes, events } = this.#declaration;
    return {
      ...(events === undefined ? {} : { shownAs: { ...events, attributes: events.attributes(row) } }),
      ...(unique === undefined ? {} : { uniqueKeys: computeKeys(unique, row) }),
      ...(indexes === undefined ? {} : { indexKeys: computeKeys(indexes, row) }),
    };
  }
}

function computeKeys<T extends Row>(
  keys: Record<string, KeyOf<T>>,
  row: Readonly<Draft<T>>,
): Record<string, string> {
  const computed: Record<string, string> = {};
  for (const [name, keyOf] of Object.entries(keys)) {
    const value = keyOf(row);
    if (value !== undefined) computed[name] = value;
  }
  return computed;
}

/** The feature that a table belongs to; undefined for Swarm's own tables. */
export function featureOfTable(table: string): string | undefined {
  const end = table.indexOf('/');
  return end < 0 ? undefined : table.slice(0, end);
}
