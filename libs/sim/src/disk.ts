/**
 * A simulated disk that guarantees only what was synced. A crash keeps any subset of the unsynced sectors, any length
 * of an unsynced file growth, and any prefix of the unsynced name changes. The disk can also fill up, fail a sync,
 * crash the machine at a chosen operation, and flip bits in synced data.
 */
import type { Disk, DiskFile } from '#libs/raft';
import type { SeededRandom } from './random.js';

const sectorBytes = 512;

export class DiskError extends Error {
  constructor(
    readonly code: 'ENOSPC' | 'EIO' | 'ENOENT' | 'CRASH',
    what: string,
  ) {
    super(`${code}: ${what}`);
  }
}

interface Undo {
  position: number;
  end: number;
  /** The bytes that were overwritten, up to the old end of the file. */
  before: Uint8Array;
  sizeBefore: number;
}

/** The content of a file, independent of its names. */
class Inode {
  bytes = Buffer.alloc(0);
  size = 0;
  durableSize = 0;
  unsynced: Undo[] = [];

  write(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    this.#remember(position, end);
    if (end > this.bytes.length) {
      const grown = Buffer.alloc(Math.max(end, this.bytes.length * 2, 1024));
      grown.set(this.bytes.subarray(0, this.size));
      this.bytes = grown;
    }
    this.bytes.set(bytes, position);
    this.size = Math.max(this.size, end);
  }

  truncate(size: number): void {
    if (size > this.size) return this.write(Buffer.alloc(size - this.size), this.size);
    this.#remember(size, this.size);
    this.bytes.fill(0, size, this.size);
    this.size = size;
  }

  sync(): void {
    this.unsynced = [];
    this.durableSize = this.size;
  }

  /** Reduces the content to one of the states that a power cut could leave. */
  crash(random: SeededRandom): void {
    if (this.unsynced.length === 0) return;
    const sizeAfter = this.size;
    const after = Buffer.from(this.bytes);
    const sectors = new Set<number>();
    for (const { position, end, before, sizeBefore } of this.unsynced.toReversed()) {
      this.bytes.set(before, position);
      this.size = sizeBefore;
      for (let sector = Math.floor(position / sectorBytes); sector * sectorBytes < end; sector++) {
        sectors.add(sector);
      }
    }
    this.bytes.fill(0, this.size);
    const keep = random.pick([0, 0.5, 0.5, 1]);
    this.size = drawSize(random, { durable: this.size, written: sizeAfter, keep });
    for (const sector of sectors) {
      const from = sector * sectorBytes;
      if (from >= this.size || !random.chance(keep)) continue;
      after.copy(this.bytes, from, from, Math.min(from + sectorBytes, this.size));
    }
    this.sync();
  }

  #remember(position: number, end: number): void {
    const before = Buffer.from(this.bytes.subarray(position, Math.min(end, this.size)));
    this.unsynced.push({ position, end, before, sizeBefore: this.size });
  }
}

/**
 * Picks the file's length after a crash. File systems write the length separately: before, after or together with the
 * data.
 */
function drawSize(
  random: SeededRandom,
  { durable, written, keep }: { durable: number; written: number; keep: number },
): number {
  if (keep === 1) return written;
  if (written <= durable) return random.pick([durable, written]);
  const sectors = Math.ceil((written - durable) / sectorBytes);
  return random.pick([
    durable,
    written,
    Math.min(written, durable + random.below(sectors + 1) * sectorBytes),
  ]);
}

type NameChange = { dir: string; apply: (names: Map<string, Inode>, folders: Set<string>) => void };

export class SimDisk implements Disk {
  #names = new Map<string, Inode>();
  #folders = new Set<string>(['/']);
  #durableNames = new Map<string, Inode>();
  #durableFolders = new Set<string>(['/']);
  #pendingNames: NameChange[] = [];

