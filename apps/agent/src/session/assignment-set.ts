/** This node's assignments as the leader has sent them: items by kind and id. */
import {
  EnxameError,
  withChange,
  type AssignmentDelta,
  type AssignmentItem,
  type AssignmentKind,
  type FeatureItem,
} from '#libs/model';

type SwarmKind = Exclude<AssignmentKind, FeatureItem['kind']>;
type ItemOf<Kind, Item = AssignmentItem> = Item extends { kind: infer Its }
  ? Kind extends Its
    ? Item
    : never
  : never;
type Tables = { [Kind in SwarmKind]: Map<string, ItemOf<Kind>> };

function emptyTables(): Tables {
  return {
    task: new Map(),
    revision: new Map(),
    network: new Map(),
    peer: new Map(),
    balance: new Map(),
    attachment: new Map(),
    settings: new Map(),
    secret: new Map(),
    config: new Map(),
  };
}

export class AssignmentSet {
  #tables = emptyTables();
  /** The tables of Swarm's kinds and of all other kinds that have arrived, including those with no consumer here. */
  #byKind = byKind(this.#tables);
  #generation = 0;

  get generation(): number {
    return this.#generation;
  }

  get tables(): Readonly<Tables> {
    return this.#tables;
  }

  /** The items of a feature's kind, by id. */
  items<Item extends FeatureItem>(kind: Item['kind']): ReadonlyMap<string, Item> {
    return this.#tableOf(kind) as Map<string, Item>;
  }

  /**
   * Applies a message and returns the kinds that it changed. A complete message replaces everything. Throws
   * `failed-precondition` if the generation is not newer than the last one, which means that it comes from a former
   * leader.
   */
  apply(delta: AssignmentDelta): ReadonlySet<AssignmentKind> {
    if (delta.generation <= this.#generation) {
      throw new EnxameError(
        'failed-precondition',
        `the leader's updates arrived out of order: this node received update ${delta.generation} after update ${this.#generation}`,
      );
    }
    this.#generation = delta.generation;
    const changed = new Set(delta.complete ? this.#byKind.keys() : []);
    if (delta.complete) {
      this.#tables = emptyTables();
      this.#byKind = byKind(this.#tables);
    }
    const changing = (kind: AssignmentKind): Map<string, AssignmentItem> => {
      changed.add(kind);
      return this.#tableOf(kind);
    };
    for (const item of delta.put) changing(item.kind).set(item.id, item);
    if (delta.complete) return changed;
    for (const change of delta.changes) {
      const table = changing(change.kind);
      table.set(change.id, withChange(table.get(change.id), change));
    }
    for (const { kind, id } of delta.remove) changing(kind).delete(id);
    return changed;
  }

  #tableOf(kind: AssignmentKind): Map<string, AssignmentItem> {
    let table = this.#byKind.get(kind);
    if (table === undefined) this.#byKind.set(kind, (table = new Map()));
    return table;
  }
}

function byKind(tables: Tables): Map<AssignmentKind, Map<string, AssignmentItem>> {
  return new Map(Object.entries(tables) as [AssignmentKind, Map<string, AssignmentItem>][]);
}
