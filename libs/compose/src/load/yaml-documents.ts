/** Parses YAML into values with positions. Scalars are read as Docker's tools read them, which is not quite YAML 1.2. */
import { isAlias, isMap, isScalar, isSeq, LineCounter, parseAllDocuments } from 'yaml';
import type { Document, ParsedNode, YAMLError, YAMLMap } from 'yaml';
import { ComposeError } from '../contract.js';
import { parseLeniently } from './lenient-yaml.js';
import { plainScalar } from './scalars.js';
import { entriesOf, itemsOf, quoted, type Origin, type Value } from './value.js';

/** The size limit after aliases are expanded. Each value counts as the length of its text plus `valueBytes`. */
export const expandedBytesMax = 16 * 1024 * 1024;
const valueBytes = 64;
const depthMax = 50;

export function parseYaml(text: string, source: Omit<Origin, 'line'>): Value[] {
  const lineCounter = new LineCounter();
  const at = (offset: number): Origin => ({ ...source, line: lineCounter.linePos(offset).line });
  // The library's own check for duplicate keys takes quadratic time.
  const options = { schema: 'failsafe', uniqueKeys: false, prettyErrors: false } as const;
  let documents: Document.Parsed[] = [...parseAllDocuments(text, { ...options, lineCounter })];
  // The strict parser's error is the better one: the lenient one finds an unclosed bracket only at the end of the file.
  const error = firstError(documents);
  if (error !== undefined && error.code !== 'RESOURCE_EXHAUSTION') documents = parseLeniently(text, options);
  if (error !== undefined && firstError(documents)) throw syntaxError(error, text, at(error.pos[0]));
  const reader = new NodeReader(at);
  return documents.flatMap(({ contents }) => {
    const value = contents && reader.read(contents, at(contents.range[0]), 0);
    return value === null || value.data === null ? [] : [value];
  });
}

/** Ignores the error for a comment directly after a quote or a bracket, because Docker accepts that. */
function firstError(documents: readonly Document.Parsed[]): YAMLError | undefined {
  return documents
    .flatMap(({ errors }) => errors)
    .find(({ message }) => !message.startsWith('Comments must be separated'));
}

function syntaxError({ code, message }: YAMLError, text: string, at: Origin): ComposeError {
  // The parser often reports the error one line before or after the offending character.
  const lines = text.split('\n');
  for (const line of [at.line, at.line + 1, at.line - 1]) {
    const indentation = /^\s*(?=[^\s#])/.exec(lines[line - 1] ?? '')?.[0] ?? '';
    const cause = indentation.includes('\t') ? 'a tab' : /[^ \r]/.test(indentation) && 'a non-breaking space';
    if (cause) return new ComposeError({ ...at, line }, `the line is indented with ${cause}: use spaces`);
  }
  if (/[:-]\u00a0/.test(lines[at.line - 1] ?? ''))
    return new ComposeError(at, 'a non-breaking space follows ":" or "-": use a plain space');
  if (code === 'RESOURCE_EXHAUSTION') return new ComposeError(at, 'values are nested too deeply');
  return new ComposeError(at, `invalid YAML: ${message.slice(0, 200)}`);
}

class NodeReader {
  readonly #at: (offset: number) => Origin;
  readonly #anchors = new Map<string, { value: Value; bytes: number; height: number }>();
  #bytes = 0;
  #deepest = 0;

  constructor(at: (offset: number) => Origin) {
    this.#at = at;
  }

  read(node: ParsedNode | null, at: Origin, depth: number): Value {
    if (node === null) return { data: null, at };
    if (isAlias(node)) {
      const anchor = this.#anchors.get(node.source);
      if (anchor === undefined)
        throw new ComposeError(at, `no anchor named ${quoted(node.source)} is defined above this line`);
      this.#count(anchor.bytes, depth + anchor.height, at);
      return { ...anchor.value, at };
    }
    const before = { bytes: this.#bytes, deepest: this.#deepest };
    this.#deepest = depth;
    this.#count(valueBytes + (isScalar(node) ? node.source.length : 0), depth, at);
    const tag = node.tag === '!reset' ? 'reset' : node.tag === '!override' ? 'override' : undefined;
    if (
      tag === undefined &&
      node.tag !== undefined &&
      node.tag !== '!' &&
      !node.tag.startsWith('tag:yaml.org')
    )
      throw new ComposeError(
        at,
        `unknown YAML tag ${quoted(node.tag)}: if the value starts with "!", put it in quotes`,
      );
    const value: Value = { ...this.#content(node, depth), at, ...(tag && { tag }) };
    if (node.anchor !== undefined)
      this.#anchors.set(node.anchor, {
        value,
        bytes: this.#bytes - before.bytes,
        height: this.#deepest - depth,
      });
    this.#deepest = Math.max(this.#deepest, before.deepest);
    return value;
  }

  #count(bytes: number, depth: number, at: Origin): void {
    this.#bytes += bytes;
    this.#deepest = Math.max(this.#deepest, depth);
    if (depth > depthMax) throw new ComposeError(at, 'values are nested too deeply');
    if (this.#bytes > expandedBytesMax)
      throw new ComposeError(at, `with its aliases expanded, the file exceeds ${expandedBytesMax >> 20} MB`);
  }

  #content(node: ParsedNode, depth: number): Pick<Value, 'data' | 'isNumber'> {
    if (isMap(node)) return { data: this.#entries(node, depth) };
    if (isSeq(node))
      return { data: node.items.map((item) => this.read(item, this.#at(item.range[0]), depth + 1)) };
    const text = isScalar(node) ? node.source : '';
    const isText = !isScalar(node) || node.type !== 'PLAIN' || node.tag === 'tag:yaml.org,2002:str';
    return isText ? { data: text } : plainScalar(text);
  }

  #entries(node: YAMLMap.Parsed, depth: number): Map<string, Value> {
    const entries = new Map<string, Value>();
    const merged: Value[] = [];
    for (const { key, value: child } of node.items) {
      const at = this.#at(key.range[0]);
      const name = isScalar(key) ? key.source : this.read(key, at, depth + 1).data;
      if (typeof name !== 'string')
        throw new ComposeError(
          at,
          'a YAML key must be a string. If a string on this line starts with "{" or "[", put it in quotes',
        );
      this.#count(name.length, depth, at);
      const value = this.read(child, at, depth + 1);
      const earlier = entries.get(name);
      if (earlier)
        throw new ComposeError(at, `${quoted(name)} is already defined in line ${earlier.at.line}`);
      if (name === '<<') for (const each of itemsOf(value) ?? [value]) merged.push(each);
      else entries.set(name, value);
    }
    for (const source of merged) {
      const inherited = entriesOf(source);
      if (inherited === undefined) throw new ComposeError(source.at, '"<<" can only merge mappings');
      for (const [name, value] of inherited) if (!entries.has(name)) entries.set(name, value);
    }
    return entries;
  }
}
