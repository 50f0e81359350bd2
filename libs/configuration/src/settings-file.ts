/** Parses a hand-edited settings file, and reports errors with their line and column. */
import { EnxameError } from '#libs/model';
import { getNodeValue, parseTree, printParseErrorCode, type Node, type ParseError } from 'jsonc-parser';
import { isSetting, settings, type Setting } from './settings.js';

export interface SettingsText {
  values: Record<string, unknown>;
  /** Returns the position of a field's name as `path:line:column`. */
  placeOf(name: string): string;
  /** Warnings about settings that have no effect. */
  warnings: string[];
}

/**
 * Allows comments and trailing commas. Throws one error that lists the file's problems. With `isOthers` (the file
 * belongs to another program), an invalid value is skipped with a warning instead.
 */
export function parseSettings(file: string, text: string, { isOthers = false } = {}): SettingsText {
  const place = (offset: number): string => {
    const before = text.slice(0, offset).split(/\r\n|\r|\n/);
    return `${file}:${before.length}:${(before.at(-1) ?? '').length + 1}`;
  };
  const errors: ParseError[] = [];
  const tree = text.trim() === '' ? undefined : parseTree(text, errors, { allowTrailingComma: true });
  const [first] = errors;
  if (first !== undefined) refuse([`${place(first.offset)}: ${wordsOf(first, text)}`]);
  if (tree !== undefined && tree.type !== 'object')
    refuse([`${place(tree.offset)}: must contain a JSON object`]);
  const fields = new Map<string, { key: Node; value: unknown }>();
  const faults: string[] = [];
  const warnings: string[] = [];
  for (const { children = [] } of tree?.children ?? []) {
    const [key, value] = children as [Node, Node];
    const name = String(key.value);
    const before = fields.get(name);
    if (before) faults.push(`${place(key.offset)}: ${name} is already set at ${place(before.key.offset)}`);
    fields.set(name, { key, value: getNodeValue(value) });
    if (!isSetting(name)) {
      warnings.push(`${place(key.offset)}: ${name} has no effect in Enxame${likeness(name)}`);
      continue;
    }
    const { rule, objection }: Setting = settings[name];
    if (!rule.holds(getNodeValue(value))) {
      const fault = `${place(value.offset)}: ${name} ${rule.words}`;
      if (!isOthers) faults.push(fault);
      else if (fields.delete(name)) warnings.push(`${fault}; the setting is ignored`);
    } else {
      const words = objection?.(getNodeValue(value));
      if (words !== undefined) warnings.push(`${place(key.offset)}: ${name} ${words}`);
    }
  }
  if (faults.length > 0) refuse(faults);
  return {
    values: Object.fromEntries([...fields].map(([name, { value }]) => [name, value])),
    placeOf: (name) => place(fields.get(name)?.key.offset ?? 0),
    warnings,
  };
}

function refuse(faults: readonly string[]): never {
  throw new EnxameError('invalid-argument', faults.join('\n'));
}

function wordsOf({ error, offset, length }: ParseError, text: string): string {
  const found = text.slice(offset, offset + Math.min(length, 20)).trim();
  const words = printParseErrorCode(error)
    .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
    .toLowerCase();
  return `not JSON: ${words}${found === '' ? '' : ` at ${JSON.stringify(found)}`}`;
}

/** Suggests the correct name for spellings such as `data_root`, `dataRoot` and `Data-Root`. */
function likeness(name: string): string {
  const plain = (word: string): string => word.toLowerCase().replaceAll(/[^a-z]/g, '');
  const meant = Object.keys(settings).find((known) => plain(known) === plain(name));
  return meant === undefined ? '' : `; did you mean ${meant}?`;
}
