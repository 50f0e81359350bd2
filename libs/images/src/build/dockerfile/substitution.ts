/**
 * Variables and quotes in a Dockerfile's words: `$name`, `${name}` with the modifiers `:- - :+ + :? ?`, `# ## % %%`
 * and `/ //`, by the rules of Docker's reference ("Environment replacement").
 */
import { EnxameError, invalidArgument } from '#libs/model';

export type Variables = ReadonlyMap<string, string>;

/** Limit on braces within braces, which are read by recursion. */
const depthMax = 100;
const resultLengthMax = 1024 * 1024;
/** A variable name: an identifier in any script, a number, or one of the shell's special parameters. */
const namePattern = /^(?:[\p{L}_][\p{L}\p{Nd}_]*|\p{Nd}+|[@*#?$!-])/u;

/** Removes quotes and replaces variables in a word, which stays one word; unknown variables are empty. */
export function substitute(word: string, variables: Variables, escape: string): string {
  return named(word, () => new Lexer(word, variables, escape).run());
}

/** Calls `read`, and adds the word to the message of any error. */
function named<Result>(word: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof EnxameError)) throw error;
    throw invalidArgument(`failed to process ${JSON.stringify(word)}: ${error.message}`);
  }
}

/** Like `substitute`, but splits at unquoted white space, including that in a variable's value. Drops empty words. */
export function substituteWords(word: string, variables: Variables, escape: string): string[] {
  return named(word, () => new Lexer(word, variables, escape).runWords());
}

/** Expands variables in a here-document, where quotes are literal. The escape character is always the backslash. */
export function substituteText(text: string, variables: Variables): string {
  return new Lexer(text, variables, '\\', { hasQuotes: false }).run();
}

/** Returns the undefined variables that a word refers to. Syntax errors are ignored. */
export function missingIn(word: string, variables: Variables, escape: string): string[] {
  const lexer = new Lexer(word, variables, escape);
  try {
    lexer.run();
  } catch (error) {
    if (!(error instanceof EnxameError)) throw error;
  }
  return [...lexer.missing];
}

class Lexer {
  readonly missing = new Set<string>();
  #at = 0;
  #depth = 0;
  #words: string[] = [];
  #current = '';
  #inWord = false;
  readonly #text: string;
  readonly #variables: Variables;
  readonly #escape: string;
  readonly #hasQuotes: boolean;

  constructor(text: string, variables: Variables, escape: string, { hasQuotes = true } = {}) {
    this.#hasQuotes = hasQuotes;
    this.#text = text;
    this.#variables = variables;
    this.#escape = escape;
  }

  run(): string {
    return this.#process('');
  }

  runWords(): string[] {
    this.#process('', true);
    if (this.#inWord) this.#words.push(this.#current);
    return this.#words.filter((word) => word !== '');
  }

  /** Processes the text up to the character `end`, or to the end of the text if `end` is empty. */
  #process(end: string, splits = false): string {
    let result = '';
    const add = (text: string, isQuoted: boolean): void => {
      result += text;
      if (result.length > resultLengthMax)
        throw invalidArgument(`a variable expands to more than ${resultLengthMax} characters`);
      if (splits) this.#addToWords(text, isQuoted);
    };
    while (this.#at < this.#text.length) {
      const character = this.#text[this.#at] ?? '';
      if (end !== '' && character === end) {
        this.#at++;
        return result;
      }
      if (character === "'" && this.#hasQuotes) add(this.#singleQuoted(), true);
      else if (character === '"' && this.#hasQuotes) add(this.#doubleQuoted(), true);
      else if (character === '$') add(this.#dollar(), false);
      else if (character === this.#escape) {
        const next = this.#text[this.#at + 1];
        // An escape character at the very end is dropped.
        if (next !== undefined) add(next, true);
        this.#at += 2;
      } else {
        add(character, false);
        this.#at++;
      }
    }
    if (end !== '') throw invalidArgument(`syntax error: missing '${end}' in "${this.#text}"`);
    return result;
  }

  #addToWords(text: string, isQuoted: boolean): void {
    if (isQuoted) {
      this.#current += text;
      this.#inWord = true;
      return;
    }
    for (const character of text) {
      if (!/\s/.test(character)) {
        this.#current += character;
        this.#inWord = true;
      } else if (this.#inWord) {
        this.#words.push(this.#current);
        this.#current = '';
        this.#inWord = false;
      }
    }
  }

  #singleQuoted(): string {
    const close = this.#text.indexOf("'", this.#at + 1);
    if (close < 0)
      throw invalidArgument(`unexpected end of statement while looking for matching single-quote`);
    const inner = this.#text.slice(this.#at + 1, close);
    this.#at = close + 1;
    return inner;
  }

  /** `keepsEscapes` is for patterns, which interpret escapes themselves. */
  #doubleQuoted(keepsEscapes = false): string {
    let result = '';
    this.#at++;
    while (this.#at < this.#text.length) {
      const character = this.#text[this.#at] ?? '';
      if (character === '"') {
        this.#at++;
        return result;
      }
      if (character === '$') {
        result += this.#dollar();
      } else if (character === this.#escape) {
        const next = this.#text[this.#at + 1];
        if (next === undefined) break;
        result += ['"', '$', this.#escape].includes(next) && !keepsEscapes ? next : character + next;
        this.#at += 2;
      } else {
        result += character;
        this.#at++;
      }
    }
    throw invalidArgument('unexpected end of statement while looking for matching double-quote');
  }

  #dollar(): string {
    const rest = this.#text.slice(this.#at + 1);
    if (rest.startsWith('{')) {
      this.#at += 2;
      if (++this.#depth > depthMax) throw invalidArgument('variables are nested too deeply');
      const value = this.#braced();
      this.#depth--;
      return value;
    }
    const name = namePattern.exec(rest)?.[0];
    this.#at += 1 + (name?.length ?? 0);
    if (name === undefined) return '$';
    return this.#valueOf(name) ?? '';
  }

  #valueOf(name: string): string | undefined {
    const value = this.#variables.get(name);
    if (value === undefined) this.missing.add(name);
    return value;
  }

