import { readProcessFile } from '../../harness/cluster.js';

/**
 * Samples the resident memory of a process and its children. Returns a function that stops sampling and returns a
 * lookup of the peak, in MB, by program name.
 */
export function watchPeakMemory(pid: number): () => (program: string) => string {
  const peaks = new Map<string, number>();
  const timer = setInterval(() => {
    const children = readProcessFile(pid, `task/${pid}/children`).split(' ').filter(Boolean).map(Number);
    for (const each of [pid, ...children]) {
      const [, program = '', kb = 0] =
        /^Name:\s*(.*)[^]*VmRSS:\s*(\d+)/.exec(readProcessFile(each, 'status')) ?? [];
      const name = each === pid ? 'self' : program;
      peaks.set(name, Math.max(peaks.get(name) ?? 0, Number(kb) / 1024));
    }
  }, 50).unref();
  return () => {
    clearInterval(timer);
    return (program) => `${peaks.get(program)?.toFixed(1) ?? '?'} MB`;
  };
}
