import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Relative to Enxame's package.json: in the .deb and the tarball, in an npm package, and in a clone. */
const places = ['bin/haproxy', 'dist/package/haproxy/haproxy', 'build/tools/bin/haproxy'];

/** The HAProxy that came with this installation. Never the machine's own: other versions behave differently. */
export function findHaproxy(): string | undefined {
  let root = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(root, 'package.json'))) {
    if (root === dirname(root)) return undefined;
    root = dirname(root);
  }
  return places.map((place) => join(root, place)).find((file) => existsSync(file));
}
