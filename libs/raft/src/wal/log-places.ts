/** Where entries are in the log's files, and how they are read back one stretch at a time. */
import type { Entry } from '../core/types.js';
import type { Disk } from './disk.js';
import type { FileCipher } from './file-cipher.js';
import { damaged, openPayload } from './file-header.js';
import { FileWindow } from './file-window.js';
import { readFrame } from './frame.js';
import { decodeBatch } from './records.js';
import { EntryList } from './wal-content.js';

/** A frame, as reading can begin there. */
export interface FramePlace {
  segment: { path: string; cipher: FileCipher };
  offset: number;
  /** Of the frame before. */
  chain: number;
}

export interface EntryRange {
  from: number;
  through: number;
  /** Of the entries' data. One alone always comes. */
  bytesMax: number;
}

/** Between two places known in a segment: reading begins at most so far before what is wanted. */
const stretchBytes = 64 * 1024;

/**
 * Known is the place of one frame in every stretch. Each stands for the entries from its first one to the next place's:
 * there the log goes on without a break, and what was replaced since is not in it.
 */
export class LogPlaces {
  #places: (FramePlace & { first: number })[] = [];
  #last = 0;

  /** A frame with entries from `first`, the lowest, to `last` was added to the log. */
  add(first: number, last: number, frame: FramePlace): void {
    if (last === 0) return;
    const follows = first === this.#last + 1;
    this.#last = last;
    while (!follows && (this.#places.at(-1)?.first ?? 0) >= first) this.#places.pop();
    const before = this.#places.at(-1);
    const isNear = frame.segment === before?.segment && frame.offset - before.offset < stretchBytes;
    if (!follows || !isNear) this.#places.push({ ...frame, first });
  }

  /** The segment is gone. */
  forget(segment: FramePlace['segment']): void {
    this.#places = this.#places.filter((place) => place.segment !== segment);
  }

  /** Throws `data-damaged`. */
  read(disk: Disk, { from, through, bytesMax }: EntryRange): Entry[] {
    const entries: Entry[] = [];
    let bytes = 0;
    for (let next = from; next <= through; ) {
      const at = this.#places.findLastIndex(({ first }) => first <= next);
      const place = this.#places[at];
      if (place === undefined || next > this.#last)
        throw new Error(`internal error: the Raft log has no entry ${next}`);
      const end = Math.min(this.#places[at + 1]?.first ?? this.#last + 1, through + 1);
      for (const entry of stretchFrom(disk, place, next, end)) {
        bytes += entry.data.length;
        if (bytes > bytesMax && entries.length > 0) return entries;
        entries.push(entry);
        next++;
      }
    }
    return entries;
  }
}

/** Entries from `next` to before `end`, which follow each other from this place on. */
function* stretchFrom(
  disk: Disk,
  { segment: { path, cipher }, ...place }: FramePlace,
  next: number,
  end: number,
): Iterable<Entry> {
  const file = FileWindow.open(disk, path);
  try {
    let { offset, chain } = place;
    while (next < end) {
      const read = readFrame(file, offset, chain);
      if (read.kind !== 'frame')
        throw damaged(path, offset, 'the data on disk was damaged after it was written');
      const entries = new EntryList();
      entries.add(decodeBatch(openPayload(cipher, read.stored, path, offset)));
      for (const entry of entries.take()) {
        if (entry.index !== next || next >= end) continue;
        yield entry;
        next++;
      }
      ({ chain, end: offset } = read);
    }
  } finally {
    file.close();
  }
}
