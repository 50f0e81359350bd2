/**
 * Placement constraints: `key==value` and `key!=value` on a node's attributes. The scheduler, global services and the
 * API's warnings about unsatisfiable constraints all share this implementation. Source: SwarmKit `manager/constraint`.
 */
import type { Node } from './objects.js';

export interface Constraint {
  key: string;
  operator: '==' | '!=';
  value: string;
}

/** For each key other than a label's: whether the node has the value. */
const plainKeys = new Map<string, (node: Readonly<Node>, value: string) => boolean>([
  ['node.id', (node, value) => sameText(node.id, value)],
  ['node.hostname', (node, value) => sameText(node.description.hostname, value)],
  ['node.ip', (node, value) => addressWithin(node.status.address, value)],
  ['node.role', (node, value) => sameText(node.spec.Role, value)],
  ['node.platform.os', (node, value) => sameText(node.description.platform.os, value)],
  [
    'node.platform.arch',
    (node, value) => normalArchitecture(node.description.platform.architecture) === normalArchitecture(value),
  ],
]);
const labelPrefixes = ['node.labels.', 'engine.labels.'] as const;
const keyPattern = /^[a-z_][a-z0-9\-_./]+$/i;
const valuePattern = /^[a-z0-9:\-_\s.*()?+[\]\\^$|/]+$/i;

/** Parses one constraint. Error messages use SwarmKit's wording. */
export function parseConstraint(text: string): Constraint | { error: string } {
  const operator = text.includes('==') ? '==' : text.includes('!=') ? '!=' : undefined;
  if (operator === undefined) return { error: 'constraint expected one operator from ==, !=' };
  const at = text.indexOf(operator);
  const key = text.slice(0, at).trim();
  const value = text.slice(at + operator.length).trim();
  if (!keyPattern.test(key)) return { error: `key '${key}' is invalid` };
  if (!valuePattern.test(value)) return { error: `value '${value}' is invalid` };
  return { key, operator, value };
}

/**
 * Returns a warning if no node can ever satisfy the constraint because its key is unknown. Like SwarmKit, Enxame
 * accepts such a service and leaves it pending: rejecting it would leave the rest of its stack undeployed.
 */
export function constraintWarning(text: string): string | undefined {
  const constraint = parseConstraint(text);
  if ('error' in constraint || isKnownKey(constraint.key)) return undefined;
  return (
    `constraint '${text}' can never match: '${constraint.key}' is not one of ` +
    `${[...plainKeys.keys()].join(', ')}, node.labels.* and engine.labels.*`
  );
}

function isKnownKey(key: string): boolean {
  const lowerKey = key.toLowerCase();
  const isLabel = labelPrefixes.some((prefix) => lowerKey.startsWith(prefix) && key.length > prefix.length);
  return isLabel || plainKeys.has(lowerKey);
}

/** Returns whether the node satisfies all constraints. No node satisfies a constraint that does not parse. */
export function satisfiesConstraints(node: Readonly<Node>, constraints: readonly string[] = []): boolean {
  return constraints.every((text) => {
    const constraint = parseConstraint(text);
    return !('error' in constraint) && matches(node, constraint);
  });
}

function matches(node: Readonly<Node>, { key, operator, value }: Constraint): boolean {
  return isKnownKey(key) && holdsEqual(node, key, value) === (operator === '==');
}

function holdsEqual(node: Readonly<Node>, key: string, value: string): boolean {
  const lowerKey = key.toLowerCase();
  for (const prefix of labelPrefixes) {
    if (!lowerKey.startsWith(prefix)) continue;
    const labels = prefix === 'node.labels.' ? node.spec.Labels : node.description.engine.labels;
    // The label's name is case-sensitive, unlike the rest of the key.
    return sameText(labels?.[key.slice(prefix.length)] ?? '', value);
  }
  return plainKeys.get(lowerKey)?.(node, value) ?? false;
}

function sameText(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase();
}

/** Converts an architecture's name to Go's, so that `x86_64` equals `amd64`. */
export function normalArchitecture(name: string): string {
  const lower = name.toLowerCase();
  if (lower === 'x86_64' || lower === 'x86-64') return 'amd64';
  if (lower === 'aarch64') return 'arm64';
  if (lower === 'i386') return '386';
  if (lower === 'armhf' || lower === 'armel') return 'arm';
  return lower;
}

function addressWithin(address: string, range: string): boolean {
  const [base = '', prefixText] = range.split('/');
  const prefix = prefixText === undefined ? 32 : Number(prefixText);
  const a = addressNumber(address);
  const b = addressNumber(base);
  if (a === undefined || b === undefined || !Number.isInteger(prefix) || prefix < 0 || prefix > 32)
    return false;
  const size = 2 ** (32 - prefix);
  return Math.floor(a / size) === Math.floor(b / size);
}

function addressNumber(text: string): number | undefined {
  const parts = text.split('.');
  if (parts.length !== 4 || !parts.every((part) => /^\d{1,3}$/.test(part) && Number(part) < 256))
    return undefined;
  return parts.reduce((sum, part) => sum * 256 + Number(part), 0);
}
