/**
 * Translates Go's regular expressions, which Traefik's labels use, to PCRE2. HAProxy rejects its whole configuration if
 * one pattern does not compile, so only syntax that is known to compile is accepted, and all literals are escaped.
 */
import { invalidArgument } from '#libs/model';
import type { Replacement } from '../contract.js';
import { literalPattern } from '../haproxy/text.js';
import { plainText, quoted } from './values.js';

const lengthMax = 4_000;
const depthMax = 40;
/**
 * The limit for the estimated compiled size in bytes, which PCRE2 limits to 64 KiB. PCRE2 copies a group for each
 * repetition.
 */
const sizeMax = 30_000;
const namedClass =
  /^\[:\^?(?:alnum|alpha|ascii|blank|cntrl|digit|graph|lower|print|punct|space|upper|word|xdigit):\]/;
const controlEscapes: Record<string, string> = { t: '\t', n: '\n', r: '\r', f: '\f', v: '\v', a: '\x07' };

class Translator {
  /** The name of each group; the first is the whole match. */
  readonly groups: string[] = [''];
  readonly #source: string;
  #rest: string;
  #output = '';

  constructor(source: string) {
    this.#source = source;
    this.#rest = plainText(source);
  }

  translate(): string {
    this.#sequence(0);
    if (this.#rest !== '') throw this.#refusal('a ")" has no matching "("');
    // With `s`, an encoded line break cannot make `.*` miss a path.
    return checkedLength(`(?s)${this.#output}`);
  }

  /** Reads up to the end of the group, and returns the estimated compiled size. */
  #sequence(depth: number): number {
    let size = 0;
    while (this.#rest !== '' && !this.#rest.startsWith(')')) {
      const unrepeatable = this.#take(/^(?:[|^$]|\\[AzbB]|\(\?(?:[imsU]+|[imsU]*-[imsU]+)\))/);
      if (unrepeatable) this.#output += unrepeatable[0];
      size += unrepeatable ? 4 : this.#repeated(this.#atom(depth));
      if (size > sizeMax) throw this.#refusal('it is too large');
    }
    return size;
  }

  #atom(depth: number): { size: number; isGroup?: true } {
    if (/^(?:[*+?]|\{\d+(?:,\d*)?\})/.test(this.#rest))
      throw this.#refusal(`"${this.#rest[0]}" has nothing to repeat`);
    if (this.#rest.startsWith('(')) return { size: this.#group(depth) + 12, isGroup: true };
    if (this.#take(/^\[/)) return { size: this.#class() };
    const shorthand = this.#take(/^(?:\.|\\[dDwWsS])/);
    const text = shorthand?.[0] ?? literalPattern(this.#character());
    // PCRE2 matches bytes, so a character of several bytes must repeat as a whole.
    this.#output += text.length > 4 ? `(?:${text})` : text;
    return text.length > 4 ? { size: 20, isGroup: true } : { size: 2 };
  }

  #repeated({ size, isGroup }: { size: number; isGroup?: true }): number {
    const [text, min = '1', max = ''] = this.#take(/^(?:[*+?]|\{(\d+)(?:,(\d*))?\})\??/) ?? [];
    if (text === undefined) return size;
    const most = Number(max || min);
    if (most > 1_000 || Number(min) > most)
      throw this.#refusal(
        `${text} is not a valid repetition: counts must be 1000 or less, with the smaller count first`,
      );
    this.#output += text;
    return isGroup ? (size + 8) * Math.max(1, most) : size + 8;
  }

  #group(depth: number): number {
    if (depth >= depthMax) throw this.#refusal('it is nested too deeply');
    const plain = this.#take(/^\(\?[imsU]*(?:-[imsU]+)?:/);
    const capturing = plain ?? this.#take(/^\((?:\?P?<(\w+)>|(?!\?))/);
    if (!capturing) throw this.#refusal('lookarounds and other "(?" forms are not supported');
    if (!plain) this.groups.push(capturing[1] ?? '');
    this.#output += plain ? plain[0] : '(';
    const size = this.#sequence(depth + 1);
    if (!this.#take(/^\)/)) throw this.#refusal('a ")" is missing');
    this.#output += ')';
    return size;
  }

  #class(): number {
    this.#output += this.#take(/^\^/) ? '[^' : '[';
    do {
      const whole = this.#take(namedClass) ?? this.#take(/^\\[dDwWsS]/);
      if (whole) {
        this.#output += whole[0];
        continue;
      }
      if (this.#rest === '') throw this.#refusal('a "]" is missing');
      const first = this.#character();
      const last = this.#take(/^-(?=[^\]])/) ? this.#character() : first;
      if (last < first) throw this.#refusal(`the range ${first}-${last} is reversed`);
      if (last > '\x7f') throw this.#refusal('a character class may contain only ASCII');
      this.#output += literalPattern(first) + (last === first ? '' : `-${literalPattern(last)}`);
    } while (!this.#take(/^\]/));
    this.#output += ']';
    return 40;
  }

  #character(): string {
    const [, plain, punctuation, digits, control] =
      this.#take(/^(?:([^\\])|\\([ -/:-@[-`{-~])|\\x([\da-fA-F]{2})|\\([tnrfva]))/u) ?? [];
    const character =
      plain ??
      punctuation ??
      (digits ? String.fromCharCode(parseInt(digits, 16)) : controlEscapes[control ?? '']);
    if (character === undefined) throw this.#refusal(`the escape ${this.#rest.slice(0, 2)} is not supported`);
    return character;
  }

  #take(token: RegExp): RegExpExecArray | undefined {
    const found = token.exec(this.#rest) ?? undefined;
    if (found) this.#rest = this.#rest.slice(found[0].length);
    return found;
  }

  #refusal(reason: string): Error {
    return invalidArgument(`invalid regular expression ${quoted(this.#source)}: ${reason}`);
  }
}

/** Throws if the text is too long for the fixed-size buffer into which HAProxy reads a converter's arguments. */
function checkedLength(text: string): string {
  if (text.length > lengthMax) throw invalidArgument('the regular expression or its replacement is too long');
  return text;
}

export function compilePattern(source: string): string {
  return new Translator(source).translate();
}

/** `template` refers to groups as in Go: `$1`, `${1}` or `${name}`, and `$$` for a dollar sign. */
export function compileReplacement(
  source: string,
  template: string,
  encode: (text: string) => string,
): Replacement {
  const translator = new Translator(source);
  const pattern = translator.translate();
  const parts = template.split(/(\$(?:\$|\w+|\{\w+\}))/).flatMap((part, index): (string | number)[] => {
    if (index % 2 === 0) return part === '' ? [] : [encode(part)];
    if (part === '$$') return ['$'];
    const name = part.replace(/[${}]/g, '');
    const group = /^\d+$/.test(name) ? Number(name) : translator.groups.indexOf(name);
    if (group < 0 || group >= translator.groups.length) return [];
    if (group > 9) throw invalidArgument(`${part}: a replacement can refer only to capture groups 1 to 9`);
    return [group];
  });
  checkedLength(literalPattern(parts.join('--')));
  return { pattern, parts };
}

/** Escapes text as a Go regular expression that matches it literally. */
export function escapePattern(text: string): string {
  return text.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&');
}
