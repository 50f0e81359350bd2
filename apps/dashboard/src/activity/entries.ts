/** Merges events and audit entries into one timeline. Pure. */
import type { AuditEntry, StoredEvent } from '#libs/api-client';

export interface Entry extends Omit<StoredEvent, 'name'> {
  /** The user or token that made the change. Only audit entries have it. */
  actor?: string;
}

/**
 * Both lists and the result are newest first. Repeated events arrive already merged, and consecutive equal audit
 * entries are merged here.
 */
export function timeline(events: readonly Entry[], audit: readonly AuditEntry[]): Entry[] {
  const folded: Entry[] = [];
  for (const entry of audit.map(entryOfAudit)) {
    const later = folded.at(-1);
    if (later?.message === entry.message && later.actor === entry.actor) {
      later.count++;
      later.firstTime = entry.time;
    } else folded.push(entry);
  }
  return [...events, ...folded].sort((a, b) => Date.parse(b.time) - Date.parse(a.time));
}

function entryOfAudit({
  id,
  time,
  token,
  address,
  manager,
  method,
  path,
  object,
  status,
  refusal,
}: AuditEntry): Entry {
  const outcome =
    refusal === undefined ? (status >= 400 ? `, failed with status ${status}` : '') : `, refused: ${refusal}`;
  return {
    id,
    time,
    firstTime: time,
    count: 1,
    kind: 'audit',
    message: `${method} ${path.replace(/\b(\w{12})\w{13,}/, '$1')}${object ? ` for ${object}` : ''}${outcome}`,
    actor: token === undefined ? `root on ${manager}` : `${token} from ${address}`,
    level: status >= 400 ? 'problem' : 'info',
  };
}
