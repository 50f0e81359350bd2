/** Events and audit entries as the lines of one timeline. Pure. */
import type { AuditEntry } from '#libs/api-client';
import { shortImage } from '../format.js';

export interface Entry {
  id: string;
  atMs: number;
  /** `service`, `node`, `audit` and so on. */
  kind: string;
  name: string;
  text: string;
  /** Who did it. Only the audit log knows. */
  actor?: string;
  isBad: boolean;
}

export interface DockerEvent {
  Type: string;
  Action: string;
  Actor: { ID: string; Attributes?: Record<string, string> };
  timeNano: number;
}

const actions: Readonly<Record<string, string>> = { create: 'created', update: 'updated', remove: 'removed' };
const fieldNames: Readonly<Record<string, string>> = { updatestate: 'rollout' };

export function entryOfEvent({ Type, Action, Actor, timeNano }: DockerEvent, id: string): Entry {
  const { name = Actor.ID, ...attributes } = Actor.Attributes ?? {};
  const shown = (value: string): string => shortImage(value).replace(/^rollback_/, 'rollback ');
  const details = Object.entries(attributes).flatMap(([key, value]) => {
    if (key.endsWith('.old')) return [];
    if (!key.endsWith('.new')) return `${key}: ${value}`;
    const field = key.slice(0, -'.new'.length);
    const before = field in fieldNames ? undefined : attributes[`${field}.old`];
    return `${fieldNames[field] ?? field} ${before === undefined ? '' : `${shown(before)} → `}${shown(value)}`;
  });
  const verb = Action === 'update' && details.length > 0 ? [] : [actions[Action] ?? Action];
  const states = [attributes['state.new'], attributes['updatestate.new'], attributes['state']].join(' ');
  const isBad = /down|paused|rollback|failed/.test(states);
  return { id, atMs: timeNano / 1e6, kind: Type, name, text: [...verb, ...details].join(', '), isBad };
}

export function entryOfAudit({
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
    atMs: Date.parse(time),
    kind: 'audit',
    name: object ?? '',
    text: `${method} ${path}${outcome}`,
    actor: token === undefined ? `root on ${manager}` : `${token} from ${address}`,
    isBad: status >= 400,
  };
}

export const eventsMax = 5_000;

/** Reads the stream of `/events`, and keeps the newest. */
export class EventReader {
  entries: Entry[] = [];
  readonly #decoder = new TextDecoder();
  #rest = '';
  #count = 0;

  push(chunk: Uint8Array): void {
    const lines = (this.#rest + this.#decoder.decode(chunk, { stream: true })).split('\n');
    this.#rest = lines.pop()!;
    for (const line of lines)
      this.entries.push(entryOfEvent(JSON.parse(line) as DockerEvent, `event-${this.#count++}`));
    if (this.entries.length > 1.2 * eventsMax) this.entries = this.entries.slice(-eventsMax);
  }
}
