/**
 * Looks up positions in the `mappings` of a source map (ECMA-426). Node's `SourceMap` builds and sorts an array for every
 * segment, which takes half a second of CPU for the agent. On a busy machine, that is long enough to miss heartbeats.
 */

/** Numbers count from 0. `source` is an index into the map's `sources`. */
export interface Position {
  source: number;
  line: number;
  column: number;
}

/** A place in the text. Each segment stores its differences from the one before, so a cursor carries their sums. */
interface Cursor extends Position {
  offset: number;
  isMapped: boolean;
}

const digits = new Uint8Array(128);
for (const [value, digit] of [
  ...'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/',
].entries())
  digits[digit.charCodeAt(0)] = value;
/** A small integer, which unlike `Infinity` keeps the compiled loop valid. */
const lastColumn = 2 ** 30 - 1;
const comma = ','.charCodeAt(0);

export class Mappings {
  readonly #text: string;
  /** The start of each generated line, as far as lookups have needed them. */
  readonly #starts: Cursor[] = [{ offset: 0, source: 0, line: 0, column: 0, isMapped: false }];

  constructor(text: string) {
    this.#text = text;
  }

  /** Returns the origin of the last segment that begins at or before this place in the generated code. */
  find(line: number, column: number): Position | undefined {
    const starts = this.#starts;
    while (starts.length <= line && starts.at(-1)!.offset < this.#text.length)
      starts.push(this.#readLine(starts.at(-1)!, lastColumn));
    const found = this.#readLine(starts[line] ?? starts.at(-1)!, column);
    return found.isMapped ? { source: found.source, line: found.line, column: found.column } : undefined;
  }

  /** One loop over local variables, because it runs two million times before the compiler has warmed up. */
  #readLine(start: Readonly<Cursor>, columnMax: number): Cursor {
    const text = this.#text;
    let { offset, source, line, column, isMapped } = start;
    const semicolon = text.indexOf(';', offset);
    const end = semicolon < 0 ? text.length : semicolon;
    for (let generated = 0, field = 0, bits = 0, shift = 0; offset < end; offset++) {
      const code = text.charCodeAt(offset);
      if (code === comma) {
        field = 0;
        continue;
      }
      // Each digit has five bits of the number, and a sixth that says whether more follow. The lowest bit is the sign.
      const digit = digits[code]!;
      bits |= (digit & 31) << shift;
      shift += 5;
      if (digit >= 32) continue;
      const difference = bits & 1 ? -(bits >>> 1) : bits >>> 1;
      if (field === 0) generated += difference;
      else if (field === 1) source += difference;
      else if (field === 2) line += difference;
      else if (field === 3) column += difference;
      if (generated > columnMax) break;
      isMapped = field++ > 0;
      bits = shift = 0;
    }
    return { offset: end + 1, source, line, column, isMapped };
  }
}
