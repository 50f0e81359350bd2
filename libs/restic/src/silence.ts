/**
 * Distinguishes a process that is waiting for a silent server from one that is merely slow. A fixed timeout would fail
 * on large backups and busy machines.
 */
import { readdirSync, readFileSync } from 'node:fs';

const samples = 10;
/**
 * Reading less than this between two samples counts as silence. Even an idle Go program reads a little to wake itself.
 */
const readBytesMin = 16_384;

/**
 * Calls `onSilence` once the process has read no data for `limitMs`, not counting the time in which it was runnable.
 * The count restarts whenever `isExcused` is true. Returns a function that stops watching.
 */
export function watchSilence(
  pid: number,
  limitMs: number,
  isExcused: () => boolean,
  onSilence: () => void,
): () => void {
  let readBytes = 0;
  let silentSamples = 0;
  const timer = setInterval(() => {
    const before = readBytes;
    readBytes = Number(/^rchar: (\d+)/m.exec(read(`/proc/${pid}/io`))?.[1] ?? 0);
    if (readBytes - before >= readBytesMin || isExcused()) silentSamples = 0;
    else if (!isRunnable(pid) && ++silentSamples === samples) onSilence();
  }, limitMs / samples);
  return () => clearInterval(timer);
}

function isRunnable(pid: number): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`).some((thread) =>
      read(`/proc/${pid}/task/${thread}/stat`).includes(') R '),
    );
  } catch {
    // The process has just exited.
    return false;
  }
}

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    // The thread has just exited.
    return '';
  }
}
