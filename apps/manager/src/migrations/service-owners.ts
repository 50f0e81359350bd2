/**
 * In formats 2 to 5, a service that a stack's token created has no owner label. Its history or the audit log names the
 * token, so it gets the label, and the stack's tokens keep their access. Pure.
 */
import {
  ownerStackOf,
  stackOfName,
  tokenStackLabel,
  type Change,
  type ClusterView,
  type Service,
} from '#libs/model';
import { pastSpecs } from '#libs/orchestrator';
import { auditTable, type AuditEntry } from '../access/tokens/audit/audit-table.js';
import { tokenTable } from '../access/tokens/token-table.js';

/** An audit entry more than this far from a service's creation time is about an earlier service of that name. */
const requestMsMax = 60_000;

export function addServiceOwners(view: ClusterView): Change[] {
  // Oldest first, so the last creation of each name stays.
  const creations = new Map(
    [...auditTable.rows(view).all()]
      .filter(({ path, status }) => status === 201 && path.endsWith('/services/create'))
      .map((entry) => [entry.object, entry]),
  );
  return [...view.services.all()].flatMap((service) => {
    const { id, version: ifVersion, spec } = service;
    const creator = creatorOf(view, service, creations.get(`service ${spec.Name}`));
    const known = (creator && tokenTable.find(view, 'name', creator)?.stacks) || [];
    const stack = stackOfName(spec.Name, { own: known, known });
    if (stack === undefined) return [];
    const fields = { spec: { ...spec, Labels: { ...spec.Labels, [tokenStackLabel]: stack } } };
    return { op: 'patch', table: 'services', id, ifVersion, fields };
  });
}

/** Undefined once the service has had an owner label, because an admin revokes access by removing that. */
function creatorOf(
  view: ClusterView,
  service: Readonly<Service>,
  creation: Readonly<AuditEntry> | undefined,
): string | undefined {
  const past = pastSpecs.where(view, 'service', service.id);
  if ([service, ...past].some(({ spec }) => ownerStackOf(spec.Labels) !== undefined)) return undefined;
  const author = [service.release, ...past].find((entry) => entry?.number === 1)?.author;
  if (author !== undefined) return /^token (.+)/.exec(author)?.[1];
  return creation && Math.abs(creation.atMs - service.createdAtMs) <= requestMsMax
    ? creation.token
    : undefined;
}
