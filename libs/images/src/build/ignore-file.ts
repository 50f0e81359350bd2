/**
 * `.dockerignore`: the rules of Docker's reference. Clients leave out what it names before they send a context; the
 * engine asks only about the Dockerfile and the ignore file themselves, which clients always send.
 */
import { EnxameError } from '#libs/model';
import { foldersAbove } from './source/path-walk.js';

interface Rule {
  /** As clients of BuildKit's take it: without slashes around, `!` in front of what is not ignored after all. */
  text: string;
  pattern: RegExp;
  negated: boolean;
}

export type IgnoreRules = readonly Rule[];

export function readIgnoreFile(text: string): IgnoreRules {
  return text
    .replace(/^\uFEFF/, '')
    .split(/\r?\n/)
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => {
      const negated = line.startsWith('!');
      const path = cleaned(negated ? line.slice(1).trim() : line);
      if (path === '') throw new EnxameError('invalid-argument', `illegal exclusion pattern: "${line}"`);
      return { text: `${negated ? '!' : ''}${path}`, pattern: ignorePattern(path), negated };
    })
    .filter(({ pattern }) => pattern.source !== '^\\.$');
}

/** Whether a pattern fits a path or a folder above it. */
export function pathMatcher(pattern: string): (path: string) => boolean {
  const expression = ignorePattern(pattern);
  return (path) => withFoldersAbove(path).some((each) => expression.test(each));
}

function withFoldersAbove(path: string): string[] {
  return [...foldersAbove(path), path];
}

/** The last rule that fits the path, or a folder above it, decides. */
export function isIgnored(rules: IgnoreRules, path: string): boolean {
  const candidates = withFoldersAbove(path);
  let ignored = false;
  for (const { pattern, negated } of rules) {
    if (negated !== ignored) continue;
    if (candidates.some((candidate) => pattern.test(candidate))) ignored = !negated;
  }
  return ignored;
}

/** Whether an exception may bring back something inside an ignored folder. If not, a client need not look into it. */
export function mayKeepBelow(rules: IgnoreRules, folder: string): boolean {
  return rules.some(({ text, negated }) => {
    const [fixed = ''] = text.slice(1).split(/[*?[\\]/);
    const hasWildcard = fixed.length < text.length - 1;
    return negated && (fixed.startsWith(`${folder}/`) || (hasWildcard && `${folder}/`.startsWith(fixed)));
  });
}

function cleaned(path: string): string {
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  }
  return parts.length === 0 && path !== '' ? '.' : parts.join('/');
}

/** `*` and `?` stop at a slash, `**` does not, `[a-z]` is a class, a backslash takes the next as it is. */
function ignorePattern(path: string): RegExp {
  let source = '';
  for (let at = 0; at < path.length; at++) {
    const character = path[at] ?? '';
    if (path.startsWith('**', at)) {
      at++;
      if (path[at + 1] === '/') at++;
      // `**/a` finds `a` at the top, too; `a/**` everything below `a`.
      source += at === path.length - 1 ? '.*' : '(?:.*/)?';
    } else if (character === '*') source += '[^/]*';
    else if (character === '?') source += '[^/]';
    else if (character === '[' && path.indexOf(']', at + 2) > 0) {
      const close = path.indexOf(']', at + 2);
      const inner = path.slice(at + 1, close).replace(/\\/g, '\\\\');
      source += `[${inner.replace(/^!/, '^')}]`;
      at = close;
    } else {
      const literal = character === '\\' && at + 1 < path.length ? (path[++at] ?? '') : character;
      source += literal.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&');
    }
  }
  try {
    return new RegExp(`^${source}$`, 's');
  } catch (error) {
    throw new EnxameError('invalid-argument', `illegal exclusion pattern: "${path}"`, { cause: error });
  }
}