  #braced(): string {
    const name = namePattern.exec(this.#text.slice(this.#at))?.[0];
    if (name === undefined) throw invalidArgument(`syntax error: bad substitution in "${this.#text}"`);
    this.#at += name.length;
    const value = this.#valueOf(name);
    const rest = this.#text.slice(this.#at);
    if (rest.startsWith('}')) {
      this.#at++;
      return value ?? '';
    }
    const operator = /^(?::[-+?]|[-+?]|##|#|%%|%|\/\/|\/)/.exec(rest)?.[0];
    if (operator === undefined) {
      throw invalidArgument(`unsupported modifier (${rest[0] ?? ''}) in substitution`);
    }
    this.#at += operator.length;
    if (operator.startsWith('/')) return this.#replaced(value ?? '', operator === '//');
    if (operator.startsWith('#') || operator.startsWith('%')) {
      return trimmed(value ?? '', this.#rawUntilBrace(), operator);
    }
    const word = this.#process('}');
    // With a colon, an empty value counts as unset.
    const isSet = value !== undefined && (!operator.startsWith(':') || value !== '');
    switch (operator.at(-1)) {
      case '-':
        return isSet ? (value ?? '') : word;
      case '+':
        return isSet ? word : '';
      default:
        if (!isSet) throw invalidArgument(`${name}: ${word === '' ? 'is not allowed to be unset' : word}`);
        return value ?? '';
    }
  }

  /** A pattern keeps its escapes; its variables are replaced. */
  #rawUntilBrace(stop = '}'): string {
    let result = '';
    while (this.#at < this.#text.length) {
      const character = this.#text[this.#at] ?? '';
      if (character === stop || character === '}') {
        if (character === stop) this.#at++;
        return result;
      }
      if (character === '$') result += this.#dollar();
      else if (character === "'" && this.#hasQuotes) result += this.#singleQuoted();
      else if (character === '"' && this.#hasQuotes) result += this.#doubleQuoted(true);
      else if (character === this.#escape) {
        result += `\\${this.#text[this.#at + 1] ?? ''}`;
        this.#at += 2;
      } else {
        result += character;
        this.#at++;
      }
    }
    throw invalidArgument(`syntax error: missing '}' in "${this.#text}"`);
  }

  #replaced(value: string, all: boolean): string {
    const pattern = this.#rawUntilBrace('/');
    const by = this.#text[this.#at - 1] === '/' ? this.#process('}') : '';
    if (this.#text[this.#at - 1] !== '}') this.#at++;
    const expression = new RegExp(patternSource(pattern, true), all ? 'gu' : 'u');
    return value.replace(expression, () => by);
  }
}

function trimmed(value: string, pattern: string, operator: string): string {
  const isGreedy = operator.length === 2;
  const source = patternSource(pattern, isGreedy);
  if (operator.startsWith('#')) return value.replace(new RegExp(`^(?:${source})`, 'u'), '');
  const whole = new RegExp(`^(?:${source})$`, 'u');
  // The longest suffix starts earliest, so a greedy match searches from the start and a lazy one from the end.
  const starts = Array.from({ length: value.length + 1 }, (_none, i) => i);
  for (const start of isGreedy ? starts : starts.reverse()) {
    if (whole.test(value.slice(start))) return value.slice(0, start);
  }
  return value;
}

/** `*` and `?` of a shell pattern as a regular expression. */
function patternSource(pattern: string, isGreedy: boolean): string {
  let source = '';
  for (let at = 0; at < pattern.length; at++) {
    const character = pattern[at] ?? '';
    if (character === '*') source += isGreedy ? '[^]*' : '[^]*?';
    else if (character === '?') source += '[^]';
    else {
      const literal = character === '\\' && at + 1 < pattern.length ? (pattern[++at] ?? '') : character;
      source += literal.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&');
    }
  }
  return source;
}
