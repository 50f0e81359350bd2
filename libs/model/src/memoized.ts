/**
 * Memoizes `derive` per object, for as long as the object lives. Objects must be immutable. When one of thousands of
 * services changes, only its result is recomputed.
 */
export function memoized<From extends object, Result extends object>(
  derive: (from: From) => Result,
): (from: From) => Result {
  const results = new WeakMap<From, Result>();
  return (from) => {
    let result = results.get(from);
    if (result === undefined) results.set(from, (result = derive(from)));
    return result;
  };
}
