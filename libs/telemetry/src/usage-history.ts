/** Keeps an hour and a day of usage for a bounded number of subjects, at 36 KB each. Does no I/O. */
import type { Usage } from '#libs/model';
import { historyRanges, type HistoryRange, type UsagePoint } from './contract.js';

/** Each point stores the means of a usage's four numbers, and the number of samples. */
const width = 5;
/** A subject without data for this long may be evicted to make room for a new one. */
const idleMs = 10 * 60_000;

class Series {
  readonly #stepMs: number;
  readonly #values: Float32Array;
  #newestStep = 0;

  constructor(range: HistoryRange) {
    this.#stepMs = historyRanges[range].stepMs;
    this.#values = new Float32Array(historyRanges[range].points * width);
  }

  /** Returns the previous step if this sample completes it. */
  add(atMs: number, usage: Readonly<Usage>): UsagePoint | undefined {
    const step = Math.floor(atMs / this.#stepMs);
    const completed = step === this.#newestStep ? undefined : this.#pointAt(this.#newestStep);
    const ahead = step - this.#newestStep;
    // If the clock was set back, the stored points would be in the future, so they are cleared.
    if (ahead < 0 || ahead * width >= this.#values.length) this.#values.fill(0);
    else for (let next = step - ahead + 1; next <= step; next++) this.#slotOf(next).fill(0);
    this.#newestStep = step;
    const slot = this.#slotOf(step);
    const samples = ++slot[width - 1]!;
    for (const [at, value] of usage.entries()) slot[at]! += (value - slot[at]!) / samples;
    return completed;
  }

  points(nowMs: number): UsagePoint[] {
    const last = Math.max(Math.floor(nowMs / this.#stepMs), this.#newestStep);
    const points: UsagePoint[] = [];
    for (let step = Math.max(0, last + 1 - this.#values.length / width); step <= this.#newestStep; step++) {
      const point = this.#pointAt(step);
      if (point !== undefined) points.push(point);
    }
    return points;
  }

  #slotOf(step: number): Float32Array {
    const at = (step * width) % this.#values.length;
    return this.#values.subarray(at, at + width);
  }

  #pointAt(step: number): UsagePoint | undefined {
    const slot = this.#slotOf(step);
    if (slot[width - 1] === 0) return undefined;
    return { atMs: step * this.#stepMs, usage: Array.from(slot.subarray(0, 4), Math.round) as Usage };
  }
}

interface Kept extends Record<HistoryRange, Series> {
  lastAtMs: number;
}

export type Completed = (subject: string, range: HistoryRange, point: UsagePoint) => void;

export class UsageHistory {
  readonly #subjectsMax: number;
  /** Least recently read first. */
  readonly #kept = new Map<string, Kept>();

  constructor(subjectsMax: number) {
    this.#subjectsMax = subjectsMax;
  }

  /**
   * Records one sample per subject, and calls `completed` with each finished point. Once the limit is reached, a new
   * subject is recorded only after someone has read its history.
   */
  record(atMs: number, subjects: Iterable<readonly [string, Readonly<Usage>]>, completed?: Completed): void {
    if (this.#kept.size >= this.#subjectsMax)
      for (const [subject, { lastAtMs }] of this.#kept)
        if (atMs - lastAtMs > idleMs) this.#kept.delete(subject);
    for (const [subject, usage] of subjects) {
      const kept =
        this.#kept.get(subject) ??
        (this.#kept.size < this.#subjectsMax ? this.#add(subject, atMs) : undefined);
      if (kept === undefined) continue;
      kept.lastAtMs = atMs;
      for (const range of ['hour', 'day'] as const) {
        const point = kept[range].add(atMs, usage);
        if (point !== undefined) completed?.(subject, range, point);
      }
    }
  }

  /**
   * Returns the subject's history, and keeps the subject from now on. If necessary, evicts the least recently read
   * subject.
   */
  read(subject: string, range: HistoryRange, nowMs: number): UsagePoint[] {
    const kept = this.#kept.get(subject) ?? this.#add(subject, nowMs);
    this.#kept.delete(subject);
    this.#kept.set(subject, kept);
    const [oldest] = this.#kept.keys();
    if (this.#kept.size > this.#subjectsMax) this.#kept.delete(oldest!);
    return kept[range].points(nowMs);
  }

  #add(subject: string, lastAtMs: number): Kept {
    const kept = { hour: new Series('hour'), day: new Series('day'), lastAtMs };
    this.#kept.set(subject, kept);
    return kept;
  }
}
