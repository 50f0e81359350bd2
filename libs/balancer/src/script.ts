/**
 * Generates nft scripts. Each script is one kernel transaction, so a reader sees either the old rules or the new ones.
 */
import { createHash } from 'node:crypto';
import { tableName } from './ruleset.js';
import type { ElementSet } from './element-set.js';
import type { Ruleset } from './ruleset.js';

/** Keeps each netlink message well below the size of a socket buffer. */
const elementsPerCommandMax = 500;

function elementTexts(elements: Iterable<readonly [string, string]>): string[] {
  return [...elements].map(([key, value]) => (value === '' ? key : `${key} : ${value}`));
}

function elementCommands(verb: 'add' | 'delete', path: string, texts: readonly string[]): string[] {
  const commands: string[] = [];
  for (let start = 0; start < texts.length; start += elementsPerCommandMax) {
    const part = texts.slice(start, start + elementsPerCommandMax);
    commands.push(`${verb} element ${path} { ${part.join(', ')} }`);
  }
  return commands;
}

function declareSet(name: string, set: ElementSet): string {
  return `  ${set.kind} ${name} {\n    ${set.type}\n${set.interval ? '    flags interval\n' : ''}  }\n`;
}

/** The lines of `Ruleset.fixed` that are neither rules nor comments. */
const declaration = /^(?: {2}\w| {4}(?:type|hook) ).*$/gm;

/** The name of an empty chain that identifies the table's sets and hooks, which the kernel cannot change in place. */
function shapeChain({ sets, fixed }: Ruleset): string {
  const shape = [[...sets].map(([name, set]) => declareSet(name, set)), fixed.match(declaration)];
  return `shape_${createHash('sha256').update(JSON.stringify(shape)).digest('hex').slice(0, 12)}`;
}

/**
 * Returns a script that replaces all rules and elements. It keeps a table of the same shape, because a packet that
 * passes while hooks are replaced can miss both the old and the new rules, and its connection is then refused.
 */
function wholeScript(next: Ruleset, chainsInKernel: readonly string[]): string {
  const { table } = next;
  const shape = shapeChain(next);
  const isKept = chainsInKernel.includes(shape);
  const lines = isKept
    ? [`flush table ${table}`, ...[...next.sets].map(([name, { kind }]) => `flush ${kind} ${table} ${name}`)]
    : [`add table ${table}`, `delete table ${table}`];
  for (const name of isKept ? chainsInKernel : [])
    if (name !== shape && !next.chains.has(name) && !next.fixed.includes(`chain ${name} {`))
      lines.push(`delete chain ${table} ${name}`);
  lines.push(`table ${table} {`, `  chain ${shape} {`, '  }');
  for (const [name, set] of next.sets) lines.push(declareSet(name, set));
  for (const [name, rules] of next.chains)
    lines.push(`  chain ${name} {`, ...rules.map((rule) => `    ${rule}`), '  }');
  lines.push(next.fixed, '}');
  for (const [name, set] of next.sets) {
    lines.push(...elementCommands('add', `${table} ${name}`, elementTexts(set.elements)));
  }
  return `${lines.join('\n')}\n`;
}

function sameRules(a: readonly string[] | undefined, b: readonly string[]): boolean {
  return a === b || (a?.length === b.length && a.every((rule, index) => rule === b[index]));
}

interface SetChange {
  removals: string[];
  additions: string[];
}

/** Returns the elements of `one` that `other` lacks or maps to a different value. */
function besides(one: ElementSet, other: ElementSet): string[] {
  const found: [string, string][] = [];
  one.elements.forEach((value, key) => {
    if (other.elements.get(key) !== value) found.push([key, value]);
  });
  return elementTexts(found);
}

function changeSet(path: string, before: ElementSet, after: ElementSet): SetChange {
  const come = besides(after, before);
  const keepsAll = after.elements.size - come.length === before.elements.size;
  return {
    removals: keepsAll ? [] : elementCommands('delete', path, besides(before, after)),
    additions: elementCommands('add', path, come),
  };
}

/** Returns a script with only the differences, so that the counters of unchanged chains are preserved. */
function deltaScript(previous: Ruleset, next: Ruleset): string {
  const { table } = next;
  const lines: string[] = [];
  for (const [name, rules] of next.chains) {
    const before = previous.chains.get(name);
    if (sameRules(before, rules)) continue;
    lines.push(`${before ? 'flush' : 'add'} chain ${table} ${name}`);
    lines.push(...rules.map((rule) => `add rule ${table} ${name} ${rule}`));
  }
  const changes: SetChange[] = [];
  const goneChains = [...previous.chains.keys()].filter((name) => !next.chains.has(name));
  let isNews = lines.length + goneChains.length > 0;
  for (const [name, set] of next.sets) {
    const before = previous.sets.get(name);
    if (!before) continue;
    const change = changeSet(`${table} ${name}`, before, set);
    isNews ||= name !== 'generation' && change.removals.length + change.additions.length > 0;
    changes.push(change);
  }
  // Most generations change nothing here. Skip the transaction for those, because every transaction waits for the
  // kernel.
  if (!isNews) return '';
  // Removals come first: a chain can only be deleted once no element refers to it.
  for (const change of changes) lines.push(...change.removals);
  for (const change of changes) lines.push(...change.additions);
  for (const name of goneChains) lines.push(`flush chain ${table} ${name}`, `delete chain ${table} ${name}`);
  return `${lines.join('\n')}\n`;
}

/** Whether a script needs only the differences between the two rulesets. */
export function isDelta(previous: Ruleset | undefined, next: Ruleset): previous is Ruleset {
  return previous?.table === next.table && previous.fixed === next.fixed;
}

/**
 * Returns the `nft -f FILE` script that changes one ruleset into the next. It is empty if only the generation differs.
 * Without a previous ruleset, or if the base chains differ, it replaces all rules. That is still one transaction, and
 * conntrack keeps open connections translated. `chainsInKernel` names the table's current chains for that case.
 */
export function diffRulesets(
  previous: Ruleset | undefined,
  next: Ruleset,
  chainsInKernel: readonly string[] = [],
): string {
  return isDelta(previous, next) ? deltaScript(previous, next) : wholeScript(next, chainsInKernel);
}

/** Removes the table of this tag; does nothing when there is none. */
export function removalScript(tag: string, family: 'ip' | 'ip6' = 'ip'): string {
  return `add table ${family} ${tableName(tag)}\ndelete table ${family} ${tableName(tag)}\n`;
}

interface JsonElement {
  concat?: unknown;
}

/**
 * Parses the generation from the output of `nft -j list set ip <table> generation`. Returns undefined if the text
 * contains none.
 */
export function readGeneration(json: string): number | undefined {
  let parsed: { nftables?: { set?: { name?: unknown; elem?: JsonElement[] } }[] };
  try {
    parsed = JSON.parse(json) as typeof parsed;
  } catch {
    return undefined;
  }
  const set = parsed.nftables?.find((entry) => entry.set?.name === 'generation')?.set;
  const concat = set?.elem?.[0]?.concat;
  if (!Array.isArray(concat) || concat.length !== 2) return undefined;
  const [high, low] = concat.map(Number) as [number, number];
  return Number.isFinite(high) && Number.isFinite(low) ? high * 2 ** 32 + low : undefined;
}
