/**
 * Implements `.dockerignore` as in Docker's reference. Clients omit ignored files before they send a context. The
 * engine only checks the Dockerfile and the ignore file themselves, which clients always send.
 */
import { EnxameError } from '#libs/model';
import { foldersAbove, rootedPath } from './source/path-walk.js';

interface Rule {
  /**
   * The pattern as BuildKit clients expect it: without leading or trailing slashes, and with `!` before an exception.
   */
  text: string;
  pattern: RegExp;
  negated: boolean;
}

export type IgnoreRules = readonly Rule[];

export function readIgnoreFile(text: string): IgnoreRules {
  return text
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

/** Returns a function that tests whether the pattern matches a path or one of its parent directories. */
export function pathMatcher(pattern: string): (path: string) => boolean {
  const expression = ignorePattern(pattern);
  return (path) => withFoldersAbove(path).some((each) => expression.test(each));
}

function withFoldersAbove(path: string): string[] {
  return [...foldersAbove(path), path];
}

/** The last rule that matches the path or one of its parent directories decides. */
export function isIgnored(rules: IgnoreRules, path: string): boolean {
  const candidates = withFoldersAbove(path);
  let ignored = false;
  for (const { pattern, negated } of rules) {
    if (negated !== ignored) continue;
    if (candidates.some((candidate) => pattern.test(candidate))) ignored = !negated;
  }
  return ignored;
}

/**
 * Returns true if an exception may re-include something in an ignored directory. Otherwise a client can skip the
 * directory.
 */
export function mayKeepBelow(rules: IgnoreRules, folder: string): boolean {
  return rules.some(({ text, negated }) => {
    const [fixed = ''] = text.slice(1).split(/[*?[\\]/);
    const hasWildcard = fixed.length < text.length - 1;
    return negated && (fixed.startsWith(`${folder}/`) || (hasWildcard && `${folder}/`.startsWith(fixed)));
  });
}

function cleaned(path: string): string {
  return path === '' ? '' : rootedPath(path) || '.';
}

/**
 * `*` and `?` do not match a slash, `**` does, `[a-z]` is a character class, and a backslash escapes the next
 * character.
 */
function ignorePattern(path: string): RegExp {
  let source = '';
  for (let at = 0; at < path.length; at++) {
    const character = path[at] ?? '';
    if (path.startsWith('**', at)) {
      at++;
      if (path[at + 1] === '/') at++;
      // `**` followed by `/a` also matches `a` at the top level. A trailing `**` matches everything below.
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
