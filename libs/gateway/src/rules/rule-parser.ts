/** Traefik's rule language: matchers joined by `!`, `&&`, `||` and parentheses. The forms of versions 2 and 3 are both accepted. */
import { invalidArgument, suggestion } from '#libs/model';
import type { Match } from '../contract.js';
import { compilePattern, escapePattern } from './pattern.js';
import { addressRange, hostName, plainText, quoted, routePath, simpleName } from './values.js';

const lengthMax = 16_000;
const depthMax = 20;
/** Version 2 writes patterns as `{name}` or `{name:REGEXP}`. */
const placeholder = /(\{[A-Za-z_]\w*(?::(?:[^{}]|\{[^{}]*\})+)?\})/;

type Builder = (values: string[], isVersion2: boolean) => Match;

function joined(kind: 'all' | 'any', of: Match[]): Match {
  return of.length === 1 ? (of[0] as Match) : { kind, of };
}

/** Builds a matcher that accepts several values and matches if any of them does, as in Traefik v2. */
function anyOf(build: (value: string, isVersion2: boolean) => Match): Builder {
  return (values, isVersion2) =>
    joined(
      'any',
      values.map((value) => build(value, isVersion2)),
    );
}

function fromTemplate(template: string, segment: string): string {
  const parts = template.split(placeholder).map((part, index) => {
    if (index % 2 === 0) return escapePattern(part);
    return `(?:${part.includes(':') ? part.slice(part.indexOf(':') + 1, -1) : segment})`;
  });
  return parts.join('');
}

function pathMatcher(kind: 'path' | 'path-prefix'): Builder {
  return anyOf((path) => {
    if (!placeholder.test(path)) return { kind, path: routePath(path) };
    return {
      kind: 'path-pattern',
      pattern: compilePattern(`^${fromTemplate(path, '[^/]+')}${kind === 'path' ? '$' : ''}`),
    };
  });
}

function pair(values: string[]): [name: string, value: string] {
  const [name = '', value] = values;
  if (value === undefined || values.length > 2)
    throw invalidArgument('header and query matchers take two arguments: a name and a value');
  return [simpleName(name), plainText(value)];
}

const host = anyOf((name) =>
  name === '*' ? { kind: 'all', of: [] } : { kind: 'host', name: hostName(name) },
);

const header: Builder = (values) => {
  const [name, value] = pair(values);
  return { kind: 'header', name: name.toLowerCase(), value };
};

const headerPattern: Builder = (values) => {
  const [name, source] = pair(values);
  return { kind: 'header-pattern', name: name.toLowerCase(), pattern: compilePattern(source) };
};

const query: Builder = (values) => {
  const pairs = values[0]?.includes('=') ? values.map((each) => each.split(/=(.*)/s, 2)) : [values];
  const matches = pairs.map((each): Match => {
    const [name, value] = pair(each.length === 1 ? [...each, ''] : each);
    return { kind: 'query', name, value };
  });
  return joined('all', matches);
};

const builders: Record<string, Builder> = {
  Host: host,
  HostHeader: host,
  HostRegexp: anyOf((source, isVersion2) => ({
    kind: 'host-pattern',
    pattern: compilePattern(
      isVersion2 || placeholder.test(source) ? `(?i)^${fromTemplate(source, '[^.]+')}$` : source,
    ),
  })),
  Path: pathMatcher('path'),
  PathPrefix: pathMatcher('path-prefix'),
  PathRegexp: anyOf((source) => ({ kind: 'path-pattern', pattern: compilePattern(source) })),
  Method: anyOf((method) => ({ kind: 'method', method: simpleName(method).toUpperCase() })),
  Header: header,
  Headers: header,
  HeaderRegexp: headerPattern,
  HeadersRegexp: headerPattern,
  Query: query,
  QueryRegexp(values, isVersion2) {
    if (values.length === 1) return query(values, isVersion2);
    const [name, source] = pair(values);
    return { kind: 'query-pattern', name, pattern: compilePattern(source) };
  },
  ClientIP: anyOf((range) => ({ kind: 'client', range: addressRange(range) })),
};

class Parser {
  #rest: string;
  readonly #isVersion2: boolean;

  constructor(text: string, isVersion2: boolean) {
    this.#rest = text.trim();
    this.#isVersion2 = isVersion2;
  }

  parse(): Match {
    const match = this.#either(0);
    if (this.#rest !== '') throw this.#expected('&& or ||');
    return match;
  }

  #either(depth: number): Match {
    const both = (): Match =>
      joined(
        'all',
        this.#separated(/^&&/, () => this.#term(depth)),
      );
    return joined('any', this.#separated(/^\|\|/, both));
  }

  #separated<T>(separator: RegExp, read: () => T): T[] {
    const all = [read()];
    while (this.#take(separator)) all.push(read());
    return all;
  }

  #term(depth: number): Match {
    if (depth > depthMax) throw invalidArgument(`the rule is nested more than ${depthMax} levels deep`);
    if (this.#take(/^!/)) return { kind: 'not', of: this.#term(depth + 1) };
    const match = this.#take(/^\(/) ? this.#either(depth + 1) : this.#matcher();
    if (!this.#take(/^\)/)) throw this.#expected('")"');
    return match;
  }

  /** Reads up to the closing parenthesis. */
  #matcher(): Match {
    const name = this.#take(/^(\w+)\s*\(/)?.[1];
    if (name === undefined) throw this.#expected('a matcher such as Host(`example.com`)');
    const known = Object.keys(builders);
    const build = builders[known.find((each) => each.toLowerCase() === name.toLowerCase()) ?? ''];
    if (build === undefined)
      throw invalidArgument(`unknown matcher ${quoted(name)}${suggestion(name, known)}`);
    return build(
      this.#separated(/^,/, () => this.#string()),
      this.#isVersion2,
    );
  }

  #string(): string {
    const [, raw, escaped] = this.#take(/^(?:`([^`]+)`|"((?:[^"\\]|\\["\\])+)")/) ?? [];
    const value = raw ?? escaped?.replace(/\\(.)/g, '$1');
    if (value === undefined) throw this.#expected('a value in backticks or double quotes');
    return value;
  }

  #take(token: RegExp): RegExpExecArray | undefined {
    const found = token.exec(this.#rest) ?? undefined;
    if (found) this.#rest = this.#rest.slice(found[0].length).trimStart();
    return found;
  }

  #expected(what: string): Error {
    return invalidArgument(
      `expected ${what} at ${this.#rest === '' ? 'the end of the rule' : quoted(this.#rest)}`,
    );
  }
}

/** Throws `invalid-argument` with the mistake and its position. */
export function parseRule(text: string, { isVersion2 = false } = {}): Match {
  if (text.length > lengthMax) throw invalidArgument(`the rule is longer than ${lengthMax} characters`);
  return new Parser(text, isVersion2).parse();
}
