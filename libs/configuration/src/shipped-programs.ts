import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const findHaproxy = (): string | undefined => findShipped('haproxy');
export const findRestic = (): string | undefined => findShipped('restic');

/**
 * Finds a program that was shipped with this installation. Never falls back to the machine's copy, because other
 * versions behave differently.
 */
function findShipped(name: string): string | undefined {
  // Relative to Enxame's package.json: in the .deb and the tarball, in an npm package, and in a clone.
  const places = [`bin/${name}`, `dist/package/${name}/${name}`, `build/tools/bin/${name}`];
  let root = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(root, 'package.json'))) {
    if (root === dirname(root)) return undefined;
    root = dirname(root);
  }
  return places.map((place) => join(root, place)).find((file) => existsSync(file));
}
