/**
 * Simulates a power cut at every step of some code that writes files. Run the code inside `record`, then check each
 * directory that `each` produces by replaying the recorded steps on a simulated disk and cutting its power.
 */
import { SeededRandom, SimDisk } from '#libs/sim';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { Recorder, type Step } from './recorder.js';

export interface Cut {
  /** The writer's directory as it would be found after the restart. */
  folder: string;
  /** Writes that were acknowledged before the cut. */
  acknowledged: readonly string[];
  /** Describes the cut, for assertion messages. */
  words: string;
}

/** A temporary directory, in memory if possible, so that syncs cost nothing. */
export const quickPlace = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
/** A power cut may keep any part of the unsynced data, so this many outcomes are tried after each step. */
const cutsPerStep = 12;

export class PowerCuts {
  readonly folder: string;
  /** Steps that recreate the files that existed before the recording. */
  readonly #before: Step[] = [];
  #steps: readonly Step[] = [];
  readonly #promises: { atStep: number; what: string }[] = [];

  /** The directory's current content counts as already synced. */
  constructor(folder: string) {
    this.folder = folder;
  }

  async record(work: () => Promise<void> | void): Promise<void> {
    const recorder = new Recorder(this.folder);
    for (const entry of readdirSync(this.folder, { withFileTypes: true, recursive: true })) {
      const path = join(entry.parentPath, entry.name);
      if (entry.isDirectory()) this.#before.push({ kind: 'make-folder', path });
      else if (entry.isFile()) this.#before.push(...stepsOfFile(path, recorder.numberOf(path)));
      this.#before.push({ kind: 'sync-folder', path: entry.parentPath });
    }
    this.#steps = recorder.steps;
    recorder.start();
    try {
      await work();
    } finally {
      recorder.stop();
    }
  }

  /** Records that the writer has reported this write as complete. */
  acknowledge(what: string): void {
    this.#promises.push({ atStep: this.#steps.length, what });
  }

  /**
   * Cuts the power before, between and after the recorded steps, and calls `check` once for each distinct resulting
   * state.
   */
  async each(
    check: (cut: Cut) => Promise<void> | void,
    { perStep = cutsPerStep, seed = 1 } = {},
  ): Promise<void> {
    const seen = new Set<string>();
    for (let at = 0; at <= this.#steps.length; at++) {
      const acknowledged = this.#promises.filter(({ atStep }) => atStep <= at).map(({ what }) => what);
      for (let number = 0; number < perStep; number++) {
        const cutSeed = seed + at * perStep + number;
        const left = [...this.#diskAfter(at, cutSeed).entries()];
        const key = JSON.stringify([
          acknowledged,
          left.map(([path, bytes]) => [path, bytes?.toString('latin1')]),
        ]);
        if (seen.has(key)) continue;
        seen.add(key);
        await tryCut(left, check, {
          acknowledged,
          words: `cut after step ${at} of ${this.#steps.length}, seed ${cutSeed}`,
        });
      }
    }
  }

  #diskAfter(steps: number, seed: number): SimDisk {
    const disk = new SimDisk(new SeededRandom(seed));
    const run = runner(disk, (path) => `/${relative(this.folder, path)}`);
    this.#before.forEach(run);
    this.#steps.slice(0, steps).forEach(run);
    disk.crash();
    return disk;
  }
}

function stepsOfFile(path: string, file: number): Step[] {
  return [
    { kind: 'name', path, file },
    { kind: 'data', file, content: readFileSync(path) },
    { kind: 'sync', file },
  ];
}

/** Returns a function that applies a step to the simulated disk. A descriptor follows its file across renames. */
function runner(disk: SimDisk, place: (path: string) => string): (step: Step) => void {
  const files = new Map<number, ReturnType<SimDisk['open']>>();
  return (step) => {
    switch (step.kind) {
      case 'name':
        if (!files.has(step.file)) files.set(step.file, disk.open(place(step.path), 'create'));
        break;
      case 'data':
        files.get(step.file)?.truncate(0);
        files.get(step.file)?.write(step.content, 0);
        break;
      case 'sync':
        files.get(step.file)?.sync();
        break;
      case 'make-folder':
        disk.makeDirectory(place(step.path));
        break;
      case 'link':
      case 'rename':
        disk[step.kind](place(step.from), place(step.to));
        break;
      case 'remove':
        disk.remove(place(step.path));
        break;
      case 'sync-folder':
        disk.syncDirectory(place(step.path));
    }
  };
}

async function tryCut(
  left: readonly [string, Buffer | undefined][],
  check: (cut: Cut) => Promise<void> | void,
  facts: Omit<Cut, 'folder'>,
): Promise<void> {
  const folder = mkdtempSync(join(quickPlace, 'enxame-cut-'));
  try {
    for (const [path, content] of left) {
      if (content === undefined) mkdirSync(join(folder, path), { recursive: true });
      else writeFileSync(join(folder, path), content);
    }
    await check({ ...facts, folder });
  } catch (error) {
    if (error instanceof Error) error.message = `${facts.words}: ${error.message}`;
    throw error;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
