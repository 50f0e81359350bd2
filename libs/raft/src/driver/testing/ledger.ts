import type { StateMachine } from '../../contract.js';

/** A state machine that stores the applied entries as a list of lines. */
export class Ledger implements StateMachine {
  lines: string[] = [];

  apply({ data }: { data: Uint8Array }): number {
    return this.lines.push(Buffer.from(data).toString());
  }

  advance(): void {
    // Entries without content change nothing here.
  }

  snapshot(): Iterable<Uint8Array> {
    return this.lines.map((line) => Buffer.from(line));
  }

  *restore(chunks: Iterable<Uint8Array>): Iterable<void> {
    const lines: string[] = [];
    for (const chunk of chunks) yield void lines.push(Buffer.from(chunk).toString());
    this.lines = lines;
  }
}
