/** Checks a document against the schema and reports the first problem with its line. */
import { suggestion } from '#libs/model';
import { ComposeError } from '../contract.js';
import { composeSchema, type Schema } from './schema.js';
import { entriesOf, itemsOf, pathText, quoted, type Value } from './value.js';

type Path = readonly (string | number)[];

const typeNames: Readonly<Record<string, string>> = {
  string: 'a single value',
  array: 'a list',
  object: 'a mapping',
};

const placeOf = (path: Path): string => (path.length === 0 ? 'the file' : pathText(path));

export function validateDocument(document: Value): void {
  validate(document, composeSchema, []);
}

function validate(value: Value, schema: Schema, path: Path): void {
  if (schema.type === undefined) return;
  const [items, entries] = [itemsOf(value), entriesOf(value)];
  const type = items ? 'array' : entries ? 'object' : value.data === null ? 'null' : 'string';
  if (!schema.type.includes(type)) throw wrongType(value, schema.type, path);
  for (const [key, child] of items?.entries() ?? entries ?? []) {
    if (child.tag === 'reset') continue;
    validate(child, typeof key === 'number' ? (schema.items ?? {}) : schemaOf(key, child, schema, path), [
      ...path,
      key,
    ]);
  }
}

/** Throws if the mapping may not have this key. */
function schemaOf(key: string, { at }: Value, mapping: Schema, path: Path): Schema {
  const { properties = {}, patternProperties = {}, additionalProperties = {}, propertyNames } = mapping;
  if (propertyNames && !new RegExp(propertyNames.pattern).test(key))
    throw new ComposeError(
      at,
      `invalid name ${quoted(key)} in ${placeOf(path)}: use letters, digits, ".", "_" and "-"`,
    );
  if (Object.hasOwn(properties, key)) return properties[key]!;
  const [, schema = additionalProperties] =
    Object.entries(patternProperties).find(([pattern]) => new RegExp(pattern).test(key)) ?? [];
  if (schema !== false) return schema;
  const hint = suggestion(key.slice(0, 100), Object.keys(properties));
  throw new ComposeError(at, `unknown key ${quoted(key)} in ${placeOf(path)}${hint}`);
}

function wrongType(value: Value, types: readonly string[], path: Path): ComposeError {
  const expected = types.flatMap((type) => typeNames[type] ?? []).join(' or ');
  const isSplitText = entriesOf(value)?.size === 1 && typeof path.at(-1) === 'number';
  const hint = isSplitText
    ? ': if the text contains ": ", put it in quotes'
    : value.data === null
      ? ', but is empty'
      : '';
  return new ComposeError(value.at, `${placeOf(path)} must be ${expected}${hint}`);
}
