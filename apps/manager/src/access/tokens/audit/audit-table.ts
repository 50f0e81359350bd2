import { FeatureTable, type ObjectMeta } from '#libs/model';
import type { Role } from '../../../api/routing/index.js';

/** Never holds a request's body, query string or headers. */
export interface AuditEntry extends ObjectMeta {
  /** Starts with the time of the request, so the table's order is chronological. */
  id: string;
  atMs: number;
  /** The token's name. Absent for a node's own socket. */
  token?: string;
  role: Role;
  /** The client's IP address. Absent for a node's own socket. */
  address?: string;
  /** Host name of the manager that served the request. */
  manager: string;
  method: string;
  path: string;
  object?: string;
  /** 0 if the client disconnected before the response. */
  status: number;
  refusal?: string;
}

export const auditTable = new FeatureTable<AuditEntry>({ name: 'api-tokens/audit-entry', isStatus: true });
