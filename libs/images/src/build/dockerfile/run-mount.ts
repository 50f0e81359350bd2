/** `RUN --mount=...`, by the rules of Docker's reference ("RUN --mount"). */
import { invalidArgument, suggestion } from '#libs/model';

export type CacheSharing = 'shared' | 'private' | 'locked';

export type RunMount =
  | {
      type: 'cache';
      target: string;
      /** Steps that name the same id share the cache. */
      id: string;
      sharing: CacheSharing;
      readOnly: boolean;
      /** The mode of the directory when it is created. */
      mode: number;
      uid: number;
      gid: number;
      /** The stage or image whose `source` directory provides the cache's initial content. */
      from?: string;
      source: string;
    }
  | {
      type: 'bind';
      target: string;
      /** A stage name, stage number or image. If absent, the build context. */
      from?: string;
      source: string;
      readOnly: boolean;
    }
  | { type: 'tmpfs'; target: string; size: string }
  | {
      type: 'secret';
      id: string;
      required: boolean;
      /** The path of the secret's file. If absent, the secret is only passed in an environment variable. */
      target?: string;
      /** The name of the environment variable. */
      env?: string;
      mode: number;
      uid: number;
      gid: number;
    }
  | {
      type: 'ssh';
      id: string;
      required: boolean;
      /** The path of the SSH agent's socket. If empty, the builder chooses one. */
      target: string;
      mode: number;
      uid: number;
      gid: number;
    };

const names: Readonly<Record<string, string>> = {
  dst: 'target',
  destination: 'target',
  src: 'source',
  ro: 'readonly',
  rw: 'readwrite',
};
const secretsFolder = '/run/secrets';
/** Keys that every mount type accepts, even if they have no effect on it. */
const common = ['type', 'target', 'source', 'from', 'id', 'readonly', 'readwrite'];
const ownership = ['mode', 'uid', 'gid'];
const known: Readonly<Record<RunMount['type'], readonly string[]>> = {
  cache: [...common, ...ownership, 'sharing'],
  bind: common,
  tmpfs: [...common, 'size'],
  secret: [...common, ...ownership, 'required', 'env'],
  ssh: [...common, ...ownership, 'required'],
};
const knownToAny = [...new Set(Object.values(known).flat())];

/**
 * Parses the value of one `--mount`, after variable expansion. The target may be relative to the working directory, or
 * empty for that directory itself. Throws `invalid-argument`.
 */
export function readRunMount(text: string): RunMount {
  const fields = fieldsOf(text);
  const type = (fields.get('type') ?? 'bind').toLowerCase();
  if (!isType(type))
    throw invalidArgument(`unsupported mount type "${type}"${suggestion(type, Object.keys(known))}`);
  for (const name of fields.keys()) {
    if (known[type].includes(name)) continue;
    const isOfOther = knownToAny.includes(name);
    throw invalidArgument(
      isOfOther
        ? `unexpected key '${name}' for mount type '${type}'`
        : `unexpected key '${name}' in '${text}'${suggestion(name, knownToAny)}`,
    );
  }
  const flag = (name: string, otherwise: boolean): boolean => flagOf(name, fields.get(name), otherwise);
  const target = fields.get('target') ?? '';
  const readOnly = flag('readonly', !flag('readwrite', type !== 'bind'));
  const owner = (mode: string): { mode: number; uid: number; gid: number } => ({
    mode: numberOf('mode', fields.get('mode') ?? mode, 8),
    uid: numberOf('uid', fields.get('uid') ?? '0', 10),
    gid: numberOf('gid', fields.get('gid') ?? '0', 10),
  });
  const required = flag('required', false);
  const id = fields.get('id') || (type === 'secret' || type === 'ssh' ? (fields.get('source') ?? '') : '');
  if (type === 'ssh') return { type, id: id || 'default', required, target, ...owner('0600') };
  if (type === 'secret') {
    const name = id || target.slice(target.lastIndexOf('/') + 1);
    if (name === '') throw invalidArgument(`invalid --mount "${text}": a secret needs an id or a target`);
    const env = fields.get('env') ?? '';
    const file = target || (env === '' ? `${secretsFolder}/${name.slice(name.lastIndexOf('/') + 1)}` : '');
    return {
      type,
      id: name,
      required,
      ...(file === '' ? {} : { target: file }),
      ...(env === '' ? {} : { env }),
      ...owner('0400'),
    };
  }
  const from = fields.get('from') ?? '';
  const content = { source: fields.get('source') || '/', ...(from === '' ? {} : { from }) };
  switch (type) {
    case 'cache':
      return {
        type,
        target,
        id: id || withoutEndSlash(target),
        sharing: sharingOf(fields.get('sharing') ?? 'shared'),
        readOnly,
        ...owner('0755'),
        ...content,
      };
    case 'bind':
      return { type, target, readOnly, ...content };
    case 'tmpfs':
      return { type, target, size: fields.get('size') ?? '' };
  }
}

/** `/root/.npm/` and `/root/.npm` are one cache. */
function withoutEndSlash(path: string): string {
  return path.replace(/(?<=.)\/+$/, '');
}

function isType(text: string): text is RunMount['type'] {
  return Object.hasOwn(known, text);
}

function fieldsOf(text: string): Map<string, string> {
  const fields = new Map<string, string>();
  for (const field of text.split(',')) {
    const equals = field.indexOf('=');
    const written = (equals < 0 ? field : field.slice(0, equals)).trim().toLowerCase();
    const name = names[written] ?? written;
    const isFlag = ['readonly', 'readwrite', 'required'].includes(name);
    if (equals < 0 && !isFlag) throw invalidArgument(`invalid field '${field}' must be a key=value pair`);
    fields.set(name, equals < 0 ? 'true' : field.slice(equals + 1));
  }
  return fields;
}

function flagOf(name: string, value: string | undefined, otherwise: boolean): boolean {
  if (value === undefined) return otherwise;
  if (/^(?:1|t|true)$/i.test(value)) return true;
  if (/^(?:0|f|false)$/i.test(value)) return false;
  throw invalidArgument(`invalid value for ${name}: ${value}`);
}

function sharingOf(text: string): CacheSharing {
  const word = text.toLowerCase();
  if (word === 'shared' || word === 'private' || word === 'locked') return word;
  throw invalidArgument(`unsupported sharing value "${text}"`);
}

function numberOf(name: string, text: string, base: 8 | 10): number {
  const isNumber = base === 8 ? /^[0-7]{1,10}$/.test(text) : /^\d{1,10}$/.test(text);
  if (!isNumber) throw invalidArgument(`invalid value ${text} for ${name}`);
  return Number.parseInt(text, base);
}
