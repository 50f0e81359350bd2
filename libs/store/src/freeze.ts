import { idLength } from '#libs/model';

/**
 * Deeply freezes a value that becomes part of the state. Code that modifies a view then fails at once, instead of
 * making the members diverge. Objects that are already frozen are skipped.
 */
export function freezeDeep<T>(value: T): T {
  if (typeof value !== 'object' || value === null || !Object.isExtensible(value)) return value;
  if (Array.isArray(value)) {
    for (const item of value) freezeDeep(item);
    return Object.freeze(value);
  }
  const fields = value as Record<string, unknown>;
  for (const name in fields) {
    const field = fields[name];
    if (typeof field === 'object') freezeDeep(field);
    else if (typeof field === 'string' && isRepeated(name)) fields[name] = interned(field);
  }
  return Object.freeze(value);
}

/**
 * Fields whose values many tasks share, and which are therefore interned. JSON.parse gives each task its own copies,
 * which would take a third of its memory.
 */
function isRepeated(name: string): boolean {
  return name === 'serviceId' || name === 'revisionId' || name === 'nodeId' || name === 'networkId';
}

const texts = new Map<string, string>();
const textsMax = 256 * 1024;

function interned(text: string): string {
  // Intern only ids. A user's label may have the same key, and a value of any length.
  if (text.length !== idLength) return text;
  const known = texts.get(text);
  if (known !== undefined) return known;
  if (texts.size === textsMax) texts.clear();
  texts.set(text, text);
  return text;
}
