/**
 * A faster `{ ...object, ...fields }` for code that runs once per task. In Node.js 20, V8 creates a new hidden class
 * for every spread with additional fields. That takes microseconds, stays in memory until a full collection, and slows
 * down every reader of the object.
 */
export function extended<T extends object, Fields extends object>(object: T, fields: Fields): T & Fields {
  return Object.assign({}, object, fields);
}
