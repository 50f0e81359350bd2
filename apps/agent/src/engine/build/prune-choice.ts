/** Converts the options of `docker builder prune` and `docker buildx prune` into a selection of cache records. */
import { parseFilters, untilMsOf } from '#libs/docker-api';
import { EnxameError, invalidArgument, type BuildCacheLimit } from '#libs/model';

export interface CacheRecord {
  id: string;
  parent: string;
  /** BuildKit's name for the record type. */
  type: 'regular' | 'exec.cachemount';
  description: string;
  inUse: boolean;
  lastUsedAtMs: number;
  sizeBytes: number;
}

export interface PruneChoice {
  accepts(record: CacheRecord): boolean;
  /**
   * Returns how many bytes to keep. The least recently used records are removed first. 0 removes all accepted records.
   */
  keepBytes(space: CacheSpace): number;
}

export interface CacheSpace {
  usedBytes: number;
  /** The free and total space of the disk that holds the cache. */
  freeBytes: number;
  diskBytes: number;
}

type Field = (record: CacheRecord) => string | undefined;

/** A getter returns undefined if the record lacks the field. Records are never shared and have no labels. */
const fields: Readonly<Record<string, Field>> = {
  id: ({ id }) => id,
  parent: ({ parent }) => parent || undefined,
  type: ({ type }) => type,
  description: ({ description }) => description,
  inuse: ({ inUse }) => (inUse ? 'true' : undefined),
  shared: () => undefined,
  private: () => 'true',
  mutable: ({ type }) => (type === 'exec.cachemount' ? 'true' : undefined),
  immutable: ({ type }) => (type === 'regular' ? 'true' : undefined),
  label: () => undefined,
};

const flags = ['inuse', 'shared', 'private', 'mutable', 'immutable'];

type Operator = '' | '==' | '!=' | '~=';

function condition(name: string, operator: Operator, value: string): (record: CacheRecord) => boolean {
  const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
  if (field === undefined) throw invalidArgument(`invalid filter '${name}'`);
  if (flags.includes(name) && operator === '==' && ['false', '0'].includes(value))
    return (record) => field(record) === undefined;
  if (operator === '' || (flags.includes(name) && operator === '=='))
    return (record) => field(record) !== undefined;
  if (operator === '!=') return (record) => field(record) !== value;
  if (operator === '==') return (record) => field(record) === value;
  const pattern = patternOf(name, value);
  return (record) => pattern.test(field(record) ?? '');
}

function patternOf(name: string, value: string): RegExp {
  try {
    return new RegExp(value);
  } catch (error) {
    throw new EnxameError('invalid-argument', `invalid filter '${name}~=${value}'`, { cause: error });
  }
}

const negated = ['label'];
const filterNames = [...Object.keys(fields), ...negated.map((name) => `${name}!`), 'until', 'unused-for'];

/** Parses the query of `POST /build/prune`. */
export function choiceOfQuery(query: URLSearchParams, nowMs: number): PruneChoice {
  return {
    accepts: acceptedBy(parseFilters(query.get('filters'), filterNames), nowMs),
    keepBytes: keptBytes({
      reservedBytes: bytesOf(query, 'reserved-space') || bytesOf(query, 'keep-storage'),
      usedBytesMax: bytesOf(query, 'max-used-space'),
      freeBytesMin: bytesOf(query, 'min-free-space'),
    }),
  };
}

/** Converts a cache limit from the node's configuration. */
export function choiceOfLimit({ filters, ...sizes }: BuildCacheLimit, nowMs: number): PruneChoice {
  const given = parseFilters(JSON.stringify(filters), filterNames);
  return { accepts: acceptedBy(given, nowMs), keepBytes: keptBytes(sizes) };
}

function acceptedBy(filters: ReadonlyMap<string, readonly string[]>, nowMs: number): PruneChoice['accepts'] {
  for (const [name, values] of filters) {
    if (values.length > 1 && !name.startsWith('label'))
      throw invalidArgument(`filter '${name}' takes one value`);
  }
  if (filters.has('until') && filters.has('unused-for'))
    throw invalidArgument("conflicting filters: 'until' and 'unused-for'");
  const until = filters.get('until') ?? filters.get('unused-for');
  const untilMs = until === undefined ? undefined : untilMsOf(new Map([['until', until]]), nowMs);
  const conditions = [...filters].flatMap(([name, values]) =>
    name === 'until' || name === 'unused-for'
      ? []
      : values.map((value) =>
          name.endsWith('!')
            ? condition(name.slice(0, -1), '!=', value)
            : condition(name, name === 'id' ? '~=' : '==', value),
        ),
  );
  return (record) =>
    (untilMs === undefined || record.lastUsedAtMs < untilMs) && conditions.every((holds) => holds(record));
}

function keptBytes(sizes: Omit<BuildCacheLimit, 'filters'>): PruneChoice['keepBytes'] {
  const { reservedBytes: reserved = 0, usedBytesMax: used = 0, freeBytesMin: free = 0, shareMax } = sizes;
  return ({ usedBytes, freeBytes, diskBytes }) => {
    if (shareMax !== undefined) return diskBytes * shareMax;
    const wanted = [
      ...(used > 0 ? [used] : []),
      ...(free > 0 ? [usedBytes - Math.max(0, free - freeBytes)] : []),
    ];
    return Math.max(reserved, wanted.length === 0 ? 0 : Math.min(...wanted));
  };
}

function bytesOf(query: URLSearchParams, name: string): number {
  const text = query.get(name) || '0';
  if (!/^\d{1,15}$/.test(text))
    throw invalidArgument(`the "${name}" parameter must be a number of bytes, not ${JSON.stringify(text)}`);
  return Number(text);
}

export interface BuildkitPrune {
  /** Alternatives, such as `type==exec.cachemount,id~=ab`: a record must match one of them. */
  filter: readonly string[];
  keepDurationNano: bigint;
  keepBytes: bigint;
}

/** Converts a BuildKit client's prune request. */
export function choiceOfBuildkit(asked: BuildkitPrune, nowMs: number): PruneChoice {
  const { filter, keepDurationNano, keepBytes } = asked;
  const alternatives = filter.filter((text) => text.trim() !== '').map(conditionsOf);
  const untilMs =
    keepDurationNano > 0n ? nowMs - Number(keepDurationNano / 1_000_000n) : Number.POSITIVE_INFINITY;
  return {
    accepts: (record) =>
      record.lastUsedAtMs < untilMs &&
      (alternatives.length === 0 || alternatives.some((all) => all.every((holds) => holds(record)))),
    keepBytes: () => Number(keepBytes),
  };
}

/** Parses containerd's filter syntax: a bare field, or a field with an operator and an optionally quoted value. */
function conditionsOf(text: string): ((record: CacheRecord) => boolean)[] {
  const one = /([\w.]+)(?:(==|!=|~=)("(?:[^"\\]|\\.)*"|[^,]*))?(?:,|$)/y;
  const found: ((record: CacheRecord) => boolean)[] = [];
  while (one.lastIndex < text.length) {
    const at = one.lastIndex;
    const match = one.exec(text);
    if (match === null) throw invalidArgument(`invalid filter '${text.slice(at)}'`);
    const [, name = '', operator = '', value = ''] = match;
    found.push(condition(name, operator as Operator, value.startsWith('"') ? unquoted(value) : value));
  }
  return found;
}

function unquoted(text: string): string {
  return text.slice(1, -1).replace(/\\(.)/g, '$1');
}
