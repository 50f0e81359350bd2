/**
 * Reads entries that are no longer in memory from the disk, for this member's state machine or for a lagging member.
 * The entries are used in the step that delivers them, and then dropped. So it does no harm if the log has changed
 * meanwhile: entries that are still missing are requested again.
 */
import type { CoreState } from './state.js';
import type { Entry, MemberId } from './types.js';

/**
 * Allows one pending request per reader. The reader is the member that needs the entries, or this member for its state
 * machine.
 */
export function load(state: CoreState, reader: MemberId, from: number): void {
  if (state.loading.has(reader)) return;
  state.loading.add(reader);
  const through = state.log.heldFrom - 1;
  state.emit({ kind: 'load', reader, from, through, bytesMax: state.config.appendBytesMax, afterPersist: 0 });
}

export function takeLoaded(state: CoreState, reader: MemberId, entries: readonly Entry[]): void {
  state.loading.delete(reader);
  state.log.lend(entries);
}
