/**
 * `derive`, done once for each object and kept for as long as that lives. For objects that never change: of the thousands of services that a
 * node balances, a change brings one anew.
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
