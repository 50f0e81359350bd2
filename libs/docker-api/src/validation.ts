/**
 * Validates request bodies into instances of decorated classes. An invalid body produces one error that names the field
 * and the rule.
 */
import { invalidArgument } from '#libs/model';
import { plainToInstance } from 'class-transformer';
import {
  getMetadataStorage,
  IsObject,
  IsOptional,
  validateSync,
  ValidationTypes,
  type ValidationError,
} from 'class-validator';
import 'reflect-metadata';

const bodyDepthMax = 32;
const problemsShownMax = 5;
/** More fields than any DTO class declares, so a larger object must be a map. */
const fieldsMax = 256;

/**
 * Checks `body` against the class-validator rules of `Dto`. Returns it without the fields that the class does not
 * declare, because Docker ignores unknown fields. Throws `invalid-argument` with the path and rule of the first
 * `problemsShownMax` invalid fields.
 */
export function validateBody<T extends object>(Dto: new () => T, body: unknown): T {
  if (typeof body !== 'object' || body === null || Array.isArray(body)) {
    throw invalidArgument('the request body must be a JSON object');
  }
  const held = new Map<symbol, object>();
  const instance = instanceOf(Dto, checkNesting(body).hasLargeMaps ? holdMaps(body, held) : body);
  if (held.size > 0) giveBack(instance, held);
  dropNulls(instance);
  const problems = validateSync(instance, {
    whitelist: true,
    forbidUnknownValues: false,
    // One message per field: "must be a number", without "must not be less than 0" after it.
    stopAtFirstError: true,
    validationError: { target: false, value: false },
  }).flatMap((problem) => sentencesOf(problem, ''));
  if (problems.length > 0) {
    throw invalidArgument(problems.slice(0, problemsShownMax).join('; '));
  }
  return instance;
}

const readerKey = Symbol('reader');
type Reader = (value: unknown) => unknown;

/**
 * Decorates a field whose members have no DTO class. `read` converts the value as Go would decode it, and leaves
 * invalid values for the validation rules to reject.
 */
export function ReadAs(read: Reader): PropertyDecorator {
  return (target, property) => Reflect.defineMetadata(readerKey, read, target, property);
}

/** An optional map of strings. As in Go, a null value becomes the empty string. */
export function OptionalTexts(): PropertyDecorator {
  return optionalMap('');
}

/** An optional map in which only the keys matter, such as `{"80/tcp": {}}`. */
export function OptionalNames(): PropertyDecorator {
  return optionalMap({});
}

function optionalMap(empty: unknown): PropertyDecorator {
  return (target, property) => {
    IsOptional()(target, property);
    IsObject()(target, property);
    ReadAs((map) => {
      if (typeof map !== 'object' || map === null || !Object.values(map).includes(null)) return map;
      return Object.fromEntries(
        Object.entries(map).map(([name, value]) => [name, (value as unknown) ?? empty]),
      );
    })(target, property);
  };
}

/**
 * Reads a map of strings, such as labels or options. As in Go, a null value becomes the empty string. Throws
 * `invalid-argument` for `field` if any other value is not a string.
 */
export function stringsOf(
  map: Record<string, unknown> | null | undefined,
  field: string,
): Record<string, string> {
  const entries = Object.entries(map ?? {}).map(([name, given]) => {
    const value = given ?? '';
    if (typeof value !== 'string') {
      throw invalidArgument(`invalid ${field}: must contain only strings`);
    }
    return [name, value] as const;
  });
  return Object.fromEntries(entries);
}

/**
 * Go matches field names case-insensitively, and the Docker SDK for Python relies on that (`{"replicated": ...}`). A
 * nested object gets its class only once its field is spelled correctly, so names are corrected one level at a time.
 * Nulls in lists are replaced in the same pass.
 */
function instanceOf<T extends object>(Dto: new () => T, body: object): T {
  let plain = body;
  for (let level = 0; ; level++) {
    const instance = plainToInstance(Dto, plain, { exposeUnsetFields: false });
    if (level > bodyDepthMax || !hasOtherNames(plain, instance)) return instance;
    plain = withProperNames(plain, instance) as object;
  }
}

/** Removes null fields, which Go treats as not set. Nulls in maps stay, because their keys matter. */
function dropNulls(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  const isDeclared = namesOf(value).size > 0;
  for (const [name, member] of Object.entries(value)) {
    const read = isDeclared ? (Reflect.getMetadata(readerKey, value, name) as Reader | undefined) : undefined;
    if (member === null && isDeclared) delete (value as Record<string, unknown>)[name];
    else if (read === undefined) dropNulls(member);
    else (value as Record<string, unknown>)[name] = read(member);
  }
}

const itemsByClass = new Map<unknown, ReadonlyMap<string, () => unknown>>();

/** Maps each list field to the value that Go decodes from a null item: an empty object, string or list, or 0. */
function emptyItemsOf(instance: object): ReadonlyMap<string, () => unknown> {
  const constructor = (Object.getPrototypeOf(instance) as object).constructor;
  const known = itemsByClass.get(constructor);
  if (known !== undefined) return known;
  const items = new Map<string, () => unknown>();
  if (namesOf(instance).size > 0) {
    for (const rule of getMetadataStorage().getTargetValidationMetadatas(constructor, '', false, false)) {
      if (!rule.each) continue;
      if (rule.type === ValidationTypes.NESTED_VALIDATION) items.set(rule.propertyName, () => ({}));
      else if (rule.name === 'isString') items.set(rule.propertyName, () => '');
      else if (rule.name === 'isArray') items.set(rule.propertyName, () => []);
      else if (rule.name === 'isNumber' || rule.name === 'isInt') items.set(rule.propertyName, () => 0);
    }
  }
  itemsByClass.set(constructor, items);
  return items;
}

