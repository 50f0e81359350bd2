/**
 * Before 0.7.0, a service created by a stack's token got no owner label. This looks up its creator in the service's
 * history or the audit log, so that the stack's tokens keep their access after an upgrade.
 */
import { ownerStackOf, stackOfName, type ClusterView, type Service } from '#libs/model';
import { pastSpecs } from '#libs/orchestrator';
import { auditTable, type AuditEntry } from '../audit/audit-table.js';
import { tokenTable } from '../token-table.js';

/** An audit entry more than this far from a service's creation time is about an earlier service of that name. */
const requestMsMax = 60_000;

/**
 * Returns a lookup from a service's name to the one of `stacks` whose token created it, if any. The lookup caches the
 * audit log, so use it for one request only.
 */
export function creatorStacks(
  currentView: () => ClusterView,
  stacks: readonly string[],
): (name: string) => string | undefined {
  let creations: Map<string | undefined, Readonly<AuditEntry>> | undefined;

  function auditedCreator(view: ClusterView, { spec, createdAtMs }: Readonly<Service>): string | undefined {
    // Oldest first, so the last creation of each name stays.
    creations ??= new Map(
      [...auditTable.rows(view).all()]
        .filter(({ path, status }) => status === 201 && path.endsWith('/services/create'))
        .map((entry) => [entry.object, entry]),
    );
    const entry = creations.get(`service ${spec.Name}`);
    return entry && Math.abs(entry.atMs - createdAtMs) <= requestMsMax ? entry.token : undefined;
  }

  return (name) => {
    if (!stacks.some((stack) => name.startsWith(`${stack}_`))) return undefined;
    const view = currentView();
    const service = view.serviceByName(name);
    if (service === undefined) return undefined;
    const past = pastSpecs.where(view, 'service', service.id);
    // Once a service has had an owner label, ignore its creator, so that an admin can revoke access by removing the
    // label.
    if ([service, ...past].some(({ spec }) => ownerStackOf(spec.Labels) !== undefined)) return undefined;
    const author = [service.release, ...past].find((entry) => entry?.number === 1)?.author;
    const creator = author === undefined ? auditedCreator(view, service) : /^token (.+)/.exec(author)?.[1];
    const known = (creator && tokenTable.find(view, 'name', creator)?.stacks) || [];
    const stack = stackOfName(name, { own: known, known });
    return stacks.find((each) => each === stack);
  };
}
