/** Evaluates a template. */
import { commonFunctions, type TemplateFunction } from './functions.js';
import { parseTemplate } from './parser.js';
import { templateError } from './template-error.js';
import type { Command, Node, Operand, Pipeline, Template } from './tree.js';
import { isMap, isTrue, sortedEntries, Struct, textOf, typeOf, type Value } from './values.js';

const callDepthMax = 100;
const outputCharactersMax = 8 * 1024 * 1024;
/**
 * Limits the evaluation steps. Nested loops and calls could otherwise block the agent or manager for hours without
 * output.
 */
const stepsMax = 3_000_000;
const lazyFunctions = ['and', 'or'];

export interface TemplateInput {
  /** Initial value of `.`. */
  data: Value;
  functions?: Readonly<Record<string, TemplateFunction>>;
}

/** Throws `invalid-argument` with the line, column and reason. */
export function fillTemplate(text: string, { data, functions = {} }: TemplateInput): string {
  if (!text.includes('{{')) return text;
  const all = { ...commonFunctions, ...functions };
  const template = parseTemplate(text, new Set([...Object.keys(all), ...lazyFunctions]));
  const run = new Evaluation(template, new Map(Object.entries(all)));
  run.body(template.body, { dot: data, variables: [['$', data]] });
  return run.output.join('');
}

interface Scope {
  dot: Value;
  /** Innermost last. */
  variables: [name: string, value: Value][];
}

class Evaluation {
  readonly output: string[] = [];
  readonly #template: Template;
  readonly #functions: ReadonlyMap<string, TemplateFunction>;
  #characters = 0;
  #callDepth = 0;
  #steps = 0;

  constructor(template: Template, functions: ReadonlyMap<string, TemplateFunction>) {
    this.#template = template;
    this.#functions = functions;
  }

  #error(at: number, why: string): Error {
    return templateError(this.#template.text, at, why);
  }

