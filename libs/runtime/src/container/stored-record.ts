/** A container's record in memory and on disk: one write at a time, and never an older one after a newer. */
import type { ContainerDisk, ContainerRecord } from './container-record.js';

export class StoredRecord {
  readonly #disk: Pick<ContainerDisk, 'save' | 'markLaunch'>;
  #record: ContainerRecord;
  #writing: Promise<void> = Promise.resolve();
  /** The queued write. It includes all changes that are made until it starts. */
  #waiting: Promise<void> | undefined;
  #isLeaving = false;

  constructor(disk: Pick<ContainerDisk, 'save' | 'markLaunch'>, record: ContainerRecord) {
    this.#disk = disk;
    this.#record = record;
  }

  get now(): ContainerRecord {
    return this.#record;
  }

  /** True while the container is being removed, when a failed write no longer matters. */
  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Changes the record only in memory. The next write saves it. */
  change(record: ContainerRecord): void {
    this.#record = record;
  }

  /** Rejects if the record cannot be written. The change in memory remains in that case. */
  save(change: Partial<ContainerRecord> = {}): Promise<void> {
    this.#record = { ...this.#record, ...change };
    this.#waiting ??= this.#writeNext();
    return this.#waiting;
  }

  /** Marks a launch on disk before it begins. Rejects as `save` does. */
  async launch(change: Partial<ContainerRecord>): Promise<void> {
    this.#record = { ...this.#record, ...change, launching: true };
    // Wait for any write in progress. It has the older record, and would remove the launch marker.
    await this.settled();
    this.#disk.markLaunch(this.#record.config.id);
  }

  async #writeNext(): Promise<void> {
    // An earlier write's failure is reported to its own caller.
    await this.#writing.catch(() => undefined);
    this.#waiting = undefined;
    if (this.#isLeaving) return;
    this.#writing = this.#disk.save(this.#record);
    await this.#writing;
  }

  /**
   * Calls `remove` to delete the record from disk, without waiting for pending writes. If that fails, writes are
   * allowed again.
   */
  async leave(remove: () => Promise<void>): Promise<void> {
    this.#isLeaving = true;
    try {
      await remove();
    } catch (error) {
      this.#isLeaving = false;
      throw error;
    }
  }

  /** Resolves when no write is under way. */
  async settled(): Promise<void> {
    await (this.#waiting ?? this.#writing).catch(() => undefined);
  }
}
