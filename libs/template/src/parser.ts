/** Parses tokens into a tree. The grammar and the error messages are those of Go's text/template/parse. */
import { tokensOf, type Token } from './lexer.js';
import { templateError } from './template-error.js';
import type { Command, Node, Operand, Pipeline, Template } from './tree.js';

const depthMax = 100;
const keywords = ['if', 'with', 'range', 'else', 'end', 'template', 'define', 'block', 'break', 'continue'];

export function parseTemplate(text: string, functions: ReadonlySet<string>): Template {
  return new Parser(text, functions).template();
}

class Parser {
  readonly #text: string;
  readonly #functions: ReadonlySet<string>;
  readonly #tokens: Token[];
  readonly #defined = new Map<string, Node[]>();
  /** The variables in scope. */
  #variables = ['$'];
  #next = 0;
  #depth = 0;
  #ranges = 0;

  constructor(text: string, functions: ReadonlySet<string>) {
    this.#text = text;
    this.#functions = functions;
    this.#tokens = tokensOf(text);
  }

  template(): Template {
    const { nodes, endedBy } = this.#nodes();
    if (endedBy !== 'end of text') throw this.#error(`unexpected {{${endedBy}}}`);
    return { text: this.#text, body: nodes, defined: this.#defined };
  }

  #error(why: string, at = this.#tokens[Math.max(0, this.#next - 1)]?.at ?? 0): Error {
    return templateError(this.#text, at, why);
  }

  #peek(): Token {
    return this.#tokens[this.#next] ?? (this.#tokens.at(-1) as Token);
  }

