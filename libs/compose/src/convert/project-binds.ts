/**
 * Bind mounts of the project's own files. Those paths do not exist on the nodes, so files and small directories are shipped as
 * configs, and data directories must become volumes.
 */
import type { ConfigReference } from '#libs/model';
import { createHash } from 'node:crypto';
import { basename, isAbsolute, join, posix, relative, sep } from 'node:path';
import type { FileFacts } from '../contract.js';
import type { Field } from './field.js';
import { dataOf, payloadBytesMax, type Resources } from './resources.js';

const entriesMax = 100;
const directoryBytesMax = 4 * 1024 * 1024;
const nameLengthMax = 64;

/** Names that mark a writable directory as one that the container fills, on either side of the mount. */
const dataName = /(^|[-_.])(\w*data|db|storage|uploads?|logs?|backups?|cache|media|letsencrypt)$/i;
const dataTarget = /^\/(var\/(lib|log|opt|spool)|data|bitnami)(\/|$)/;

export interface BindContext {
  resources: Resources;
  /** The service's build context, if it has one on this machine. */
  buildContext: string | undefined;
  /** Data directories become named volumes instead of being refused. */
  bindsAsVolumes: boolean;
}

export interface ProjectBind {
  field: Field;
  /** Absolute, on the user's machine. */
  source: string;
  target: string;
  isReadOnly: boolean;
}

export type BindOutcome = { configs: ConfigReference[] } | { volume: string };

interface ShippedFile {
  path: string;
  target: string;
  facts: FileFacts;
}

export function isWithin(path: string, directory: string): boolean {
  const rest = relative(directory, path);
  return rest !== '..' && !rest.startsWith(`..${sep}`) && !isAbsolute(rest);
}

export function convertProjectBind(bind: ProjectBind, context: BindContext): BindOutcome {
  const { field, source, target, isReadOnly } = bind;
  const { resources, buildContext } = context;
  const { sources } = resources.project;
  const shown = projectPath(source, resources);
  const facts = sources.stat(source, field.at);
  if (facts?.kind === 'other')
    field.fail(`${shown} is a socket, pipe or device, which cannot be sent to the nodes`);
  if (facts?.kind === 'file') {
    if (!isReadOnly)
      field.warn(`${shown} is sent to the nodes as a read-only file. Add ":ro" to silence this warning`);
    return { configs: [ship({ path: source, target, facts }, field, resources)] };
  }
  if (
    facts === undefined &&
    (isReadOnly || /\.(conf|cnf|ya?ml|json|toml|ini|sql|sh|pem|crt|key|xml)$/.test(source))
  )
    field.fail(`${shown} does not exist`);
  if (facts !== undefined && buildContext !== undefined && isWithin(buildContext, source)) {
    field.ignore(
      `${shown} contains the build context, so it is not mounted. The container uses the files in its image`,
    );
    return { configs: [] };
  }
  const looksLikeData =
    dataTarget.test(target) || [basename(source), posix.basename(target)].some((name) => dataName.test(name));
  const files = facts === undefined || (looksLikeData && !isReadOnly) ? [] : filesIn(bind, resources);
  if (files === undefined && buildContext !== undefined && isWithin(source, buildContext)) {
    field.ignore(
      `${shown} is too large to send to the nodes. It is part of the build context, so the container uses the files in its image`,
    );
    return { configs: [] };
  }
  const isData =
    files === undefined || files.every(({ path }) => /^\.(git)?(keep|ignore)$/.test(basename(path)));
  if (isData && !isReadOnly && context.bindsAsVolumes) {
    const volume = resources.scoped(slug(shown) || 'data');
    field.warn(
      `${shown} is replaced by the named volume ${volume}. Files in ${shown} are not copied to the volume`,
    );
    return { volume };
  }
  if (files === undefined) {
    const limits = `${entriesMax} entries or ${directoryBytesMax >> 20} MB`;
    return field.fail(
      `${shown} has more than ${limits}, so it cannot be sent to the nodes. Copy it into an image, or use a named volume if it holds data`,
    );
  }
  if (isData && !isReadOnly) {
    const advice = `Use a named volume ("${slug(shown) || 'data'}:${target}") or --binds-as-volumes`;
    field.fail(
      `${shown} looks like a data directory, but tasks cannot write to your project directory. ${advice}. If the container only reads the directory, add ":ro"`,
    );
  }
  if (!isReadOnly)
    field.warn(
      `each file in ${shown} is sent to the nodes as a read-only file. If the container adds files to the directory, they are not kept. Add ":ro" to silence this warning`,
    );
  return { configs: files.map((file) => ship(file, field, resources)) };
}

/** Undefined if the directory is too large. The limit also ends cycles of symbolic links. */
function filesIn({ field, source, target }: ProjectBind, resources: Resources): ShippedFile[] | undefined {
  const { sources } = resources.project;
  const files: ShippedFile[] = [];
  const directories = [{ path: source, target }];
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

function ship({ path, target, facts }: ShippedFile, field: Field, resources: Resources): ConfigReference {
  const title = projectPath(path, resources);
  // The hash keeps apart equal names in different directories.
  const hash = createHash('sha256').update(title).digest('hex').slice(0, 8);
  const name = `${resources.scoped(slug(basename(path))).slice(0, nameLengthMax - hash.length - 1)}-${hash}`;
  if (!resources.payloads.has(`config ${name}`)) {
    const content = resources.project.sources.bytes(path, field.at, payloadBytesMax.config);
    const spec = { Name: name, Labels: resources.labels(), ...dataOf(content) };
    resources.payloads.set(`config ${name}`, { kind: 'config', at: field.at, title, spec });
  }
  return {
    File: { Name: target, UID: '0', GID: '0', Mode: facts.isExecutable ? 0o555 : 0o444 },
    ConfigName: name,
  };
}

/** `./conf/nginx.conf`: the same on every machine that has the project. */
export function projectPath(path: string, { project }: Resources): string {
  const rest = relative(project.directory, path).replaceAll(sep, '/');
  return rest === '' ? '.' : rest.startsWith('../') || rest === '..' ? rest : `./${rest}`;
}

function slug(text: string): string {
  return text.replace(/[^\w.-]+/g, '-').replace(/^[-._]+/, '');
}
