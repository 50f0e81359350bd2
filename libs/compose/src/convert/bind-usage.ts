/** Guesses what a relative bind mount is for. Compose files rarely say so: most binds of settings lack `:ro`. */
import { basename, join, posix } from 'node:path';
import type { Field } from './field.js';
import { filesIn, isWithin, projectPath, type ProjectFile } from './project-files.js';
import { payloadBytesMax, type Resources } from './resources.js';

/** Names that mark a writable directory as container data. They are matched against both the source and the target. */
const dataName = /(^|[-_.])(\w*data|db|storage|uploads?|logs?|backups?|cache|media|letsencrypt)$/i;
const dataTarget = /^\/(var\/(lib|log|opt|spool)|data|bitnami)(\/|$)/;
const dataFile = /(\.(db|sqlite3?|log)|acme\.json)$/;
const databaseFile = /(?<!Thumbs)\.(db|sqlite3?)$/;
const placeholder = /^\.(git)?(keep|ignore)$/;
/** Files that programs only read. */
const sourceFile =
  /(\.(sql|sh|py|rb|php|exs|lua|[cm]?js|[jt]sx?|html|css|md|template|tmpl|pem|crt|key)|Caddyfile)$/;
const sourceTarget = /^\/(etc\/|usr\/(share|lib|s?bin|local\/(etc|share|s?bin))\/|docker-entrypoint)/;
/**
 * These files are assumed to be only read if they are bound individually. A whole directory of them is often managed by
 * the program.
 */
const settingsFile = /\.(conf|cnf|cfg|ini|ya?ml|toml|xml|env|properties)$/;

export interface ProjectBind {
  field: Field;
  /** The service's name in the cluster. */
  service: string;
  user: string | undefined;
  /** Absolute, on the user's machine. */
  path: string;
  target: string;
  isReadOnly: boolean;
  isFile: boolean;
  /**
   * - `image`: source code that the service's image also contains.
   * - `read`: files that the program only reads.
   * - `edited`: a few files that the program may change.
   * - `data`: data that the program writes. Its content on the user's machine is not sent.
   */
  usage: 'image' | 'read' | 'edited' | 'data';
  exists: boolean;
  /** Undefined if the directory exceeds the limits for sending files. */
  files: ProjectFile[] | undefined;
}

export function projectBindsOf(service: Field, resources: Resources): ProjectBind[] {
  return service
    .get('volumes')
    .children()
    .filter(
      (field) =>
        field.get('type').text()?.trim().toLowerCase() === 'bind' &&
        !/^[/~]/.test(field.get('source').required()),
    )
    .map((field) => bindOf(field, service, resources));
}

