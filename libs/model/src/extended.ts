/**
 * `{ ...object, ...fields }` for what is done once for each task. To a spread with further fields V8 of Node.js 20 gives a hidden class of
 * its own every time, which takes microseconds, stays until a full collection and slows down every reader of the object.
 */
export function extended<T extends object, Fields extends object>(object: T, fields: Fields): T & Fields {
  return Object.assign({}, object, fields);
}
