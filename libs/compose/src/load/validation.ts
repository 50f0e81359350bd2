/** Checks a document against the schema and reports the first problem with its line. */
import { suggestion } from '#libs/model';
import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv';
import { ComposeError } from '../contract.js';
import { composeSchema, type Schema } from './schema.js';
import { childOf, entriesOf, itemsOf, pathText, plainOf, quoted, type Value } from './value.js';

const typeNames: Readonly<Record<string, string>> = {
  string: 'a single value',
  array: 'a list',
  object: 'a mapping',
};

let validate: ValidateFunction | undefined;

export function validateDocument(document: Value): void {
  // Every run of the command compiles the schema, so these options turn off the slow features.
  validate ??= new Ajv({
    strict: false,
    meta: false,
    validateSchema: false,
    messages: false,
    verbose: true,
    ownProperties: true,
    code: { optimize: false },
  }).compile(composeSchema);
  const [error] = validate(plainOf(document)) ? [] : (validate.errors ?? []);
  if (error !== undefined) throw errorOf(document, error);
}

function errorOf(document: Value, error: ErrorObject): ComposeError {
  const path: (string | number)[] = [];
  let value = document;
  for (const part of error.instancePath.split('/').slice(1)) {
    const key = part.replaceAll('~1', '/').replaceAll('~0', '~');
    const items = itemsOf(value);
    path.push(items ? Number(key) : key);
    value = (items ? items[Number(key)] : childOf(value, key)) ?? value;
  }
  const where = path.length === 0 ? 'the file' : pathText(path);
  const schema = error.parentSchema as Schema;
  if (error.keyword === 'type') {
    const expected = (schema.type ?? []).flatMap((type) => typeNames[type] ?? []).join(' or ');
    const isSplitText = entriesOf(value)?.size === 1 && typeof path.at(-1) === 'number';
    const hint = isSplitText
      ? ': if the text contains ": ", put it in quotes'
      : value.data === null
        ? ', but is empty'
        : '';
    return new ComposeError(value.at, `${where} must be ${expected}${hint}`);
  }
  const key = error.propertyName ?? String(error.params['additionalProperty']);
  const { at } = childOf(value, key) ?? value;
  if (error.propertyName !== undefined)
    return new ComposeError(
      at,
      `invalid name ${quoted(key)} in ${where}: use letters, digits, ".", "_" and "-"`,
    );
  const hint = suggestion(key.slice(0, 100), Object.keys(schema.properties ?? {}));
  return new ComposeError(at, `unknown key ${quoted(key)} in ${where}${hint}`);
}
