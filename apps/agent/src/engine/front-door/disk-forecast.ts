/** Predicts when a disk will be full. The leader asks each node regularly, so the node needs no timer of its own. Pure. */

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;
const window = { minMs: 30 * minuteMs, maxMs: 180 * minuteMs, stepMs: minuteMs / 2, parts: 3 };

interface Sample {
  atMs: number;
  freeBytes: number;
}

const bytesPerMs = (from: Sample, to: Sample): number =>
  (from.freeBytes - to.freeBytes) / Math.max(to.atMs - from.atMs, 1);

export class DiskForecast {
  #samples: Sample[] = [];
  #isFilling = false;

  /**
   * Records a sample. Returns the ms until the disk is full while a warning is due, and otherwise undefined. The
   * warning starts below one day, and ends at two days or when the disk stops filling.
   */
  add(now: Sample): number | undefined {
    const samples = this.#samples.filter(({ atMs }) => atMs <= now.atMs && now.atMs - atMs <= window.maxMs);
    if (now.atMs - (samples.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= window.stepMs) samples.push(now);
    this.#samples = samples;
    const spanMs = now.atMs - samples[0]!.atMs;
    if (spanMs < window.minMs) return undefined;
    const startOf = (part: number): Sample =>
      samples.find(({ atMs }) => atMs >= samples[0]!.atMs + (spanMs * part) / window.parts) ?? now;
    // Use the lowest rate of the window's parts, so that one large download is not taken for a trend.
    const rate = Math.min(
      ...Array.from({ length: window.parts }, (_, part) => bytesPerMs(startOf(part), startOf(part + 1))),
    );
    // The warning starts at one day and ends only at two, so that it does not flap.
    this.#isFilling = rate > 0 && now.freeBytes / rate < (this.#isFilling ? 2 : 1) * dayMs;
    return this.#isFilling ? Math.round(now.freeBytes / rate) : undefined;
  }
}
