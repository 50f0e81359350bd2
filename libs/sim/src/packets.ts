/** Packets of the simulated network. */
import type { Command, PeerMessage, Recovered } from '#libs/raft';
import type { KeyValueInput, KeyValueOutput } from './linearizability/key-value.js';

export interface ClientRequest {
  /** The id of this attempt, which distinguishes its response from those to earlier attempts. */
  id: number;
  client: string;
  sequence: number;
  input: KeyValueInput;
}

export type ClientOutcome =
  | { kind: 'done'; output: KeyValueOutput }
  /**
   * The client should retry with the same sequence number: a read failed, or a write was refused because of overload.
   */
  | { kind: 'again' }
  /** The operation may or may not have been applied, and may still be applied later. */
  | { kind: 'unknown' };

export type Packet =
  /** A message between two members' drivers. */
  | { kind: 'peer'; message: PeerMessage }
  | { kind: 'request'; request: ClientRequest }
  | { kind: 'response'; id: number; outcome: ClientOutcome };

export function describePacket(packet: Packet): string {
  return describe(packet);
}

export function describeCommand({ kind, ...rest }: Command): string {
  return `${kind} ${describe(rest)}`;
}

export function describeRecovered(recovered: Recovered): string {
  return describe(recovered);
}

/** Formats a value for the trace, with entries shortened to their index, term and kind. */
function describe(what: object): string {
  return JSON.stringify(what, (key, value: unknown) => {
    if (key !== 'entries' || !Array.isArray(value)) return value;
    return value
      .map(({ index, term, kind }: Record<string, unknown>) => `${index}/${term} ${kind}`)
      .join(', ');
  });
}
