/**
 * One manager's copy of the history: a file of JSON lines for each hour. A file is a set of records, so adding a record twice
 * changes nothing, and two copies are merged by adding one to the other.
 */
import { groupBy } from '#libs/model';
import { Turns } from '#libs/concurrency';
import { isMissing, makeFolderSync, syncFolder } from '#libs/files';
import { createHash } from 'node:crypto';
import { appendFile, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../timing/clock.js';
import { isEventRecord, type EventRecord } from './event-record.js';

export const historyLimits = {
  ageMs: 30 * 86_400_000,
  bytes: 128 * 2 ** 20,
  /** Problem records may exceed this by 50%. An hour's file must fit into one response to another manager. */
  bytesPerHour: 2 * 2 ** 20,
  /** The limit for events with the same kind and name, so that one crash loop does not push out everything else. */
  repeatsPerHour: 1_000,
};

/** `2026-03-01T12`, in UTC. */
export const hourOf = (atMs: number): string => new Date(atMs).toISOString().slice(0, 13);
export const hourPattern = /^\d{4}-\d\d-\d\dT\d\d$/;

/** The state of a file that is needed to append to it. */
interface Contents {
  hour: string;
  ids: Set<string>;
  counts: Map<string, number>;
  bytes: number;
  /** A crash or a full disk cut the last line short. */
  isTorn: boolean;
}

export class EventFiles {
  readonly #turns = new Turns();
  readonly #digests = new Map<string, string>();
  #latest: Contents | undefined;

  constructor(
    readonly directory: string,
    readonly clock: Clock,
    readonly limits = historyLimits,
  ) {}

  /** Resolves when the records are on disk. */
  add(records: readonly EventRecord[]): Promise<void> {
    const byHour = groupBy(records, ({ atMs }) => hourOf(atMs));
    return this.#turns.take(async () => {
      for (const [hour, some] of byHour) if (hour >= this.#firstHour()) await this.#append(hour, some);
    });
  }

  /** Newest first. */
  async hours(): Promise<string[]> {
    const first = this.#firstHour();
    return (await this.#storedHours()).filter((hour) => hour >= first);
  }

  /** Returns the hour's records, newest first. Lines that lack the text `containing` are skipped without parsing. */
  async read(hour: string, containing = ''): Promise<EventRecord[]> {
    return parseRecords(await this.#text(hour), containing)
      .reverse()
      .sort((a, b) => b.atMs - a.atMs);
  }

  /** Returns a digest of each hour's file. Files with the same records, in any order, have the same digest. */
  async digests(): Promise<Record<string, string>> {
    const digests: Record<string, string> = {};
    for (const hour of await this.hours())
      digests[hour] = this.#digests.get(hour) ?? (await this.#turns.take(() => this.#digest(hour)));
    return digests;
  }

  async #digest(hour: string): Promise<string> {
    const lines = (await this.#text(hour)).split('\n').sort();
    const digest = createHash('sha256').update(lines.join('\n')).digest('hex').slice(0, 16);
    this.#digests.set(hour, digest);
    return digest;
  }

  async #append(hour: string, records: readonly EventRecord[]): Promise<void> {
    const contents = this.#latest?.hour === hour ? this.#latest : await this.#contentsOf(hour);
    // Drop the cache: after a failed write, the file must be read again.
    this.#latest = undefined;
    const isNew = contents.bytes === 0;
    let text = '';
    for (const wanted of records) {
      const record = contents.ids.has(wanted.id) ? wanted : this.#withinLimits(wanted, contents);
      if (contents.ids.has(record.id)) continue;
      const line = `${JSON.stringify(record)}\n`;
      text += line;
      contents.bytes += Buffer.byteLength(line);
      count(contents, record);
    }
    if (text !== '') {
      this.#digests.delete(hour);
      if (isNew) makeFolderSync(this.directory);
      await appendFile(this.#pathOf(hour), contents.isTorn ? `\n${text}` : text, {
        mode: 0o600,
        flush: true,
      });
      contents.isTorn = false;
    }
    this.#latest = contents;
    if (isNew) await this.#trim();
  }

  /** Returns the record, or a placeholder that says that events were dropped if a limit is reached. */
  #withinLimits(record: EventRecord, { hour, bytes, counts }: Contents): EventRecord {
    const { atMs, kind, name, service, stack, level, problemKey } = record;
    if (bytes >= this.limits.bytesPerHour * (problemKey === undefined ? 1 : 1.5)) {
      const message = 'This hour had too many events. Later ones were not kept.';
      return { id: `${hour}-full`, atMs, kind: 'cluster', name: 'history', level: 'problem', message };
    }
    if ((counts.get(subjectOf(record)) ?? 0) < this.limits.repeatsPerHour) return record;
    const message = `This hour had too many ${kind} events of ${name}. Later ones were not kept.`;
    return { id: `${hour}-${subjectOf(record)}`, atMs, kind, name, service, stack, level, message };
  }

  async #contentsOf(hour: string): Promise<Contents> {
    const text = await this.#text(hour);
    const isTorn = text !== '' && !text.endsWith('\n');
    const contents: Contents = {
      hour,
      ids: new Set(),
      counts: new Map(),
      bytes: Buffer.byteLength(text),
      isTorn,
    };
    for (const record of parseRecords(text, '')) count(contents, record);
    return contents;
  }

  async #trim(): Promise<void> {
    // Leaves room for the current hour to fill up.
    let bytes = 1.5 * this.limits.bytesPerHour;
    for (const hour of await this.#storedHours()) {
      bytes += (await stat(this.#pathOf(hour))).size;
      if (hour >= this.#firstHour() && bytes <= this.limits.bytes) continue;
      await rm(this.#pathOf(hour));
      this.#digests.delete(hour);
      if (this.#latest?.hour === hour) this.#latest = undefined;
    }
    await syncFolder(this.directory);
  }

  async #storedHours(): Promise<string[]> {
    const names = await readdir(this.directory).catch((error: unknown) =>
      isMissing(error) ? [] : Promise.reject(error),
    );
    return names
      .flatMap((name) => (name.endsWith('.jsonl') ? name.slice(0, -'.jsonl'.length) : []))
      .filter((hour) => hourPattern.test(hour))
      .sort()
      .reverse();
  }

  #text(hour: string): Promise<string> {
    return readFile(this.#pathOf(hour), 'utf8').catch((error: unknown) =>
      isMissing(error) ? '' : Promise.reject(error),
    );
  }

  #firstHour(): string {
    return hourOf(this.clock.nowMs() - this.limits.ageMs);
  }

  #pathOf(hour: string): string {
    return join(this.directory, `${hour}.jsonl`);
  }
}

const subjectOf = ({ kind, name }: EventRecord): string => `${kind}/${name}`;

function count({ ids, counts }: Contents, record: EventRecord): void {
  ids.add(record.id);
  counts.set(subjectOf(record), (counts.get(subjectOf(record)) ?? 0) + 1);
}

function parseRecords(text: string, containing: string): EventRecord[] {
  return text.split('\n').flatMap((line) => {
    if (line === '' || !line.includes(containing)) return [];
    try {
      return [JSON.parse(line) as unknown].filter(isEventRecord);
    } catch {
      // Skip a truncated line. The other records are still valid.
      return [];
    }
  });
}
