/**
 * Maps the stack traces of the bundled programs back to the TypeScript source. Node's `--enable-source-maps` would read
 * every map at every start, and translate every stack that a library inspects. Here a map is read only when the first
 * error is logged.
 */
import { existsSync, readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const framePattern = /(?:file:\/\/)?(\/[^\s()]+\.js):(\d+):(\d+)/g;
const maps = new Map<string, SourceMap | undefined>();
/** A parsed map takes tens of megabytes, so it is dropped once errors have stopped. */
const keptMs = 120_000;
let expiry: NodeJS.Timeout | undefined;

/** Replaces the bundle positions in a stack trace with source positions. */
export function sourcePositions(stack: string): string {
  return stack.replace(framePattern, (frame: string, path: string, line: string, column: string) => {
    const file = fileURLToPath(`file://${path}`);
    const entry = mapOf(file)?.findEntry(Number(line) - 1, Number(column) - 1);
    if (entry === undefined || !('originalSource' in entry)) return frame;
    const source = resolve(dirname(file), entry.originalSource);
    // For dependencies, the bundle's map has only the file, not the position.
    if (source.includes('/node_modules/')) return source;
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  });
}

function mapOf(file: string): SourceMap | undefined {
  if (!maps.has(file)) maps.set(file, readMap(`${file}.map`));
  clearTimeout(expiry);
  expiry = setTimeout(() => maps.clear(), keptMs).unref();
  return maps.get(file);
}

function readMap(file: string): SourceMap | undefined {
  if (!existsSync(file)) return undefined;
  try {
    return new SourceMap(JSON.parse(readFileSync(file, 'utf8')) as SourceMapPayload);
  } catch {
    // A stack trace with bundle positions is better than none.
    return undefined;
  }
}
