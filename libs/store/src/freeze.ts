import { idLength } from '#libs/model';

/**
 * Makes a value part of the state. A reader that writes into a view fails at once, instead of making members differ. Stops at what is
 * frozen.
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

/** Fields whose text many tasks have in common. JSON.parse gives each its own copy, a third of its memory. */
function isRepeated(name: string): boolean {
  return name === 'serviceId' || name === 'revisionId' || name === 'nodeId' || name === 'networkId';
}

const texts = new Map<string, string>();
const textsMax = 256 * 1024;

function interned(text: string): string {
  // A user's label may have such a name, and any length.
  if (text.length !== idLength) return text;
  const known = texts.get(text);
  if (known !== undefined) return known;
  if (texts.size === textsMax) texts.clear();
  texts.set(text, text);
  return text;
}
