/** Decides which files leave the log history. Pure. */
const mebibyte = 1024 * 1024;

export const keptMs = 7 * 24 * 3_600_000;
export const serviceBytesMax = 256 * mebibyte;
/** The newest logs are kept even on a full disk. Removing them would gain little, and they may show what filled it. */
export const reservedBytes = 16 * mebibyte;
/** Towards a service's limit, a file counts as at least this much. That bounds the number of files that a crash loop leaves. */
const fileBytesMin = 16 * 1024;

export interface KeptFile {
  folder: string;
  bytes: number;
  keptAtMs: number;
}

export const totalBytes = (files: readonly KeptFile[]): number =>
  files.reduce((sum, { bytes }) => sum + bytes, 0);

export function filesToRemove<File extends KeptFile>(
  files: readonly File[],
  { nowMs, bytesToFree }: { nowMs: number; bytesToFree: number },
): File[] {
  const used = new Map<string, number>();
  let room = Math.max(reservedBytes, totalBytes(files) - bytesToFree);
  return [...files]
    .sort((a, b) => b.keptAtMs - a.keptAtMs)
    .filter(({ folder, bytes, keptAtMs }) => {
      const ofService = (used.get(folder) ?? 0) + Math.max(bytes, fileBytesMin);
      used.set(folder, ofService);
      if (nowMs - keptAtMs > keptMs || ofService > serviceBytesMax || bytes > room) return true;
      room -= bytes;
      return false;
    });
}
