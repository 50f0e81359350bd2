/**
 * From a Dockerfile's text to logical lines: directives, comments, continuations and here-documents, by the rules of
 * Docker's reference ("Format", "Parser directives", "Here-Documents").
 */
import { EnxameError } from '#libs/model';
import { DockerfileError } from './dockerfile-error.js';
import { splitWords } from './words.js';

export interface Heredoc {
  /** The `EOF` in `<<EOF`. COPY uses it as the file's name. */
  name: string;
  /** True if the name was unquoted, so that the builder expands variables in the content. */
  expand: boolean;
  content: string;
}

export interface LogicalLine {
  /** The number of the first physical line, starting at 1. */
  line: number;
  /** The number of the last physical line, excluding here-documents. */
  lastLine: number;
  /** Upper case. */
  keyword: string;
  /** Such as `--from=build`, with quotes and escapes removed. */
  flags: string[];
  /** Text after keyword and flags, continuations joined. */
  rest: string;
  /** The whole instruction, as shown in the build's output. */
  text: string;
  heredocs: Heredoc[];
  /** The number of the last physical line, set only if the instruction continues across an empty line. */
  goesOnOverNothing?: number;
}

export interface DockerfileLines {
  escape: string;
  lines: LogicalLine[];
}

const dockerfileBytesMax = 2 * 1024 * 1024;
const directivePattern = /^#\s*([a-zA-Z][a-zA-Z0-9]*)\s*=\s*(.+?)\s*$/;
const heredocPattern = /^(\d*)<<(-?)([^<]*)$/;
const heredocKeywords = new Set(['ADD', 'COPY', 'RUN']);

export function readLines(text: string): DockerfileLines {
  if (text.length > dockerfileBytesMax) {
    throw new EnxameError('invalid-argument', `the Dockerfile has more than ${dockerfileBytesMax} bytes`);
  }
  const physical = text.split(/\r?\n/);
  const escape = readEscape(physical);
  const lines: LogicalLine[] = [];
  for (let at = 0; at < physical.length; ) {
    const start = at;
    const first = withoutComment((physical[at++] ?? '').trimStart());
    if (first === '') continue;
    let { content: joined, continues } = cutContinuation(first, escape);
    let isOverNothing = false;
    while (continues && at < physical.length) {
      const next = physical[at++] ?? '';
      isOverNothing ||= next.trim() === '';
      // Comments and empty lines inside an instruction do not end it.
      if (withoutComment(next.trimStart()) === '') continue;
      const cut = cutContinuation(next, escape);
      joined += cut.content;
      continues = cut.continues;
    }
    const line = { ...splitInstruction(joined, start + 1, escape), lastLine: at };
    if (isOverNothing) line.goesOnOverNothing = at;
    at = readHeredocs(line, physical, at, escape);
    lines.push(line);
  }
  return { escape, lines };
}

function withoutComment(line: string): string {
  return line.startsWith('#') ? '' : line.trim() === '' ? '' : line;
}

/** Directives must be at the very top. The first line that is not a directive ends them. */
function readEscape(physical: readonly string[]): string {
  let escape: string | undefined;
  const seen = new Set<string>();
  for (const [i, line] of physical.entries()) {
    const match = directivePattern.exec(line);
    if (match === null) break;
    const name = (match[1] ?? '').toLowerCase();
    if (!['escape', 'syntax', 'check'].includes(name)) break;
    if (seen.has(name)) throw new DockerfileError(i + 1, `only one ${name} parser directive can be used`);
    seen.add(name);
    if (name !== 'escape') continue;
    escape = match[2] ?? '';
    if (escape !== '\\' && escape !== '`') {
      throw new DockerfileError(i + 1, `invalid ESCAPE '${escape}'. Must be one of \`\\\` or \`\`\``);
    }
  }
  return escape ?? '\\';
}

function cutContinuation(line: string, escape: string): { content: string; continues: boolean } {
  const bare = line.replace(/[ \t]+$/, '');
  const continues =
    bare.endsWith(escape) && (bare.length === 1 || !bare.endsWith(escape + escape) || escape === '`');
  return continues ? { content: bare.slice(0, -1), continues } : { content: line, continues };
}

function splitInstruction(joined: string, line: number, escape: string): Omit<LogicalLine, 'lastLine'> {
  const text = joined.trim();
  const match = /^(\S+)\s*([\s\S]*)$/.exec(text);
  const { flags, rest } = splitFlags(match?.[2] ?? '', escape);
  return { line, keyword: (match?.[1] ?? '').toUpperCase(), flags, rest, text, heredocs: [] };
}

/** Words that begin with `--`, up to the first that does not. `--` alone ends them. */
function splitFlags(text: string, escape: string): { flags: string[]; rest: string } {
  const flags: string[] = [];
  let at = 0;
  for (;;) {
    while (/\s/.test(text[at] ?? '')) at++;
    if (!text.startsWith('--', at)) return { flags, rest: text.slice(at) };
    let word = '';
    let quote = '';
    for (; at < text.length; at++) {
      const character = text[at] ?? '';
      if (quote === '' && /\s/.test(character)) break;
      if (character === escape && at + 1 < text.length) word += text[++at];
      else if (quote === '' && (character === '"' || character === "'")) quote = character;
      else if (character === quote) quote = '';
      else word += character;
    }
    if (word === '--') return { flags, rest: text.slice(at).trimStart() };
    flags.push(word);
  }
}

/** Parses a here-document opener such as `<<-"EOF"`. Returns undefined for any other word. */
export function heredocOpenedBy(
  word: string,
): { name: string; expand: boolean; dropsTabs: boolean } | undefined {
  const [whole, , dash = '', written = ''] = heredocPattern.exec(word) ?? [];
  if (whole === undefined || splitWords(written, '\\').length !== 1) return undefined;
  const name = written.replace(/\\(.)|["']/g, '$1');
  return { name, expand: !/["']/.test(written), dropsTabs: dash !== '' };
}

/** Reads the here-documents that a line opens from the following lines. Returns the index of the line after them. */
function readHeredocs(line: LogicalLine, physical: readonly string[], from: number, escape: string): number {
  let at = from;
  const isNested = line.keyword === 'ONBUILD';
  const keyword = isNested ? (/^(\S+)/.exec(line.rest)?.[1] ?? '').toUpperCase() : line.keyword;
  if (!heredocKeywords.has(keyword) || !line.rest.includes('<<')) return at;
  for (const word of splitWords(line.rest, escape)) {
    const opened = heredocOpenedBy(word);
    if (opened === undefined) continue;
    const { name, expand, dropsTabs } = opened;
    const taken: string[] = [];
    for (;;) {
      const next = physical[at++];
      if (next === undefined) throw new DockerfileError(line.line, 'unterminated heredoc');
      const content = dropsTabs ? next.replace(/^\t+/, '') : next;
      if (content === name) break;
      taken.push(content);
    }
    const content = taken.map((each) => `${each}\n`).join('');
    line.heredocs.push({ name, expand, content });
    line.text += `\n${content}${name}`;
  }
  return at;
}
