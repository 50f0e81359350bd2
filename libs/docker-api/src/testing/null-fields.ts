/**
 * Test helpers for null fields. Go treats null as "not set", and Go, Python and JavaScript clients send null for fields
 * that they omit.
 */
import { getMetadataStorage } from 'class-validator';
import { expect } from 'chai';
import { isDeepStrictEqual } from 'node:util';
import { validateBody } from '../validation.js';

/** The fields in Docker API bodies that are maps with user-defined keys. */
const maps: readonly unknown[] = [
  'Annotations',
  'AuxiliaryAddresses',
  'buildargs',
  'Config',
  'DriverOpts',
  'EndpointsConfig',
  'ExposedPorts',
  'Labels',
  'labels',
  'Options',
  'PortBindings',
  'StorageOpt',
  'Sysctls',
  'Tmpfs',
  'Volumes',
];

type Path = readonly string[];

function* pathsOf(value: unknown, above: Path = []): Generator<Path> {
  if (typeof value !== 'object' || value === null) return;
  for (const [name, member] of Object.entries(value)) {
    yield [...above, name];
    yield* pathsOf(member, [...above, name]);
  }
}

const memberAt = (value: unknown, path: Path): unknown =>
  path.reduce((at, name) => (at as Record<string, unknown>)[name], value);

/** Returns the value that Go decodes from a null at this path. Undefined means that the field is not set. */
function emptyOf(body: object, path: Path): unknown {
  const isItem = Array.isArray(memberAt(body, path.slice(0, -1)));
  if (!isItem && !maps.includes(path.at(-2))) return undefined;
  const member = memberAt(body, path);
  if (typeof member === 'string') return '';
  if (typeof member === 'number') return 0;
  return Array.isArray(member) ? [] : {};
}

function withMember(body: object, path: Path, member: unknown): object {
  const copy = structuredClone(body);
  const parent = memberAt(copy, path.slice(0, -1)) as Record<string, unknown>;
  const name = path.at(-1) ?? '';
  if (member === undefined) delete parent[name];
  else parent[name] = member;
  return copy;
}

/** Sets each field of the body to null in turn, and expects the same response as when the field is omitted or empty. */
export async function expectNullIsNothing(
  body: object,
  answerTo: (sent: object) => Promise<unknown>,
): Promise<void> {
  const others: string[] = [];
  for (const path of pathsOf(body)) {
    const nothing = await answerTo(withMember(body, path, emptyOf(body, path)));
    const answer = await answerTo(withMember(body, path, null));
    if (!isDeepStrictEqual(answer, nothing)) others.push(path.join('.'));
  }
  expect(others).to.deep.equal([]);
}

/** Returns the fields of `Dto` and its nested classes that none of the bodies sets. */
export function unsaidFields<T extends object>(Dto: new () => T, bodies: readonly object[]): string[] {
  const isSaid = new Map<string, boolean>();
  const look = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return;
    const { constructor } = Object.getPrototypeOf(value) as object;
    const rules = getMetadataStorage().getTargetValidationMetadatas(constructor, '', false, false);
    for (const { propertyName: name } of constructor === Object || constructor === Array ? [] : rules) {
      const member = memberAt(value, [name]);
      const says = member !== undefined && !(Array.isArray(member) && member.length === 0);
      const field = `${constructor.name}.${name}`;
      isSaid.set(field, says || isSaid.get(field) === true);
    }
    for (const member of Object.values(value)) look(member);
  };
  for (const body of bodies) look(validateBody(Dto, body));
  return [...isSaid].flatMap(([field, says]) => (says ? [] : [field]));
}
