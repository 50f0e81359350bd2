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

/** Hides the password in each URL. A password may itself contain `@` or `/`. */
export const withoutPasswords = (text: string): string => text.replace(/(:\/\/[^\s:/@]*:)\S*@/g, '$1***@');

/** Leaves out what programs have printed, unless `withLogs`, because the destination's provider can read it. */
export function subjectOf(
  { key, message, details, quotes = [], commands, service, stack, object, severity, isEvent }: Problem,
  withLogs = false,
): Subject {
  return {
    key,
    message: shortened(withoutPasswords(message), 1_000),
    details: details
      .filter((line) => withLogs || !quotes.includes(line))
      .slice(0, 10)
      .map((line) => shortened(withoutPasswords(line), 500)),
    commands: commands.slice(0, 10),
    service,
    stack,
    node: object.type === 'node' ? object.name : undefined,
    severity,
    isEvent,
  };
}