  #take(): Token {
    const token = this.#peek();
    this.#next++;
    return token;
  }

  #skipSpace(): void {
    while (this.#peek().kind === 'space') this.#next++;
  }

  #is(kind: Token['kind'], value?: string): boolean {
    const token = this.#peek();
    return token.kind === kind && (value === undefined || token.value === value);
  }

  /** Until `{{end}}`, `{{else...}}` or the end of the text. */
  #nodes(): { nodes: Node[]; endedBy: 'end' | 'else' | 'end of text' } {
    if (++this.#depth > depthMax) throw this.#error(`the template is nested deeper than ${depthMax} levels`);
    const nodes: Node[] = [];
    for (;;) {
      const token = this.#take();
      if (token.kind === 'end') {
        this.#depth--;
        return { nodes, endedBy: 'end of text' };
      }
      if (token.kind === 'text') {
        nodes.push({ kind: 'text', text: token.value });
        continue;
      }
      this.#skipSpace();
      const word = this.#peek();
      if (word.kind === 'word' && (word.value === 'end' || word.value === 'else')) {
        this.#next++;
        if (word.value === 'end') this.#close('end');
        this.#depth--;
        return { nodes, endedBy: word.value };
      }
      const node = this.#action();
      if (node !== undefined) nodes.push(node);
    }
  }

  #close(context: string): void {
    this.#skipSpace();
    const token = this.#take();
    if (token.kind !== 'close') throw this.#error(`unexpected ${JSON.stringify(token.value)} in ${context}`);
  }

  #action(): Node | undefined {
    const { kind, value, at } = this.#peek();
    if (kind !== 'word' || !keywords.includes(value)) {
      const pipeline = this.#pipeline('command');
      this.#close('command');
      return { kind: 'output', pipeline };
    }
    this.#next++;
    switch (value) {
      case 'if':
      case 'with':
      case 'range':
        return this.#control(value);
      case 'break':
      case 'continue':
        if (this.#ranges === 0) throw this.#error(`{{${value}}} outside {{range}}`, at);
        this.#close(value);
        return { kind: value };
      case 'template': {
        const name = this.#name('template');
        const pipeline = this.#is('close') ? undefined : this.#pipeline('template');
        this.#close('template');
        return { kind: 'template', name, pipeline, at };
      }
      case 'define': {
        if (this.#depth > 1) throw this.#error('unexpected {{define}}', at);
        this.#define('define', this.#name('define'));
        return undefined;
      }
      default: {
        const name = this.#name('block');
        const pipeline = this.#pipeline('block');
        this.#define('block', name);
        return { kind: 'template', name, pipeline, at };
      }
    }
  }

  #name(context: string): string {
    this.#skipSpace();
    const token = this.#take();
    if (token.kind !== 'string')
      throw this.#error(`unexpected ${JSON.stringify(token.value)} in ${context} clause`);
    this.#skipSpace();
    return token.value;
  }

  /** Parses a named template, which cannot see the enclosing variables. */
  #define(context: string, name: string): void {
    this.#close(context);
    const outer = this.#variables;
    this.#variables = ['$'];
    const { nodes, endedBy } = this.#nodes();
    if (endedBy !== 'end') throw this.#error(`unexpected {{${endedBy}}} in ${context}`);
    this.#variables = outer;
    this.#defined.set(name, nodes);
  }

  #control(kind: 'if' | 'with' | 'range'): Node {
    const outer = this.#variables.length;
    const pipeline = this.#pipeline(kind);
    this.#close(kind);
    if (kind === 'range') this.#ranges++;
    const { nodes: body, endedBy } = this.#nodes();
    if (kind === 'range') this.#ranges--;
    if (endedBy === 'end of text') throw this.#error('unexpected EOF');
    const otherwise = endedBy === 'else' ? this.#otherwise(kind) : [];
    this.#variables.length = outer;
    return { kind, pipeline, body, otherwise };
  }

  /** Parses what follows `{{else`: either another condition, which shares the same `{{end}}`, or the else body. */
  #otherwise(kind: string): Node[] {
    this.#skipSpace();
    const word = this.#peek();
    if (word.kind === 'word' && word.value === kind && kind !== 'range') {
      this.#next++;
      if (++this.#depth > depthMax)
        throw this.#error(`the template is nested deeper than ${depthMax} levels`);
      const node = this.#control(kind as 'if' | 'with');
      this.#depth--;
      return [node];
    }
    this.#close('else');
    const { nodes, endedBy } = this.#nodes();
    if (endedBy !== 'end') throw this.#error(endedBy === 'else' ? 'unexpected {{else}}' : 'unexpected EOF');
    return nodes;
  }

  #pipeline(context: string): Pipeline {
    this.#skipSpace();
    const { at } = this.#peek();
    const { variables, declares } = this.#assignment(context);
    const commands: Command[] = [];
    for (;;) {
      this.#skipSpace();
      if (this.#is('close') || this.#is('sign', ')')) break;
      commands.push(this.#command());
      this.#skipSpace();
      if (!this.#is('sign', '|')) break;
      this.#next++;
      this.#skipSpace();
      if (this.#is('close') || this.#is('sign', ')')) throw this.#error('missing value after |');
    }
    if (commands.length === 0) throw this.#error(`missing value for ${context}`);
    if (declares) this.#variables.push(...variables);
    return { variables, declares, commands, at };
  }

  #assignment(context: string): { variables: string[]; declares: boolean } {
    const from = this.#next;
    const variables: string[] = [];
    while (this.#is('variable')) {
      variables.push(this.#take().value);
      this.#skipSpace();
      const sign = this.#peek();
      if (sign.kind === 'sign' && (sign.value === ':=' || sign.value === '=')) {
        this.#next++;
        const declares = sign.value === ':=';
        const unknown = variables.find((name) => !declares && !this.#variables.includes(name));
        if (unknown !== undefined) throw this.#error(`undefined variable ${JSON.stringify(unknown)}`);
        return { variables, declares };
      }
      if (!this.#is('sign', ',') || context !== 'range' || variables.length === 2) break;
      this.#next++;
      this.#skipSpace();
    }
    this.#next = from;
    return { variables: [], declares: false };
  }

  #command(): Command {
    const { at } = this.#peek();
    const operands: Operand[] = [];
    for (;;) {
      operands.push(this.#operand());
      const hasSpace = this.#is('space');
      this.#skipSpace();
      if (this.#is('close') || this.#is('sign', '|') || this.#is('sign', ')')) return { operands, at };
      if (!hasSpace)
        throw this.#error(`unexpected ${JSON.stringify(this.#peek().value)} in operand`, this.#peek().at);
    }
  }

  #operand(): Operand {
    const { at } = this.#peek();
    const operand = this.#term();
    while (this.#is('field')) operand.fields.push(this.#take().value);
    if (operand.fields.length > 0 && (operand.kind === 'constant' || operand.kind === 'nil')) {
      throw this.#error(`unexpected . after term`, at);
    }
    return operand;
  }

  #term(): Operand {
    const { kind, value, at } = this.#take();
    const fields: string[] = [];
    switch (kind) {
      case 'string':
        return { kind: 'constant', value, fields, at };
      case 'character':
        return { kind: 'constant', value: BigInt(value.codePointAt(0) ?? 0), fields, at };
      case 'number':
        return { kind: 'constant', value: this.#number(value), fields, at };
      case 'field':
        return { kind: 'dot', fields: [value], at };
      case 'variable':
        if (!this.#variables.includes(value))
          throw this.#error(`undefined variable ${JSON.stringify(value)}`);
        return { kind: 'variable', name: value, fields, at };
      case 'word':
        if (value === 'true' || value === 'false')
          return { kind: 'constant', value: value === 'true', fields, at };
        if (value === 'nil') return { kind: 'nil', fields, at };
        if (!this.#functions.has(value)) throw this.#error(`function ${JSON.stringify(value)} not defined`);
        return { kind: 'function', name: value, fields, at };
      case 'sign':
        if (value === '.') return { kind: 'dot', fields, at };
        if (value === '(') return this.#parentheses(at);
        break;
      default:
    }
    throw this.#error(`unexpected ${JSON.stringify(value)} in operand`);
  }

  #parentheses(at: number): Operand {
    if (++this.#depth > depthMax) throw this.#error(`the template is nested deeper than ${depthMax} levels`);
    const pipeline = this.#pipeline('parenthesized pipeline');
    this.#skipSpace();
    if (!this.#is('sign', ')')) throw this.#error('unclosed left paren', at);
    this.#next++;
    this.#depth--;
    return { kind: 'pipeline', pipeline, fields: [], at };
  }

  #number(text: string): number | bigint {
    const plain = text.replaceAll('_', '');
    const [, sign = '', digits = ''] = /^([+-]?)(.*)$/.exec(plain) ?? [];
    if (/^(0[xXbBoO]|\d+$)/.test(digits)) {
      // A leading zero is octal, as in Go.
      const value = BigInt(/^0\d/.test(digits) && /^[0-7]+$/.test(digits) ? `0o${digits.slice(1)}` : digits);
      return sign === '-' ? -value : value;
    }
    const value = Number(plain);
    if (Number.isNaN(value)) throw this.#error(`bad number syntax: ${JSON.stringify(text)}`);
    return value;
  }
}