  capacityBytes = Number.POSITIVE_INFINITY;
  /** How many of the next syncs fail. Their data may or may not be durable. */
  failingSyncs = 0;
  /** The machine or process crashes after this many more operations. */
  crashAfterOperations = Number.POSITIVE_INFINITY;
  /** While true, every operation that calls `begin` fails. `crash` or `revive` resets it. */
  isDead = false;
  operations = 0;
  readonly #random: SeededRandom;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  /** Cuts the power: unsynced writes are there in part, or not at all. */
  crash(): void {
    const applied = this.#random.below(this.#pendingNames.length + 1);
    for (const { apply } of this.#pendingNames.slice(0, applied))
      apply(this.#durableNames, this.#durableFolders);
    this.#pendingNames = [];
    for (const folder of [...this.#durableFolders].sort()) {
      if (!this.#durableFolders.has(parentOf(folder))) this.#durableFolders.delete(folder);
    }
    for (const path of this.#durableNames.keys()) {
      if (!this.#durableFolders.has(parentOf(path))) this.#durableNames.delete(path);
    }
    for (const inode of new Set(this.#durableNames.values())) inode.crash(this.#random);
    this.#names = new Map(this.#durableNames);
    this.#folders = new Set(this.#durableFolders);
    this.isDead = false;
    this.crashAfterOperations = Number.POSITIVE_INFINITY;
  }

  /** Restarts after only the process was killed, so the kernel still has the unsynced writes. */
  revive(): void {
    this.isDead = false;
    this.crashAfterOperations = Number.POSITIVE_INFINITY;
  }

  /** Flips one synced bit. Returns where, or undefined when nothing was synced. */
  flipBit(): { path: string; offset: number } | undefined {
    const files = [...this.#durableNames].filter(([, inode]) => inode.durableSize > 0);
    const total = files.reduce((sum, [, { durableSize }]) => sum + durableSize, 0);
    let at = this.#random.below(Math.max(1, total));
    for (const [path, inode] of files) {
      if (at < inode.durableSize) {
        inode.bytes[at] = (inode.bytes[at] ?? 0) ^ (1 << this.#random.below(8));
        return { path, offset: at };
      }
      at -= inode.durableSize;
    }
    return undefined;
  }

  usedBytes(): number {
    let used = 0;
    for (const { size } of this.#names.values()) used += size;
    return used;
  }

  makeDirectory(path: string): void {
    this.begin('makeDirectory');
    const parts = path.split('/').filter((part) => part !== '');
    for (let depth = 1; depth <= parts.length; depth++) {
      const folder = `/${parts.slice(0, depth).join('/')}`;
      if (!this.#folders.has(folder)) {
        this.#change(parentOf(folder), (_, folders) => void folders.add(folder));
      }
    }
  }

  list(dir: string): string[] {
    const names = [...this.#names.keys()].filter((path) => parentOf(path) === dir);
    return names.map((path) => path.slice(dir.length + 1)).sort();
  }

  open(path: string, mode: 'read' | 'write' | 'create'): DiskFile {
    this.begin('open');
    let inode = this.#names.get(path);
    if (mode === 'create') {
      if (!this.#folders.has(parentOf(path))) throw new DiskError('ENOENT', `open ${path}`);
      if (inode === undefined) {
        const created = new Inode();
        inode = created;
        this.#change(parentOf(path), (names) => void names.set(path, created));
      }
      inode.truncate(0);
    }
    if (inode === undefined) throw new DiskError('ENOENT', `open ${path}`);
    return new SimFile(this, inode);
  }

  /** Renames a file, or a directory with all its content. */
  rename(from: string, to: string): void {
    this.begin('rename');
    const inode = this.#names.get(from);
    if (inode === undefined && !this.#folders.has(from)) throw new DiskError('ENOENT', `rename ${from}`);
    this.#change(parentOf(to), (names, folders) => {
      for (const path of [...folders].filter((folder) => isWithin(folder, from))) {
        folders.delete(path);
        folders.add(to + path.slice(from.length));
      }
      for (const [path, moved] of [...names].filter(([name]) => isWithin(name, from))) {
        names.delete(path);
        names.set(to + path.slice(from.length), moved);
      }
      if (inode !== undefined) names.set(to, inode);
    });
  }

  /** Creates a hard link. */
  link(path: string, to: string): void {
    this.begin('link');
    const inode = this.#names.get(path);
    if (inode === undefined) throw new DiskError('ENOENT', `link ${path}`);
    this.#change(parentOf(to), (names) => void names.set(to, inode));
  }

  /** Removes a file, or a directory with all its content. */
  remove(path: string): void {
    this.begin('remove');
    if (!this.#names.has(path) && !this.#folders.has(path)) return;
    this.#change(parentOf(path), (names, folders) => {
      for (const folder of folders) if (isWithin(folder, path)) folders.delete(folder);
      for (const name of names.keys()) if (isWithin(name, path)) names.delete(name);
    });
  }

  /** Yields every directory, then every file with its content. A directory comes before its children. */
  *entries(): Generator<[string, Buffer | undefined]> {
    for (const folder of [...this.#folders].sort()) yield [folder, undefined];
    for (const [path, { bytes, size }] of this.#names) yield [path, bytes.subarray(0, size)];
  }

  syncDirectory(dir: string): void {
    this.begin('syncDirectory');
    this.checkSync();
    const others: NameChange[] = [];
    for (const change of this.#pendingNames) {
      if (change.dir === dir) change.apply(this.#durableNames, this.#durableFolders);
      else others.push(change);
    }
    this.#pendingNames = others;
  }

  /** Called at the start of every open, change and sync, so that any of them can be the one that crashes. */
  begin(operation: string): void {
    this.operations++;
    if (!this.isDead && this.crashAfterOperations-- <= 0) this.isDead = true;
    if (this.isDead) throw new DiskError('CRASH', `the machine is down (${operation})`);
  }

  /** Returns how many of these bytes fit on the disk. */
  room(bytes: number): number {
    if (this.capacityBytes === Number.POSITIVE_INFINITY) return bytes;
    return Math.max(0, Math.min(bytes, this.capacityBytes - this.usedBytes()));
  }

  checkSync(): void {
    if (this.failingSyncs <= 0) return;
    this.failingSyncs--;
    throw new DiskError('EIO', 'sync');
  }

  /** Picks how much of a write survives a crash in the middle of it. */
  drawPart(bytes: number): number {
    return this.#random.below(bytes + 1);
  }

  #change(dir: string, apply: NameChange['apply']): void {
    apply(this.#names, this.#folders);
    this.#pendingNames.push({ dir, apply });
  }
}

class SimFile implements DiskFile {
  readonly #disk: SimDisk;
  readonly #inode: Inode;

  constructor(disk: SimDisk, inode: Inode) {
    this.#disk = disk;
    this.#inode = inode;
  }

  size(): number {
    return this.#inode.size;
  }

  read(into: Uint8Array, position: number): number {
    const length = Math.max(0, Math.min(into.length, this.#inode.size - position));
    into.set(this.#inode.bytes.subarray(position, position + length));
    return length;
  }

  write(bytes: Uint8Array, position: number): void {
    const wasDead = this.#disk.isDead;
    try {
      this.#disk.begin('write');
    } catch (error) {
      // The crash came in the middle of this write.
      if (!wasDead) this.#inode.write(bytes.subarray(0, this.#disk.drawPart(bytes.length)), position);
      throw error;
    }
    const grows = Math.max(0, position + bytes.length - this.#inode.size);
    const fits = this.#disk.room(grows);
    this.#inode.write(bytes.subarray(0, bytes.length - (grows - fits)), position);
    if (fits < grows) throw new DiskError('ENOSPC', 'write');
  }

  truncate(bytes: number): void {
    this.#disk.begin('truncate');
    this.#inode.truncate(bytes);
  }

  sync(): void {
    this.#disk.begin('sync');
    this.#disk.checkSync();
    this.#inode.sync();
  }

  close(): void {}
}

function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`);
}

function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf('/')));
}
