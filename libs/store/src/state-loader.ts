/** Builds a state in bulk from a snapshot's objects, which is faster than inserting each object into every index. */
import type { TableName, Tables, Task } from '#libs/model';
import { GroupedMap } from './grouped-map.js';
import { emptyIndexes, holdsIds, indexEntries } from './indexes.js';
import { Entries, OrderedMap } from './ordered-map.js';
import { emptyTables, mapNameOf, noTasks, StoreState, type Maps } from './state.js';

type Objects = Entries<unknown>;

export class StateLoader {
  readonly #named = new Map<keyof Maps, Objects>();
  readonly #grouped = new Map<keyof Maps, Map<string, Objects>>();
  readonly #taskCounts = noTasks();

  add(table: TableName, object: Readonly<Tables[TableName]>): void {
    entriesOf(this.#named, mapNameOf(table)).add(object.id, object);
    if (table === 'tasks') this.#taskCounts[(object as Task).status.state]++;
    for (const { index, group, key } of indexEntries(table, object)) {
      if (group === undefined) {
        entriesOf(this.#named, index).add(key, object);
        continue;
      }
      let groups = this.#grouped.get(index);
      if (groups === undefined) this.#grouped.set(index, (groups = new Map()));
      entriesOf(groups, group).add(key, holdsIds(index) ? object.id : object);
    }
  }

  *finish(index: number): Generator<void, StoreState> {
    const maps: Record<string, unknown> = { ...emptyTables(), ...emptyIndexes() };
    for (const [name, entries] of this.#named) {
      maps[name] = OrderedMap.of(entries);
      yield;
    }
    for (const [name, groups] of this.#grouped) {
      maps[name] = GroupedMap.of(groups);
      yield;
    }
    return new StoreState(index, maps as unknown as Maps, this.#taskCounts);
  }
}

function entriesOf<K>(map: Map<K, Objects>, key: K): Objects {
  let entries = map.get(key);
  if (entries === undefined) map.set(key, (entries = new Entries()));
  return entries;
}
