/** Recognizes an update that only scales or restarts a service. Pure. */
import { shownServiceSpec, type ServiceSpec } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';

/** Also true if the spec is unchanged. */
export function isOnlyScaled(before: ServiceSpec, sent: ServiceSpec): boolean {
  const [wanted, scaled] = [shownServiceSpec(sent), shownServiceSpec(scaledLike(before, sent))];
  return (
    isDeepStrictEqual(wanted.Labels, scaled.Labels) && isDeepStrictEqual(essence(wanted), essence(scaled))
  );
}

/** `before` with the number of replicas and the restart counter of `sent`. */
export function scaledLike(before: ServiceSpec, sent: ServiceSpec): ServiceSpec {
  const { ForceUpdate } = sent.TaskTemplate;
  return {
    ...before,
    Mode: sent.Mode,
    TaskTemplate: { ...before.TaskTemplate, ...(ForceUpdate && { ForceUpdate }) },
  };
}

const orderedLists = ['Command', 'Args', 'Test', 'Preferences', 'Nameservers', 'Search'];

/** Normalizes a spec for comparison. When the docker CLI sends a spec back, it adds empty members and sorts lists. */
export function essence(value: unknown, key = ''): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) {
    const items = value.map((item) => JSON.stringify(essence(item)));
    return orderedLists.includes(key) ? items : items.sort();
  }
  const members = Object.entries(value).filter(([, member]) => !isEmpty(member));
  members.sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(members.map(([name, member]) => [name, essence(member, name)]));
}

/** Absent, false, zero, empty, or made of nothing but such values: Go clients send many of these. */
export function isEmpty(value: unknown): boolean {
  return !value || (typeof value === 'object' && Object.values(value).every(isEmpty));
}
