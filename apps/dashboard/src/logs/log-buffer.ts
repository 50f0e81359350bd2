/** Turns the stream of `/services/ID/logs?timestamps=1&details=1` into lines, and keeps the newest. Pure. */
export const linesMax = 100_000;
/** Longer lines are cut: a browser lays out a line of megabytes too slowly. */
export const lineLengthMax = 4_000;
const charactersMax = 40_000_000;
/** Room for the time and the details in front of a line. */
const prefixLengthMax = 1_000;

export interface LogLine {
  /** The line's sequence number, which also counts dropped lines. */
  number: number;
  time: string;
  taskId: string;
  /** Set for lines from the history, whose tasks the cluster may have forgotten. */
  source?: { name: string; color: number };
  text: string;
  isStderr: boolean;
}

// oxlint-disable-next-line no-control-regex -- colors and other terminal codes, which would show as garbage
const controlCodes = /\u001b\[[0-?]*[ -/]*[@-~]|[\u0000-\u0008\u000b-\u001f\u007f]/g;
const linePattern = /^(\S+) \S*?task\.id=(\w+)\S* ?(.*)$/s;

export const shownText = (whole: string): string =>
  (whole.length > lineLengthMax ? `${whole.slice(0, lineLengthMax)}…` : whole).replace(controlCodes, '');

export class LogBuffer {
  #lines: LogLine[] = [];
  #count = 0;
  #characters = 0;
  /** Without a TTY the stream has Docker's frames: a header of 8 bytes, then data. */
  #isFramed: boolean | undefined;
  #header: number[] = [];
  #frame = { stream: 1, bytesLeft: 0 };
  readonly #streams = [0, 1].map(() => ({ decoder: new TextDecoder(), rest: '' }));
  #found = { search: '', lines: [] as LogLine[], upTo: 0 };

  /** How many of the oldest lines were dropped. */
  get dropped(): number {
    return this.#count - this.#lines.length;
  }

  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    // A line starts with the digit of a year, and a frame with the number of a stream.
    this.#isFramed ??= chunk[0]! <= 2;
    if (this.#isFramed) this.#readFrames(chunk);
    else this.#readText(chunk, false);
    // Trim in batches, so that the cost per line does not grow with the size of the buffer.
    if (this.#lines.length > linesMax * 1.1 || this.#characters > charactersMax * 1.1) this.#trim();
  }

  /** Returns the lines that contain the text, ignoring case. Repeating a search scans only the new lines. */
  lines(text = ''): readonly LogLine[] {
    const search = text.toLowerCase();
    if (search === '') return this.#lines;
    if (search !== this.#found.search) this.#found = { search, lines: [], upTo: this.dropped };
    for (const line of this.#lines.slice(this.#found.upTo - this.dropped))
      if (line.text.toLowerCase().includes(search)) this.#found.lines.push(line);
    this.#found.upTo = this.#count;
    return this.#found.lines;
  }

  #readFrames(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length; ) {
      if (this.#frame.bytesLeft > 0) {
        const data = chunk.subarray(at, at + this.#frame.bytesLeft);
        this.#readText(data, this.#frame.stream === 2);
        this.#frame.bytesLeft -= data.length;
        at += data.length;
      } else if (this.#header.push(chunk[at++]!) === 8) {
        const bytesLeft = this.#header.slice(4).reduce((sum, byte) => sum * 256 + byte, 0);
        this.#frame = { stream: this.#header[0]!, bytesLeft };
        this.#header = [];
      }
    }
  }

  #readText(data: Uint8Array, isStderr: boolean): void {
    const stream = this.#streams[Number(isStderr)]!;
    const parts = (stream.rest + stream.decoder.decode(data, { stream: true })).split('\n');
    stream.rest = parts.pop()!.slice(0, prefixLengthMax + lineLengthMax);
    for (const part of parts) {
      const [, time = '', taskId = '', whole = part] = linePattern.exec(part) ?? [];
      this.#lines.push({
        number: this.#count++,
        time,
        taskId,
        text: shownText(whole),
        isStderr,
      });
      this.#characters += this.#lines.at(-1)!.text.length;
    }
  }

  #trim(): void {
    let first = 0;
    while (this.#lines.length - first > linesMax || this.#characters > charactersMax)
      this.#characters -= this.#lines[first++]!.text.length;
    this.#lines = this.#lines.slice(first);
    this.#found = { search: '', lines: [], upTo: 0 };
  }
}
