/**
 * Maps the stack traces of the bundled programs back to the TypeScript source. Node's `--enable-source-maps` would read
 * every map at every start, and translate every stack that a library inspects. Here a map is read only when the first
 * error is logged.
 */
import { existsSync, readFileSync } from 'node:fs';
import type { SourceMapPayload } from 'node:module';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Mappings } from './mappings.js';

interface SourceMap {
  sources: readonly string[];
  mappings: Mappings;
}

const framePattern = /(?:file:\/\/)?(\/[^\s()]+\.js):(\d+):(\d+)/g;
const maps = new Map<string, SourceMap | undefined>();
/** A map takes megabytes, so it is dropped once errors have stopped. */
const keptMs = 120_000;
let expiry: NodeJS.Timeout | undefined;

/** Replaces the bundle positions in a stack trace with source positions. */
export function sourcePositions(stack: string): string {
  return stack.replace(framePattern, (frame: string, path: string, line: string, column: string) => {
    const file = fileURLToPath(`file://${path}`);
    const map = mapOf(file);
    const entry = map?.mappings.find(Number(line) - 1, Number(column) - 1);
    const name = entry && map?.sources[entry.source];
    if (entry === undefined || name === undefined) return frame;
    const source = resolve(dirname(file), name);
    // For dependencies, the bundle's map has only the file, not the position.
    if (source.includes('/node_modules/')) return source;
    return `${source}:${entry.line + 1}:${entry.column + 1}`;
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
    const { sources, mappings } = JSON.parse(readFileSync(file, 'utf8')) as Partial<SourceMapPayload>;
    return sources && typeof mappings === 'string'
      ? { sources, mappings: new Mappings(mappings) }
      : undefined;
  } catch {
    // A stack trace with bundle positions is better than none.
    return undefined;
  }
}
