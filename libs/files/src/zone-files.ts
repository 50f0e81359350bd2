/** The machine's time zone database, which its package manager keeps up to date. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const keptMs = 60_000;
const files = new Map<string, { readAtMs: number; file: Buffer | undefined }>();

/**
 * `name` must be a valid zone name. If its file cannot be read, returns the content that was read last, or undefined if
 * there is none.
 */
export function readZoneFile(name: string): Buffer | undefined {
  const known = files.get(name);
  if (known !== undefined && performance.now() - known.readAtMs < keptMs) return known.file;
  let file: Buffer | undefined;
  try {
    file = readFileSync(join(process.env['TZDIR'] || '/usr/share/zoneinfo', name));
  } catch {
    file = known?.file;
  }
  files.set(name, { readAtMs: performance.now(), file });
  return file;
}
