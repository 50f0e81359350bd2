/** The times and answer sizes of one cluster, and their comparison with those of a larger one. */
import { summarize } from '../figures.js';

export interface Timing {
  ms: number;
  bytes: number;
  failure?: string | undefined;
}

const repeats = 3;
/** Smaller differences are noise. */
const noticeableMs = 50;

export class Timings extends Map<string, Timing> {
  /** Keeps the slowest timing of a name. */
  add(name: string, timing: Timing): void {
    if (timing.ms > (this.get(name)?.ms ?? 0)) this.set(name, timing);
  }

  /** Records the median time. */
  async repeat(name: string, work: () => Promise<Omit<Timing, 'ms'>>, count = repeats): Promise<void> {
    const samples: Timing[] = [];
    while (samples.length < count) {
      const startedAt = performance.now();
      samples.push({ ...(await work()), ms: performance.now() - startedAt });
    }
    this.add(name, { ...samples[0]!, ms: summarize(samples.map(({ ms }) => ms)).median });
  }
}

/** Lists what takes longer on the large cluster first. `!` marks a time that has grown twice as much as the answer. */
export function printComparison(title: string, small: Timings, large: Timings): void {
  console.log(`\n${title}\n  ms, small and large    bytes, small and large`);
  const rows = [...small].map(([name, few]) => ({ name, few, many: large.get(name) ?? few }));
  for (const { name, few, many } of rows.sort((a, b) => b.many.ms - b.few.ms - (a.many.ms - a.few.ms))) {
    const answerGrowth = Math.max(1, many.bytes / Math.max(1, few.bytes));
    const isSteep = many.ms - few.ms > noticeableMs && many.ms / few.ms > 2 * answerGrowth;
    const cells = [few.ms, many.ms, few.bytes, many.bytes].map((value) => value.toFixed(0).padStart(9));
    const failure = few.failure ?? many.failure;
    console.log(`${isSteep ? '!' : ' '}${cells.join(' ')}  ${name}${failure ? ` (${failure})` : ''}`);
  }
}
