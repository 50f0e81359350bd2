/**
 * Memoizes `derive` per object, for as long as the object lives. The objects must be immutable. A node balances
 * thousands of services, and a change replaces the object of only one.
 */
export function remembered<From extends object, Result extends object>(
  derive: (from: From) => Result,
): (from: From) => Result {
  const results = new WeakMap<From, Result>();
  return (from) => {
    let result = results.get(from);
    if (result === undefined) results.set(from, (result = derive(from)));
    return result;
  };
}
