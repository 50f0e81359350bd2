/** The content of an alert, independent of its destination. Pure. */
import type { Problem, Severity } from '#libs/status';
import { shortened } from '../events/event-record.js';

export interface Subject {
  key: string;
  message: string;
  details: string[];
  commands: string[];
  service?: string;
  stack?: string;
  node?: string;
  severity?: Severity;
  /** The problem is a one-time event, so it gets no reminder and no recovery message. */
  isEvent?: boolean;
}

export interface Notice extends Subject {
  /** Stays the same across delivery attempts. */
  id: string;
  type: 'problem' | 'reminder' | 'resolved' | 'event' | 'test';
  /** The problem was sent before, and has become more severe. */
  isWorse?: boolean;
  sinceMs: number;
  atMs: number;
}

export const reminderMs = 24 * 3_600_000;

export function subjectOf({
  key,
  message,
  details,
  commands,
  service,
  stack,
  object,
  severity,
  isEvent,
}: Problem): Subject {
  return {
    key,
    message: shortened(message, 1_000),
    details: details.slice(0, 10).map((line) => shortened(line, 500)),
    commands: commands.slice(0, 10),
    service,
    stack,
    node: object.type === 'node' ? object.name : undefined,
    severity,
    isEvent,
  };
}
