/** What the manager, the agent and the CLI share about `enxame exec`, `run` and `forward`. */
import type { Labelled } from './labels/index.js';

/** Marks the temporary job of an `enxame run`, and its container. The value is the name of the service that it was copied from. */
export const runLabel = 'com.enxame.run';

/** On a run's container: the size that its terminal starts with, as `ROWSxCOLUMNS`. */
export const runTerminalLabel = 'com.enxame.run.terminal';

/**
 * True for the temporary job of an `enxame run`. Its result matters only to that command, so it causes no problem
 * report or alert, and is not part of a deployment.
 */
export function isCommandRun(spec: Labelled | undefined): boolean {
  return spec?.Labels?.[runLabel] !== undefined;
}

export interface TerminalSize {
  rows: number;
  columns: number;
}

/** What a manager asks of a task's node, in the body of `POST /containers/:id/channel`. */
export type ChannelRequest = {
  /** The ID of a service that must not scale to zero while the channel is open. */
  keepsAwake?: string;
} & (
  | { kind: 'exec'; command: string[]; env?: string[]; user?: string; terminal?: TerminalSize }
  | { kind: 'run' }
  | { kind: 'forward'; port: number }
);

/** Followed by a service's ID. The agent reports to the leader that somebody is waiting for the service. */
export const wakePath = '/_enxame/wake';
