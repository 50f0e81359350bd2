/** Merges a later file into an earlier one, or a service into the one it extends (Compose specification, chapter 13). */
import { childOf, entriesOf, itemsOf, plainOf, textOf, type Value } from './value.js';

const member = (item: Value, key: string): string | undefined => textOf(childOf(item, key));
const target = (item: Value): string => member(item, 'target') ?? member(item, 'source') ?? '';

/** Lists whose items have an identity: a later item replaces the earlier one in its place. */
const identities = new Map<string, (item: Value) => string>([
  ['volumes', (item) => target(item).replace(/(?<=.)\/$/, '')],
  ['devices', target],
  ['secrets', (item) => target(item).replace(/^\/run\/secrets\//, '')],
  ['configs', (item) => target(item).replace(/^\//, '')],
  [
    'ports',
    (item) =>
      [
        member(item, 'host_ip'),
        member(item, 'published'),
        target(item),
        member(item, 'protocol') ?? 'tcp',
      ].join(),
  ],
]);

const replacedLists = ['command', 'entrypoint', 'test', 'x-command'];

/**
 * Without `base`, this only applies `!reset` and removes duplicates from the lists in `identities`. `key` is the
 * values' key in their mapping.
 */
export function merge(base: Value | undefined, later: Value, key = ''): Value {
  const earlier = later.tag === 'override' ? undefined : base;
  const { tag: _tag, ...plain } = later;
  const [entries, items] = [entriesOf(later), itemsOf(later)];
  if (entries !== undefined) {
    const isOtherDriver = key === 'logging' && differ(childOf(earlier, 'driver'), entries.get('driver'));
    const data = new Map(isOtherDriver ? [] : entriesOf(earlier));
    for (const [name, child] of entries) {
      if (child.tag === 'reset') data.delete(name);
      else data.set(name, merge(data.get(name), child, name));
    }
    return { data, at: earlier?.at ?? later.at };
  }
  if (items === undefined) return later.data === null && earlier && entriesOf(earlier) ? earlier : plain;
  const added = items.filter(({ tag }) => tag !== 'reset');
  if (replacedLists.includes(key)) return { ...plain, data: added };
  const inherited = itemsOf(earlier) ?? [];
  const identityOf = identities.get(key);
  if (identityOf !== undefined)
    return {
      ...plain,
      data: [...new Map([...inherited, ...added].map((item) => [identityOf(item), item])).values()],
    };
  const contentOf = (item: Value): string => JSON.stringify(plainOf(item));
  const known = new Set(inherited.map(contentOf));
  return { ...plain, data: [...inherited, ...added.filter((item) => !known.has(contentOf(item)))] };
}

function differ(a: Value | undefined, b: Value | undefined): boolean {
  return a !== undefined && b !== undefined && a.data !== b.data;
}
