/** Saves the latest program for the next start, so that names and routes are correct before the leader is reached. */
import { WriteBehind } from '#libs/files';
import { EnxameError } from '#libs/model';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NetworkProgram } from '../contract.js';

/** Coalesces programs that come in a row: only the last is worth writing. */
const saveDelayMs = 300;
/**
 * The delay is at least this multiple of the last write's duration. Saving 10,000 services blocks the agent for a tenth
 * of a second.
 */
const restPerWrite = 20;
/** Replaces `restPerWrite` when a task cannot stop until the program is saved. See `removalsWritten`. */
const restPerUrgentWrite = 3;
/**
 * The cap on a write's measured duration. A longer write has waited for the disk, which says nothing about the next
 * one, and a long pause would delay new tasks.
 */
const writeMsMax = 250;
/**
 * The fsync can wait this long. An older program is good enough after a power cut, because the leader soon sends a new
 * one.
 */
const syncDelayMs = 5_000;

export class SavedProgram {
  readonly #file: string;
  // A failed sync is ignored, because it matters only after a power cut.
  readonly #copies = new WriteBehind({ delayMs: syncDelayMs, failed: () => undefined });
  #newest: NetworkProgram | undefined;
  #timer: NodeJS.Timeout | undefined;
  #delayMs = saveDelayMs;
  #portLimits = '[]';
  /** The program of the last attempt to write. */
  #written: NetworkProgram | undefined;
  #urgentWriteAtMs = 0;

  constructor(stateDir: string) {
    this.#file = join(stateDir, 'program.json');
  }

  save(program: NetworkProgram): void {
    this.#newest = program;
    this.#timer ??= setTimeout(() => this.#write(), this.#delayMs).unref();
    const limits = JSON.stringify(
      program.balance.flatMap(({ privatePorts, allowedClients }) =>
        privatePorts ? [privatePorts, allowedClients] : [],
      ),
    );
    if (limits === this.#portLimits) return;
    this.#portLimits = limits;
    // Save changes to private ports at once. If the write fails, remove the older copy, because at the next start it
    // would open ports that are now private.
    (this.#write() ? this.#copies.settled() : this.remove()).catch(() => undefined);
  }

  /**
   * Resolves when the copy has no endpoint that the newest program lacks. The leader stops such a task once this node has acknowledged
   * its removal, and an agent that started from an older copy would send connections to it again.
   */
  async removalsWritten(): Promise<void> {
    if (!this.#hasRemovedEndpoint()) return;
    const restMs = this.#urgentWriteAtMs - performance.now();
    if (restMs > 0) await sleep(restMs);
    if (this.#timer) this.#write();
  }

  #hasRemovedEndpoint(): boolean {
    const [written, newest] = [this.#written, this.#newest];
    if (written === newest || newest === undefined) return false;
    if (written === undefined) return true;
    const items = new Map(newest.balance.map((item) => [item.id, item]));
    return written.balance.some((before) => {
      const after = items.get(before.id);
      if (after === before) return false;
      const kept = new Set(after?.endpoints.map(({ taskId }) => taskId));
      return before.endpoints.some(({ taskId }) => !kept.has(taskId));
    });
  }

  /** Resolves when everything that was saved is on disk. */
  async settled(): Promise<void> {
    if (this.#timer) this.#write();
    await this.#copies.settled();
  }

  /** Throws if the saved program is missing or damaged. */
  read(): NetworkProgram {
    const program = this.#copies.read(this.#file) as NetworkProgram | undefined;
    if (program === undefined)
      throw new EnxameError('not-found', `${this.#file}: no network configuration has been saved yet`);
    return program;
  }

  async remove(): Promise<void> {
    await Promise.all(this.#copies.namesOf(this.#file).map((name) => rm(name, { force: true })));
  }

  #write(): boolean {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#written = this.#newest;
    const fromMs = performance.now();
    try {
      this.#copies.write(this.#file, JSON.stringify(this.#newest));
    } catch {
      // If the disk is full, keep the older copy. The leader's next program corrects it.
      return false;
    }
    const nowMs = performance.now();
    const tookMs = Math.min(nowMs - fromMs, writeMsMax);
    this.#delayMs = Math.max(saveDelayMs, tookMs * restPerWrite);
    this.#urgentWriteAtMs = nowMs + tookMs * restPerUrgentWrite;
    return true;
  }
}
