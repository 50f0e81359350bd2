/** Sends files of the project to the nodes, as configs or secrets. */
import type { FileTarget } from '#libs/model';
import { basename, isAbsolute, join, posix, relative, sep } from 'node:path';
import type { FileFacts } from '../contract.js';
import type { Field } from './field.js';
import { dataOf, payloadBytesMax, shortHash, type Resources } from './resources.js';
import type { PayloadKind } from './stack.js';

const entriesMax = 100;
const directoryBytesMax = 4 * 1024 * 1024;
const nameLengthMax = 64;

export const directoryLimits = `${entriesMax} entries or ${directoryBytesMax >> 20} MB`;

export interface ProjectFile {
  /** Absolute, on the user's machine. */
  path: string;
  target: string;
  facts: FileFacts;
}

export interface SentFile {
  kind: PayloadKind;
  name: string;
  File: FileTarget;
}

export function isWithin(path: string, directory: string): boolean {
  const rest = relative(directory, path);
  return rest !== '..' && !rest.startsWith(`..${sep}`) && !isAbsolute(rest);
}

/** With forward slashes on every system. */
export function pathFrom(directory: string, path: string): string {
  return relative(directory, path).replaceAll(sep, '/');
}

/** Returns a path relative to the project, such as `./conf/nginx.conf`, which is the same on every machine. */
export function projectPath(path: string, { project }: Resources): string {
  const rest = pathFrom(project.directory, path);
  return rest === '' ? '.' : rest.startsWith('../') || rest === '..' ? rest : `./${rest}`;
}

export function slug(text: string): string {
  return text.replace(/[^\w.-]+/g, '-').replace(/^[-._]+/, '');
}

/** Lists a directory's files. Returns undefined if it is too large, which also stops cycles of symbolic links. */
export function filesIn(
  top: Omit<ProjectFile, 'facts'>,
  field: Field,
  resources: Resources,
): ProjectFile[] | undefined {
  const { sources } = resources.project;
  const files: ProjectFile[] = [];
  const directories = [top];
  let [entries, bytes] = [0, 0];
  for (const directory of directories) {
    for (const name of sources.list(directory.path, field.at)) {
      const entry = { path: join(directory.path, name), target: posix.join(directory.target, name) };
      const facts = sources.stat(entry.path, field.at);
      if (facts?.kind === 'directory') directories.push(entry);
      else if (facts?.kind === 'file') {
        files.push({ ...entry, facts });
        bytes += facts.sizeBytes;
      } else
        field.warn(
          `${projectPath(entry.path, resources)} is not a regular file, so it is not sent to the nodes`,
        );
      if (++entries > entriesMax || bytes > directoryBytesMax) return undefined;
    }
  }
  return files;
}

/**
 * Keys, `.env` files and private files become secrets if they are small enough, because the API shows the content of configs. A
 * private file keeps the read and execute permissions of its owner and group. It also keeps its owner, as with a bind
 * mount, unless the service has a numeric `user`. Other files are readable by every user of the container.
 */
export function sendFile(
  { path, target, facts }: ProjectFile,
  { field, user }: { field: Field; user: string | undefined },
  resources: Resources,
): SentFile {
  const title = projectPath(path, resources);
  const content = Buffer.from(
    facts.sizeBytes === 0 ? [] : resources.project.sources.bytes(path, field.at, payloadBytesMax.config),
  );
  const isKey = content.includes('PRIVATE KEY-----') || path.endsWith('.key');
  const isPrivate = (facts.mode & (isKey ? 0o004 : 0o044)) === 0;
  const isSecret = isKey || isPrivate || /^\.env(\.|$)|\.env$/.test(basename(path));
  const kind = isSecret && content.length < payloadBytesMax.secret ? 'secret' : 'config';
  if (isSecret && kind === 'config')
    field.warn(
      `${title} is private, but too large for a secret (${payloadBytesMax.secret / 1024} kB). It is sent as a config, whose content the API shows`,
    );
  // The hash distinguishes files of the same name in different directories.
  const hash = shortHash(title);
  const name = `${resources.scoped(slug(basename(path))).slice(0, nameLengthMax - hash.length - 1)}-${hash}`;
  if (!resources.payloads.has(`${kind} ${name}`)) {
    const spec = { Name: name, Labels: resources.labels(), ...dataOf(content) };
    resources.payloads.set(`${kind} ${name}`, { kind, at: field.at, title, spec });
  }
  if (!isPrivate)
    return {
      kind,
      name,
      File: { Name: target, UID: '0', GID: '0', Mode: facts.mode & 0o100 ? 0o555 : 0o444 },
    };
  const [isNumeric, UID = String(facts.uid), GID = String(facts.gid)] =
    /^(\d+)(?::(\d+))?$/.exec(user ?? '') ?? [];
  if (!isNumeric)
    field.warn(
      `private files keep their permissions and their owner, user ${UID}. If the program runs as another user than that or root, set "user" to its number`,
    );
  return { kind, name, File: { Name: target, UID, GID, Mode: facts.mode & 0o550 } };
}
