/** The key sequence that detaches from a terminal without ending its program. The default is `ctrl-p,ctrl-q`. */
import { invalidArgument } from '#libs/model';

const keysDefault = 'ctrl-p,ctrl-q';
const controlKeys: Readonly<Record<string, number>> = { '@': 0, '[': 27, '\\': 28, ']': 29, '^': 30, _: 31 };

/** Throws `invalid-argument` if the text is not a valid list of keys. */
export function parseDetachKeys(text: string): Buffer {
  const codes = (text === '' ? keysDefault : text).split(',').map((key) => {
    if (key.length === 1) return key.charCodeAt(0);
    const letter = /^ctrl-(.)$/.exec(key)?.[1];
    if (letter !== undefined && letter >= 'a' && letter <= 'z') return letter.charCodeAt(0) - 96;
    const code = letter === undefined ? undefined : controlKeys[letter];
    if (code === undefined) throw invalidArgument(`Invalid detach keys (${text}) provided`);
    return code;
  });
  return Buffer.from(codes);
}

export class DetachKeys {
  readonly #keys: Buffer;
  #matched = 0;

  constructor(text: string) {
    this.#keys = parseDetachKeys(text);
  }

  /** Returns the input to pass to the program. A partial match of the sequence is held back until the match fails. */
  filter(chunk: Buffer): { data: Buffer; detach: boolean } {
    const passed: number[] = [];
    for (const byte of chunk) {
      if (byte === this.#keys[this.#matched]) {
        this.#matched++;
        if (this.#matched === this.#keys.length) return { data: Buffer.from(passed), detach: true };
        continue;
      }
      passed.push(...this.#keys.subarray(0, this.#matched));
      this.#matched = 0;
      if (byte === this.#keys[0]) this.#matched = 1;
      else passed.push(byte);
    }
    return { data: Buffer.from(passed), detach: false };
  }
}