function hasNullItems(instance: object, name: string, value: unknown): boolean {
  return Array.isArray(value) && value.includes(null) && emptyItemsOf(instance).has(name);
}

const namesByClass = new Map<unknown, ReadonlyMap<string, string>>();

/**
 * Maps lower-case names to the field names that the instance's class declares. Empty for plain objects, whose keys are
 * data.
 */
function namesOf(instance: object): ReadonlyMap<string, string> {
  // Read the constructor from the prototype, because a body may have a field named `constructor`.
  const constructor = (Object.getPrototypeOf(instance) as object).constructor;
  const known = namesByClass.get(constructor);
  if (known !== undefined) return known;
  const names = new Map<string, string>();
  if (constructor !== Object && constructor !== Array) {
    const rules = getMetadataStorage().getTargetValidationMetadatas(constructor, '', false, false);
    for (const { propertyName } of rules) names.set(propertyName.toLowerCase(), propertyName);
  }
  namesByClass.set(constructor, names);
  return names;
}

/**
 * Returns the declared spelling of `name`. Returns `name` itself if it is unknown, or if the object also has the
 * declared spelling.
 */
function properName(names: ReadonlyMap<string, string>, object: object, name: string): string {
  const proper = names.get(name.toLowerCase());
  return proper === undefined || Object.hasOwn(object, proper) ? name : proper;
}

function memberOf(instance: unknown, name: string): unknown {
  return typeof instance === 'object' && instance !== null
    ? (instance as Record<string, unknown>)[name]
    : undefined;
}

function hasOtherNames(plain: unknown, instance: unknown): boolean {
  if (typeof plain !== 'object' || plain === null) return false;
  if (typeof instance !== 'object' || instance === null) return false;
  const names = namesOf(instance);
  return Object.entries(plain).some(
    ([name, value]) =>
      properName(names, plain, name) !== name ||
      hasNullItems(instance, name, value) ||
      hasOtherNames(value, memberOf(instance, name)),
  );
}

function withProperNames(plain: unknown, instance: unknown): unknown {
  if (typeof plain !== 'object' || plain === null) return plain;
  if (Array.isArray(plain))
    return plain.map((item, index) => withProperNames(item, memberOf(instance, String(index))));
  const declared = typeof instance === 'object' && instance !== null ? instance : {};
  const names = namesOf(declared);
  return Object.fromEntries(
    Object.entries(plain).map(([name, value]) => {
      const items = emptyItemsOf(declared).get(name);
      const given =
        items !== undefined && Array.isArray(value) ? value.map((item: unknown) => item ?? items()) : value;
      return [properName(names, plain, name), withProperNames(given, memberOf(instance, name))];
    }),
  );
}

function sentencesOf(problem: ValidationError, parentPath: string): string[] {
  const isIndex = /^\d+$/.test(problem.property);
  const path =
    parentPath === ''
      ? problem.property
      : isIndex
        ? `${parentPath}[${problem.property}]`
        : `${parentPath}.${problem.property}`;
  const own = Object.values(problem.constraints ?? {}).map((text) => {
    // class-validator's messages start with the bare property name. Replace it with the full path.
    return `invalid ${path}: ${text.startsWith(`${problem.property} `) ? text.slice(problem.property.length + 1) : text}`;
  });
  return [...own, ...(problem.children ?? []).flatMap((child) => sentencesOf(child, path))];
}

/**
 * class-transformer takes quadratic time in an object's number of keys. So large maps, such as ports or labels, are
 * replaced with symbols here, and `giveBack` restores them in the instance.
 */
function holdMaps(value: object, held: Map<symbol, object>): object {
  if (Array.isArray(value)) return value.map((item: unknown) => holdMap(item, held));
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, holdMap(member, held)]));
}

function holdMap(value: unknown, held: Map<symbol, object>): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value) || Object.keys(value).length <= fieldsMax) return holdMaps(value, held);
  const place = Symbol('map');
  held.set(place, value);
  return place;
}

function giveBack(value: object, held: ReadonlyMap<symbol, object>): void {
  for (const [name, member] of Object.entries(value)) {
    if (typeof member === 'symbol') (value as Record<string, unknown>)[name] = held.get(member);
    else if (typeof member === 'object' && member !== null) giveBack(member as object, held);
  }
}

/**
 * Limits the nesting, because class-transformer recurses and a very deep body would overflow the stack. Uses `for in`,
 * because building lists of members takes twice as long when a container publishes every port.
 */
function checkNesting(value: object, depth = 0): { hasLargeMaps: boolean } {
  if (depth > bodyDepthMax)
    throw invalidArgument(`the request body is nested deeper than ${bodyDepthMax} levels`);
  let hasLargeMaps = false;
  let fields = 0;
  for (const name in value) {
    const member = (value as Record<string, unknown>)[name];
    fields++;
    if (typeof member !== 'object' || member === null) continue;
    if (checkNesting(member, depth + 1).hasLargeMaps) hasLargeMaps = true;
  }
  return { hasLargeMaps: hasLargeMaps || (fields > fieldsMax && !Array.isArray(value)) };
}
