/** Assigns each local cluster a small unique index, from which its kernel object names and subnets are derived. */
import { existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { readIfPresent, replaceDurablySync } from '#libs/files';
import { dataPathPortOf, devClusterIndexMax, runRoot, stateRoot, type DevClusterOptions } from './layout.js';

export interface ClusterRecord extends DevClusterOptions {
  index: number;
  /** The nodes do not form a cluster automatically. */
  bare?: boolean;
}

const claimGraceMs = 60_000;
const indexFolder = `${stateRoot}/.index`;

/** Returns the record of an existing cluster, whether or not it is running. */
export function readClusterRecord(name: string): ClusterRecord | undefined {
  const file = `${stateRoot}/${name}/cluster.json`;
  // Check first, because the name may be that of a plain file of the machine's node, and the read would then throw.
  const text = existsSync(file) ? readIfPresent(file) : undefined;
  return text === undefined ? undefined : (JSON.parse(text) as ClusterRecord);
}

export function writeClusterRecord(record: ClusterRecord): void {
  const file = `${stateRoot}/${record.name}/cluster.json`;
  mkdirSync(`${stateRoot}/${record.name}`, { recursive: true });
  replaceDurablySync(file, `${JSON.stringify(record, null, 2)}\n`);
}

export function listClusterRecords(): ClusterRecord[] {
  if (!existsSync(stateRoot)) return [];
  return readdirSync(stateRoot)
    .filter((name) => !name.startsWith('.'))
    .flatMap((name) => readClusterRecord(name) ?? []);
}

/**
 * Claims the lowest free index by creating its file exclusively, so that two clusters started at once cannot get the
 * same index. The claim lasts as long as the cluster's state.
 */
export function claimClusterIndex(name: string): number {
  mkdirSync(indexFolder, { recursive: true });
  for (let index = 0; index <= devClusterIndexMax; index++) {
    if (readIfPresent(`${indexFolder}/${index}`) === name) return index;
  }
  forgetAbandonedClaims();
  const sockets = ['udp', 'udp6'].map((table) => readIfPresent(`/proc/net/${table}`) ?? '').join('\n');
  for (const index of usableIndexes(sockets)) {
    try {
      writeFileSync(`${indexFolder}/${index}`, name, { flag: 'wx' });
      return index;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
  }
  throw new Error(
    `this machine already has the maximum of ${devClusterIndexMax + 1} local clusters (${listClusterRecords()
      .map((record) => record.name)
      .join(', ')}); remove one with: enxame dev down --purge --name NAME`,
  );
}

/** Leaves out the indexes whose VXLAN port is taken. `sockets` is the text of /proc/net/udp. */
export function usableIndexes(sockets: string): number[] {
  const taken = new Set(
    [...sockets.matchAll(/^ *\d+: [0-9A-F]+:([0-9A-F]{4}) /gm)].map(([, port]) => Number(`0x${port}`)),
  );
  const all = Array.from({ length: devClusterIndexMax + 1 }, (_, index) => index);
  return all.filter((index) => !taken.has(dataPathPortOf(index)));
}

/** Releases the indexes of clusters whose state was removed by hand. */
function forgetAbandonedClaims(): void {
  for (const entry of readdirSync(indexFolder)) {
    const file = `${indexFolder}/${entry}`;
    const name = readIfPresent(file);
    const claimedMs = statSync(file, { throwIfNoEntry: false })?.mtimeMs;
    if (name === undefined || claimedMs === undefined) continue;
    // Keep a recent claim, because a cluster claims its index shortly before it creates its state.
    const isFresh = Date.now() - claimedMs < claimGraceMs;
    if (isFresh || existsSync(`${stateRoot}/${name}`) || existsSync(`${runRoot}/${name}`)) continue;
    rmSync(file, { force: true });
  }
}

export function releaseClusterIndex(index: number): void {
  rmSync(`${indexFolder}/${index}`, { force: true });
}
