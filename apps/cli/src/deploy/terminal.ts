/** The output of a deployment: permanent lines and, on a terminal, a live block below them that is redrawn. */
import { printable, warningLine } from '../output.js';

export class Terminal {
  readonly #output: NodeJS.WriteStream;
  readonly #warned = new Set<string>();
  #live: readonly string[] = [];

  constructor(output: NodeJS.WriteStream) {
    this.#output = output;
  }

  /** Whether a block of that many lines can be redrawn. Otherwise callers print each change as a line. */
  canRedraw(lines: number): boolean {
    return this.#output.isTTY && process.env['TERM'] !== 'dumb' && lines < this.#output.rows;
  }

  print(...lines: string[]): void {
    this.#above(() => this.#output.write(textOf(lines)));
  }

  /** Prints each warning only once, because the dry run and the real write return the same warnings. */
  warn(message: string): void {
    if (this.#warned.has(message)) return;
    this.#warned.add(message);
    this.#above(() => process.stderr.write(textOf([warningLine(message)])));
  }

  showLive(lines: readonly string[]): void {
    if (!this.canRedraw(lines.length) || lines.join('\n') === this.#live.join('\n')) return;
    this.#above(() => (this.#live = lines));
  }

  #above(write: () => void): void {
    if (this.#live.length > 0) this.#output.write(`\u001b[${this.#live.length}A\u001b[J`);
    write();
    // Cut the lines to the terminal's width, because a wrapped line would break the count of lines to erase.
    this.#output.write(textOf(this.#live, this.#output.columns - 1));
  }
}

function textOf(lines: readonly string[], width = Infinity): string {
  return lines.map((line) => `${printable(line).slice(0, width)}\n`).join('');
}
