/** Events and audit entries as the lines of one timeline. Pure. */
import type { AuditEntry } from '#libs/api-client';
import { shortImage, shortTaskName } from '../format.js';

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
  scope?: string;
  timeNano: number;
}

const actions: Readonly<Record<string, string>> = { create: 'created', update: 'updated', remove: 'removed' };
/** Their values are whole sentences. */
const sentenceKeys = ['rollout.message', 'scale.reason', 'reason', 'error', 'warning'];

/** Undefined for what would only be noise: of a node's own events, only containers that failed are worth a line. */
export function entryOfEvent(event: DockerEvent, id: string): Entry | undefined {
  const { Type: kind, Action, Actor, scope, timeNano } = event;
  const { name = Actor.ID, ...attributes } = Actor.Attributes ?? {};
  const entry = { id, atMs: timeNano / 1e6, kind, name };
  if (scope === 'local') {
    const text = kind === 'container' ? containerFailure(Action, attributes['exitCode']) : undefined;
    const isTask = 'com.docker.swarm.task.id' in attributes;
    return text === undefined
      ? undefined
      : { ...entry, name: isTask ? shortTaskName(name) : name, text, isBad: true };
  }
  const details = Object.keys(attributes).flatMap((key) => describe(key, attributes) ?? []);
  const verb = Action === 'update' && details.length > 0 ? [] : [actions[Action] ?? Action];
  const states = [attributes['state.new'], attributes['updatestate.new'], attributes['state']].join(' ');
  return {
    ...entry,
    text: [...verb, ...details].join(', '),
    isBad: /down|paused|rollback|failed/.test(states),
  };
}

function containerFailure(action: string, exitCode = '0'): string | undefined {
  if (action === 'oom') return 'ran out of memory';
  if (action === 'health_status: unhealthy') return 'became unhealthy';
  // 137 and 143 are how containers end when they are stopped on purpose.
  return action === 'die' && !['0', '137', '143'].includes(exitCode)
    ? `exited with code ${exitCode}`
    : undefined;
}

function describe(key: string, attributes: Readonly<Record<string, string>>): string | undefined {
  const value = shortImage(attributes[key]);
  if (key.endsWith('.old') || key === 'rollout.percent') return undefined;
  if (sentenceKeys.includes(key)) return value;
  if (key === 'updatestate.new') return 'rollout.message' in attributes ? undefined : `rollout ${value}`;
  if (!key.endsWith('.new')) return `${key}: ${value}`;
  const field = key.slice(0, -'.new'.length);
  return `${field} ${shortImage(attributes[`${field}.old`])} → ${value}`;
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
    text: `${method} ${path.replace(/\b(\w{12})\w{13,}/, '$1')}${outcome}`,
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
    for (const line of lines) {
      const entry = entryOfEvent(JSON.parse(line) as DockerEvent, `event-${this.#count++}`);
      if (entry !== undefined) this.entries.push(entry);
    }
    if (this.entries.length > 1.2 * eventsMax) this.entries = this.entries.slice(-eventsMax);
  }
}