function bindOf(field: Field, service: Field, resources: Resources): ProjectBind {
  const [path, target] = [field.get('source').path(), field.get('target').required()];
  const facts = resources.project.sources.stat(path, field.at);
  if (facts?.kind === 'other')
    field.fail(
      `${projectPath(path, resources)} is a socket, pipe or device, which cannot be sent to the nodes`,
    );
  const readOnly = field.get('read_only').flag();
  const isReadOnly = readOnly === true;
  const isFile = facts
    ? facts.kind === 'file'
    : /(\.(json|sqlite3?|sql|sh|pem|crt|key|conf|cnf|ini|ya?ml|toml|xml)|Caddyfile)$/.test(path);
  const bind = {
    field,
    path,
    target,
    isReadOnly,
    isFile,
    exists: facts !== undefined,
    service: resources.serviceName(service.key),
    user: service.get('user').text(),
  };
  if (facts === undefined) {
    if (isReadOnly || (isFile && !dataFile.test(path))) return { ...bind, usage: 'read', files: [] };
    const empty = {
      path,
      target,
      facts: { kind: 'file', sizeBytes: 0, mode: path.endsWith('acme.json') ? 0o600 : 0o644, uid: 0, gid: 0 },
    } as const;
    return isFile ? { ...bind, usage: 'edited', files: [empty] } : { ...bind, usage: 'data', files: [] };
  }
  const context = service.get('build').get('context');
  // The image already has the files of its build context. The exception is a mount under /etc, which supplies settings
  // that the image does not have at that path.
  if (!isFile && context.isSet && isWithin(context.path(), path) && !target.startsWith('/etc/'))
    return { ...bind, usage: 'image', files: [] };
  const looksLikeData =
    dataTarget.test(target) || [basename(path), posix.basename(target)].some((name) => dataName.test(name));
  if (!isFile && !isReadOnly && looksLikeData) return { ...bind, usage: 'data', files: [] };
  const files = isFile ? [{ path, target, facts }] : filesIn({ path, target }, field, resources);
  const isBuiltIn = !isFile && context.isSet && isWithin(path, context.path());
  if (files === undefined && (isBuiltIn || (context.isSet && isWithin(context.path(), path))))
    return { ...bind, usage: 'image', files };
  if (isReadOnly) return { ...bind, usage: 'read', files };
  const content = contentOf({ files });
  if (
    !isFile &&
    (content.length === 0 ||
      content.some((file) => file.facts.sizeBytes > payloadBytesMax.config && !isSource(file)))
  )
    return { ...bind, usage: 'data', files };
  const isRead = isBuiltIn
    ? content.some(isSource)
    : content.every((file) => isSource(file) || (isFile && isSettings(file)));
  // A bind of the whole project counts as edited only if it is explicitly writable. Its volume would also contain all
  // other bound files, and changes to those would no longer be deployed.
  const isProject = isWithin(resources.project.directory, path);
  const isEdited =
    readOnly === false || (!isProject && (!isRead || content.some((file) => dataFile.test(file.path))));
  return { ...bind, usage: isEdited ? 'edited' : 'read', files };
}

const searchedEntriesMax = 5_000;
const dependencyDirectory = /^(\..*|node_modules|vendor|venv)$/;

/**
 * A database in or at a bind, other than in the parts that `isKept` says a volume has. The search goes through the
 * upper levels first, and leaves out dependencies.
 */
export function databaseIn(
  { field, path, target, isFile, exists }: ProjectBind,
  resources: Resources,
  isKept: (target: string) => boolean,
): string | undefined {
  if (isFile || !exists) return databaseFile.test(path) ? path : undefined;
  const { sources } = resources.project;
  const entries = [{ path, target }];
  for (const entry of entries) {
    const kind = sources.stat(entry.path, field.at)?.kind;
    if (kind === 'file' && databaseFile.test(entry.path)) return entry.path;
    if (kind !== 'directory' || entries.length > searchedEntriesMax) continue;
    for (const name of sources.list(entry.path, field.at)) {
      const inner = { path: join(entry.path, name), target: posix.join(entry.target, name) };
      if (!dependencyDirectory.test(name) && !isKept(inner.target)) entries.push(inner);
    }
  }
  return undefined;
}

/** Returns the bind's files, without placeholders such as `.gitkeep`. */
export function contentOf({ files = [] }: Pick<ProjectBind, 'files'>): ProjectFile[] {
  return files.filter(({ path }) => !placeholder.test(basename(path)));
}

/** Whether the bind provides files that the user maintains, which a volume for an enclosing directory would lack. */
export function bringsOwnFiles(bind: ProjectBind): boolean {
  const content = contentOf(bind);
  return (
    bind.usage === 'read' &&
    content.length > 0 &&
    content.every((file) =>
      bind.isFile
        ? !dataFile.test(file.path)
        : sourceFile.test(file.path) || isSettings(file) || file.target.startsWith('/etc/'),
    )
  );
}

function isSource({ path, target }: ProjectFile): boolean {
  return sourceFile.test(path) || sourceTarget.test(target);
}

function isSettings({ path, target }: ProjectFile): boolean {
  return settingsFile.test(path) || settingsFile.test(target);
}
