import type { Change, Service } from '#libs/model';

/** Stops the service's current version, which then starts no task until it is deployed again. */
export function halt({ id, version, revisionId }: Readonly<Service>): Change {
  return { op: 'patch', table: 'services', id, ifVersion: version, fields: { haltedRevisionId: revisionId } };
}