  #write(text: string): void {
    this.#characters += text.length;
    if (this.#characters > outputCharactersMax) {
      throw this.#error(0, `the result is longer than ${outputCharactersMax} characters`);
    }
    this.output.push(text);
  }

  #count(steps: number): void {
    this.#steps += steps;
    if (this.#steps > stepsMax)
      throw this.#error(0, `the template is too complex: evaluating it takes more than ${stepsMax} steps`);
  }

  /** Returns `break` or `continue` if the enclosing loop must act on one. */
  body(nodes: readonly Node[], scope: Scope): 'break' | 'continue' | undefined {
    this.#count(nodes.length);
    const outer = scope.variables.length;
    let left: 'break' | 'continue' | undefined;
    for (const node of nodes) {
      left = this.#node(node, scope);
      if (left !== undefined) break;
    }
    scope.variables.length = outer;
    return left;
  }

  #node(node: Node, scope: Scope): 'break' | 'continue' | undefined {
    switch (node.kind) {
      case 'text':
        this.#write(node.text);
        return undefined;
      case 'output': {
        const value = this.#pipeline(node.pipeline, scope);
        if (node.pipeline.variables.length === 0) this.#write(textOf(value));
        return undefined;
      }
      case 'if':
      case 'with': {
        const outer = scope.variables.length;
        const value = this.#pipeline(node.pipeline, scope);
        const dot = node.kind === 'with' && isTrue(value) ? value : scope.dot;
        const inner = { dot, variables: scope.variables };
        const left = this.body(isTrue(value) ? node.body : node.otherwise, inner);
        scope.variables.length = outer;
        return left;
      }
      case 'range':
        return this.#range(node, scope);
      case 'template':
        this.#call(node, scope);
        return undefined;
      default:
        return node.kind;
    }
  }

  #range(node: Node & { kind: 'range' }, scope: Scope): 'break' | 'continue' | undefined {
    const { variables, at } = node.pipeline;
    const over = this.#pipeline({ ...node.pipeline, variables: [] }, scope);
    const items = this.#itemsOf(over, at);
    this.#count(items.length);
    const outer = scope.variables.length;
    for (const [key, value] of items) {
      const [first, second] = variables;
      // `range $v := ...` assigns the value, `range $k, $v := ...` key and value.
      if (first !== undefined) this.#assign(node.pipeline, scope, first, second === undefined ? value : key);
      if (second !== undefined) this.#assign(node.pipeline, scope, second, value);
      const left = this.body(node.body, { dot: value, variables: scope.variables });
      scope.variables.length = outer;
      if (left === 'break') break;
    }
    return items.length === 0 ? this.body(node.otherwise, scope) : undefined;
  }

  #itemsOf(over: Value, at: number): [Value, Value][] {
    if (Array.isArray(over)) return over.map((value, index) => [BigInt(index), value]);
    if (isMap(over)) return sortedEntries(over);
    if (typeof over === 'bigint' && over <= 1_000_000n) {
      return Array.from({ length: Math.max(0, Number(over)) }, (_, index) => [BigInt(index), BigInt(index)]);
    }
    if (over === null) return [];
    throw this.#error(at, `range can't iterate over ${textOf(over)}`);
  }

  #call({ name, pipeline, at }: Node & { kind: 'template' }, scope: Scope): void {
    const body = this.#template.defined.get(name);
    if (body === undefined) throw this.#error(at, `template ${JSON.stringify(name)} not defined`);
    if (++this.#callDepth > callDepthMax)
      throw this.#error(at, `exceeded maximum template depth (${callDepthMax})`);
    const dot = pipeline === undefined ? null : this.#pipeline(pipeline, scope);
    this.body(body, { dot, variables: [['$', dot]] });
    this.#callDepth--;
  }

  #assign({ declares, at }: Pipeline, scope: Scope, name: string, value: Value): void {
    if (typeof value === 'string' && value.length > outputCharactersMax)
      throw this.#error(at, `${name} is longer than ${outputCharactersMax} characters`);
    if (declares) {
      scope.variables.push([name, value]);
      return;
    }
    const variable = scope.variables.findLast(([known]) => known === name);
    if (variable === undefined) throw this.#error(at, `undefined variable: ${name}`);
    variable[1] = value;
  }

  #pipeline(pipeline: Pipeline, scope: Scope): Value {
    let value: Value | undefined;
    for (const command of pipeline.commands) value = this.#command(command, scope, value);
    for (const name of pipeline.variables) this.#assign(pipeline, scope, name, value ?? null);
    return value ?? null;
  }

  /** `final` is the result of the previous command in the pipeline. */
  #command({ operands, at }: Command, scope: Scope, final: Value | undefined): Value {
    const [first, ...rest] = operands as [Operand, ...Operand[]];
    if (first.kind !== 'function') {
      if (rest.length > 0 || final !== undefined) {
        throw this.#error(at, "can't give argument to non-function");
      }
      return this.#operand(first, scope);
    }
    const result = lazyFunctions.includes(first.name)
      ? this.#lazily(first.name, rest, scope, final)
      : this.#function(first, [
          ...rest.map((operand) => this.#operand(operand, scope)),
          ...(final === undefined ? [] : [final]),
        ]);
    return this.#fields(result, first);
  }

  /** `and` and `or` short-circuit. */
  #lazily(name: string, rest: readonly Operand[], scope: Scope, final: Value | undefined): Value {
    let value: Value = final ?? null;
    for (const operand of rest) {
      value = this.#operand(operand, scope);
      if (isTrue(value) === (name === 'or')) return value;
    }
    return final ?? value;
  }

  #function({ name, at }: Operand & { kind: 'function' }, values: Value[]): Value {
    try {
      return this.#functions.get(name)?.(...values) ?? null;
    } catch (error) {
      throw this.#error(
        at,
        `error calling ${name}: ${error instanceof Error ? error.message : String(error)}`,
      );
    }
  }

  #operand(operand: Operand, scope: Scope): Value {
    switch (operand.kind) {
      case 'constant':
        return operand.value;
      case 'nil':
        return null;
      case 'dot':
        return this.#fields(scope.dot, operand);
      case 'variable': {
        const known = scope.variables.findLast(([name]) => name === operand.name);
        return this.#fields(known?.[1] ?? null, operand);
      }
      case 'pipeline': {
        const outer = scope.variables.length;
        const value = this.#pipeline(operand.pipeline, scope);
        scope.variables.length = outer;
        return this.#fields(value, operand);
      }
      case 'function':
        return this.#command({ operands: [operand], at: operand.at }, scope, undefined);
    }
  }

  #fields(value: Value, { fields, at }: Operand): Value {
    let found = value;
    for (const name of fields) {
      if (isMap(found)) {
        // A missing map key, such as a label that the service lacks, gives the empty string, as it does with `index`.
        found = found.get(name) ?? '';
        continue;
      }
      const member: Value | undefined = found instanceof Struct ? found.fields.get(name) : undefined;
      if (member === undefined) {
        throw this.#error(at, `can't evaluate field ${name} in type ${typeOf(found)}`);
      }
      found = member;
    }
    return found;
  }
}
