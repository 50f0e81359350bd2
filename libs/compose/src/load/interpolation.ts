/** Expands `$NAME`, `${NAME}`, `${NAME:-default}` and the related forms (Compose specification, chapter 12). */
import { ComposeError, type Position } from '../contract.js';
import { mapChildren, quoted, type Value } from './value.js';

export interface Variables {
  get(name: string): string | undefined;
  /** Called for a variable that is not set and has no default. */
  onUnset(name: string, at: Position): void;
  /** Called for a variable that is set, so that the caller can follow an unset one through others. */
  onUse?(name: string, at: Position): void;
  /** Called for each variable that a file defines. */
  onDefine?(name: string, at: Position): void;
  /** Called with the length of every inserted value, so that the caller can bound their sum. */
  onInsert(length: number, at: Position): void;
}

const nestingMax = 20;

export function interpolateValue(value: Value, variables: Variables): Value {
  if (typeof value.data !== 'string')
    return mapChildren(value, (child) => interpolateValue(child, variables));
  return value.data.includes('$') ? { ...value, data: interpolate(value.data, variables, value.at) } : value;
}

export function interpolate(text: string, variables: Variables, at: Position, depth = 0): string {
  if (depth > nestingMax) throw new ComposeError(at, 'variables are nested too deeply');
  const reference = /\$(?:(\$)|([A-Za-z_]\w*)|\{)/g;
  let result = '';
  let done = 0;
  for (let match = reference.exec(text); match !== null; match = reference.exec(text)) {
    const [, dollar, name] = match;
    const start = reference.lastIndex;
    if (dollar === undefined && name === undefined) reference.lastIndex = closingBrace(text, start, at) + 1;
    const inserted =
      dollar ?? expand(name ?? text.slice(start, reference.lastIndex - 1), variables, at, depth);
    variables.onInsert(inserted.length, at);
    result += text.slice(done, match.index) + inserted;
    done = reference.lastIndex;
  }
  return result + text.slice(done);
}

/** Braces in a default value pair up, as in `${FILTER:-{"a":1}}`. */
function closingBrace(text: string, start: number, at: Position): number {
  let open = 1;
  for (let index = start; index < text.length; index++) {
    if (text[index] === '{') open++;
    else if (text[index] === '}' && --open === 0) return index;
  }
  throw new ComposeError(at, '"${" has no closing brace. Write "$$" for a literal dollar sign');
}

function expand(expression: string, variables: Variables, at: Position, depth: number): string {
  const [, name, colon, operator, word = ''] = /^([A-Za-z_]\w*)(?:(:?)([-?+])(.*))?$/s.exec(expression) ?? [];
  if (name === undefined) {
    const written = quoted(`\${${expression}}`);
    throw new ComposeError(at, `invalid variable ${written}. Write "$$" for a literal dollar sign`);
  }
  const value = variables.get(name);
  if (value !== undefined) variables.onUse?.(name, at);
  if (operator === undefined) {
    if (value === undefined) variables.onUnset(name, at);
    return value ?? '';
  }
  const isSet = value !== undefined && (value !== '' || colon === '');
  const rest = (): string => interpolate(word, variables, at, depth + 1);
  if (operator === '+') return isSet ? rest() : '';
  if (isSet) return value;
  if (operator === '-') return rest();
  throw new ComposeError(at, `required variable ${name} is not set${word === '' ? '' : `: ${rest()}`}`);
}
