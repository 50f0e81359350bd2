/** A project in memory, in the directory `/home/shop`. */
import { posix } from 'node:path';
import type { ProjectFiles } from '../contract.js';
import { convertProject, type ConvertOptions } from '../convert/convert.js';
import type { Stack } from '../convert/stack.js';
import { loadProject, type LoadOptions, type Project } from '../load/project.js';

const directory = '/home/shop';
const owner = { uid: 1000, gid: 1000 };

export type Files = string | Record<string, string>;
export type Options = Partial<Omit<LoadOptions, 'environment'>> &
  ConvertOptions & { shell?: Record<string, string> };

/** A single string is used as the content of `compose.yaml`. */
export function projectOf(files: Files, { shell = {}, ...options }: Options = {}): Project {
  const named = Object.entries(typeof files === 'string' ? { 'compose.yaml': files } : files);
  const texts = new Map(named.map(([name, text]) => [posix.resolve(directory, name), text]));
  const list = (path: string): string[] => [
    ...new Set(
      [...texts.keys()].flatMap((each) =>
        each.startsWith(`${path}/`) ? each.slice(path.length + 1).split('/', 1) : [],
      ),
    ),
  ];
  const memory: ProjectFiles = {
    stat(path) {
      const text = texts.get(path);
      if (text !== undefined)
        return {
          kind: 'file',
          sizeBytes: text.length,
          mode: text.startsWith('#!') ? 0o755 : text.startsWith('private') ? 0o600 : 0o644,
          ...owner,
        };
      return list(path).length === 0 ? undefined : { kind: 'directory', sizeBytes: 0, mode: 0o755, ...owner };
    },
    list,
    bytes: (path) => Buffer.from(texts.get(path) ?? ''),
    text: (path) => texts.get(path) ?? '',
  };
  return loadProject(memory, {
    workingDirectory: directory,
    environment: new Map(Object.entries(shell)),
    ...options,
  });
}

export function stackOf(files: Files, options: Options = {}): Stack {
  return convertProject(projectOf(files, options), options);
}

/** A file with the one service `web`. Its own keys start in line 4. */
export function withWeb(keys: string, rest = ''): string {
  return `services:\n  web:\n    image: app\n${keys.replace(/^/gm, '    ')}\n${rest}`;
}

export function warningsOf({ warnings }: Pick<Stack, 'warnings'>): string[] {
  return warnings.map(({ file, line, message }) => `${file}:${line}: ${message}`);
}
