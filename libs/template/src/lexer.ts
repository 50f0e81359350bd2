/** Splits a template into text and the tokens of its actions, by the rules of Go's text/template. */
import { templateError } from './template-error.js';

export interface Token {
  kind:
    | 'text'
    | 'open'
    | 'close'
    | 'space'
    | 'field'
    | 'variable'
    | 'word'
    | 'string'
    | 'character'
    | 'number'
    | 'sign'
    | 'end';
  /** String and character literals are decoded. Other tokens are as written. */
  value: string;
  /** Offset in the template, for messages. */
  at: number;
}

const wordPattern = /[\p{L}_][\p{L}\p{Nd}_]*/uy;
const numberPattern = /[+-]?(?:0[xX][\da-fA-F_]+|0[bB][01_]+|0[oO][0-7_]+|[\d_]*\.?[\d_]+(?:[eE][+-]?\d+)?)/y;
const signs = [':=', '=', '|', '(', ')', ',', '.'];
const escapes: Readonly<Record<string, string>> = {
  a: '\u0007',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
  "'": "'",
  '"': '"',
};

export function tokensOf(template: string): Token[] {
  const tokens: Token[] = [];
  let at = 0;
  let trimNext = false;
  while (at < template.length) {
    const open = template.indexOf('{{', at);
    const end = open < 0 ? template.length : open;
    // `{{- ` trims the whitespace before it, and ` -}}` the whitespace after it.
    const trimsBefore = open >= 0 && /^-\s/.test(template.slice(open + 2, open + 4));
    let text = template.slice(at, end);
    if (trimNext) text = text.trimStart();
    if (trimsBefore) text = text.trimEnd();
    if (text !== '') tokens.push({ kind: 'text', value: text, at });
    if (open < 0) break;
    const action = new ActionLexer(template, open, open + (trimsBefore ? 4 : 2));
    tokens.push(...action.read());
    ({ at, trimNext } = action);
  }
  tokens.push({ kind: 'end', value: '', at: template.length });
  return tokens;
}

/** Tokens of a `{{...}}`. */
class ActionLexer {
  at: number;
  trimNext = false;
  readonly #text: string;
  readonly #open: number;
  readonly #tokens: Token[] = [];

  constructor(text: string, open: number, at: number) {
    this.#text = text;
    this.#open = open;
    this.at = at;
  }

  read(): Token[] {
    if (this.#text.startsWith('/*', this.at)) {
      this.#comment();
      return [];
    }
    this.#push('open', '{{', this.#open);
    while (!this.#closes()) this.#token();
    this.#push('close', '}}', this.at);
    return this.#tokens;
  }

  #comment(): void {
    const end = this.#text.indexOf('*/', this.at);
    if (end < 0) throw templateError(this.#text, this.#open, 'unclosed comment');
    this.at = end + 2;
    if (!this.#closes()) throw templateError(this.#text, end, 'comment ends before closing delimiter');
  }

  /** Consumes `}}` or ` -}}` and returns true, if one comes next. */
  #closes(): boolean {
    const close = /\s-\}\}|\}\}/y;
    close.lastIndex = this.at;
    const found = close.exec(this.#text)?.[0];
    if (found === undefined) return false;
    this.trimNext = found.length > 2;
    this.at += found.length;
    return true;
  }

  #push(kind: Token['kind'], value: string, at: number): void {
    this.#tokens.push({ kind, value, at });
  }

  #token(): void {
    const from = this.at;
    const next = this.#text[from];
    if (next === undefined) throw templateError(this.#text, this.#open, 'unclosed action');
    if (/\s/.test(next)) {
      this.at++;
      if (this.#tokens.at(-1)?.kind !== 'space') this.#push('space', ' ', from);
    } else if (next === '"' || next === "'") this.#quoted(next);
    else if (next === '`') this.#raw();
    else if (next === '.' && this.#match(wordPattern, from + 1) !== undefined) {
      this.#push('field', this.#take(wordPattern, from + 1), from);
    } else if (next === '$') this.#push('variable', `$${this.#take(wordPattern, from + 1)}`, from);
    else if (/[\d+\-.]/.test(next) && this.#match(numberPattern, from) !== undefined) {
      this.#push('number', this.#take(numberPattern, from), from);
    } else if (this.#match(wordPattern, from) !== undefined) {
      this.#push('word', this.#take(wordPattern, from), from);
    } else {
      const sign = signs.find((each) => this.#text.startsWith(each, from));
      if (sign === undefined) {
        throw templateError(this.#text, from, `unexpected ${JSON.stringify(next)} in action`);
      }
      this.at += sign.length;
      this.#push('sign', sign, from);
    }
  }

  #match(pattern: RegExp, at: number): string | undefined {
    pattern.lastIndex = at;
    return pattern.exec(this.#text)?.[0];
  }

  #take(pattern: RegExp, at: number): string {
    const found = this.#match(pattern, at) ?? '';
    this.at = at + found.length;
    return found;
  }

  #raw(): void {
    const from = this.at;
    const end = this.#text.indexOf('`', from + 1);
    if (end < 0) throw templateError(this.#text, from, 'unterminated raw quoted string');
    this.at = end + 1;
    this.#push('string', this.#text.slice(from + 1, end), from);
  }

  #quoted(quote: string): void {
    const from = this.at++;
    let value = '';
    for (;;) {
      const next = this.#text[this.at];
      if (next === undefined || next === '\n') {
        throw templateError(
          this.#text,
          from,
          `unterminated ${quote === '"' ? 'quoted string' : 'character constant'}`,
        );
      }
      this.at++;
      if (next === quote) break;
      value += next === '\\' ? this.#escape(from) : next;
    }
    if (quote === "'" && [...value].length !== 1) {
      throw templateError(this.#text, from, 'malformed character constant');
    }
    this.#push(quote === '"' ? 'string' : 'character', value, from);
  }

  #escape(from: number): string {
    const code = /x([\da-fA-F]{2})|u([\da-fA-F]{4})|U([\da-fA-F]{8})|([0-7]{3})/y;
    code.lastIndex = this.at;
    const found = code.exec(this.#text);
    if (found !== null) {
      this.at += found[0].length;
      const value =
        found[4] === undefined ? Number.parseInt(found[0].slice(1), 16) : Number.parseInt(found[4], 8);
      if (value <= 0x10ffff) return String.fromCodePoint(value);
    }
    const plain = escapes[this.#text[this.at] ?? ''];
    if (found !== null || plain === undefined)
      throw templateError(this.#text, from, 'invalid escape sequence in a string');
    this.at++;
    return plain;
  }
}
