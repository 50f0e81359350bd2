/** Which tests `npm test` and `npm run test:slow` run, in what order, and which of them may be repeated. */
import { readdirSync } from 'node:fs';
import { basename } from 'node:path';

/** Paths below `dist/e2e`, by name: `first-use` is `cluster/first-use.e2e.js`. */
export function findEndToEndFiles(): Map<string, string> {
  const files = new Map<string, string>();
  for (const path of readdirSync(new URL('.', import.meta.url), {
    recursive: true,
    encoding: 'utf8',
  }).sort()) {
    if (!path.endsWith('.e2e.js')) continue;
    const name = basename(path, '.e2e.js');
    if (files.has(name)) throw new Error(`two end-to-end files are named ${name}`);
    files.set(name, path);
  }
  return files;
}

/** Stages run one after the other. The lanes of a stage run in parallel, and each takes about one processor. */
export type Suite = readonly (readonly (readonly string[])[])[];

export const suites: Record<'quick' | 'slow', Suite> = {
  quick: [
    [['types'], ['lint', 'script-types', 'dashboard-types', 'format']],
    [['unit-libs'], ['unit-apps'], ['simulation', 'unit-network']],
    [['e2e-main']],
  ],
  slow: [[['stock-server'], ['v2', 'v2-network', 'e2e-rest']]],
};

/** The paths that every user takes. */
export const mainFiles = ['first-use', 'images', 'managers', 'traffic'];

/** Each boots an emulated machine and is a part of its own. Only `npm run test:v2` runs `v2-cluster`, which overlaps with `stock-server`. */
export const separateFiles = {
  'stock-server': 'stock-server',
  v2: 'cgroup-v2',
  'v2-network': 'network-kernel',
  'v2-cluster': 'cluster-v2',
};

/** They measure time or look at the whole machine, so nothing runs beside them. */
export const aloneFiles = ['failover', 'leftovers', 'survival', 'traffic'];

/** They take minutes and start first, so that none of them is the last one running. */
export const longFiles = [
  'readme',
  'up',
  'machines',
  'dashboard',
  'upgrade',
  'migrate',
  'clients',
  'buildkit',
  'engine',
  'package',
  'example-shop',
  'gateway',
  'https',
  'volumes',
  'shutdown',
];

/** They exist to find lost requests and lost data, which may show only once. */
const neverRepeated = [
  'example-shop',
  'shutdown',
  'volumes',
  'damaged-log',
  'failover',
  'formats',
  'survival',
  'traffic',
];

/** They check for lost requests or data among other things: only a failure that is not a failed assertion is repeated. */
const repeatedUnlessAsserted = [
  'connections',
  'gateway',
  'machines',
  'migrate',
  'stock-server',
  'up',
  'upgrade',
];

/** More failing files than this are no accident of a slow machine. */
const repeatedFilesMax = 3;

export interface FailedFile {
  /** Without directory and extension: `first-use`. */
  name: string;
  hasFailedAssertion: boolean;
}

/** The end-to-end files that get a second run. Unit tests and the simulation never do. */
export function filesToRepeat<File extends FailedFile>(failed: readonly File[]): File[] {
  if (failed.length > repeatedFilesMax) return [];
  return failed.filter(
    ({ name, hasFailedAssertion }) =>
      !neverRepeated.includes(name) && !(hasFailedAssertion && repeatedUnlessAsserted.includes(name)),
  );
}
