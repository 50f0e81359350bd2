/** An index of where entries are in the log's files, used to read them back. */
import type { Entry } from '../core/types.js';
import type { Disk } from './disk.js';
import type { FileCipher } from './file-cipher.js';
import { damaged, openPayload } from './file-header.js';
import { FileWindow } from './file-window.js';
import { readFrame } from './frame.js';
import { decodeBatch } from './records.js';
import { EntryList } from './wal-content.js';

/** The position of a frame, with everything needed to start reading there. */
export interface FramePlace {
  segment: { path: string; cipher: FileCipher };
  offset: number;
  /** The chain checksum of the previous frame. */
  chain: number;
}

export interface EntryRange {
  from: number;
  through: number;
  /** The limit on the entries' data. At least one entry is always returned. */
  bytesMax: number;
}

/** The distance between indexed frames in a segment. A read starts at most about this far before the wanted entry. */
const stretchBytes = 64 * 1024;

/**
 * A sparse index that records the position of about one frame per `stretchBytes`. Each record covers the entries from
 * its `first` up to the next record's `first`. Those entries are consecutive on disk, and none has been replaced.
 */
export class EntryIndex {
  #places: (FramePlace & { first: number })[] = [];
  #last = 0;

  /** Records that a frame was appended. `first` is its lowest index, and `last` is the index of its last entry. */
  add(first: number, last: number, frame: FramePlace): void {
    if (last === 0) return;
    const follows = first === this.#last + 1;
    this.#last = last;
    while (!follows && (this.#places.at(-1)?.first ?? 0) >= first) this.#places.pop();
    const before = this.#places.at(-1);
    const isNear = frame.segment === before?.segment && frame.offset - before.offset < stretchBytes;
    if (!follows || !isNear) this.#places.push({ ...frame, first });
  }

  /** Called when the segment has been removed. */
  forget(segment: FramePlace['segment']): void {
    this.#places = this.#places.filter((place) => place.segment !== segment);
  }

  /** Throws `data-damaged` if a frame is corrupt. */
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

/** Yields the entries from `next` up to but excluding `end`, which are consecutive from this place on. */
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
