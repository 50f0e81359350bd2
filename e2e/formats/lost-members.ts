/**
 * Lists the members of an old response that are missing or different in the current one. New object members are
 * allowed.
 */
export function lostMembers(then: unknown, now: unknown, path = ''): string[] {
  if (typeof then !== 'object' || then === null) {
    return then === now ? [] : [`${path}: ${JSON.stringify(then)} is ${JSON.stringify(now)} now`];
  }
  const present = (now ?? {}) as Record<string, unknown>;
  const lost = Object.entries(then).flatMap(([name, member]) =>
    lostMembers(member, present[name], `${path}.${name}`),
  );
  const grew = Array.isArray(then) && Array.isArray(now) && now.length > then.length;
  return grew ? [...lost, `${path}: has ${now.length} items now, not ${then.length}`] : lost;
}
