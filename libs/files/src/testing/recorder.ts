/**
 * Records the changes that this process makes in one directory, by wrapping the functions of node:fs. Each step is
 * recorded after its call has completed.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { resolve } from 'node:path';

export type Step =
  | { kind: 'data'; file: number; content: Buffer }
  | { kind: 'sync'; file: number }
  | { kind: 'make-folder'; path: string }
  /** A file was opened for writing under this name. It may have existed before. */
  | { kind: 'name'; path: string; file: number }
  | { kind: 'link'; from: string; to: string }
  | { kind: 'rename'; from: string; to: string }
  | { kind: 'remove'; path: string }
  | { kind: 'sync-folder'; path: string };

type Call = (...values: unknown[]) => unknown;
type Table = Record<string, Call>;
type Noted = (values: readonly unknown[], result: unknown) => void;

const functions = fs as unknown as Table;
const promises = fs.promises as unknown as Table;
/** The original functions, saved before they are wrapped. */
const { openSync, closeSync } = fs;

export class Recorder {
  readonly steps: Step[] = [];
  readonly #folder: string;
  readonly #undo: (() => void)[] = [];
  /** Paths of open descriptors. */
  readonly #open = new Map<number, string>();
  /** Files are kept open so that the inode number of a removed file is not reused. */
  readonly #held = new Map<number, number>();

  constructor(folder: string) {
    this.#folder = resolve(folder);
  }

  start(): void {
    const opened: Noted = ([path, flags], descriptor) => {
      if (!this.#isInside(path)) return;
      this.#open.set(descriptor as number, String(path));
      if (/[wa+]/.test(String(flags))) this.#written(String(path));
    };
    const synced: Noted = ([descriptor]) => this.#synced(descriptor as number);
    const closed: Noted = ([descriptor]) => this.#open.delete(descriptor as number);
    const written: Noted = ([target]) => {
      const path = typeof target === 'number' ? this.#open.get(target) : target;
      if (this.#isInside(path)) this.#written(String(path));
    };
    const moved =
      (kind: 'link' | 'rename'): Noted =>
      ([from, to]) => {
        if (this.#isInside(to)) this.steps.push({ kind, from: String(from), to: String(to) });
      };
    const removed: Noted = ([path]) => {
      if (this.#isInside(path)) this.steps.push({ kind: 'remove', path: String(path) });
    };
    const made: Noted = ([path]) => {
      if (this.#isInside(path)) this.steps.push({ kind: 'make-folder', path: String(path) });
    };
    const changes = {
      writeFile: written,
      link: moved('link'),
      rename: moved('rename'),
      unlink: removed,
      rm: removed,
      mkdir: made,
    };
    for (const [name, note] of Object.entries(changes)) {
      this.#follow(functions, `${name}Sync`, note);
      this.#followPromise(name, note);
    }
    const ofDescriptors = { open: opened, fsync: synced, fdatasync: synced, close: closed, write: written };
    for (const [name, note] of Object.entries(ofDescriptors)) {
      this.#follow(functions, `${name}Sync`, note);
      this.#followCallback(name, note);
    }
    syncBuiltinESMExports();
  }

  stop(): void {
    for (const undo of this.#undo.splice(0)) undo();
    syncBuiltinESMExports();
    for (const descriptor of this.#held.values()) closeSync(descriptor);
  }

  #follow(table: Table, name: string, note: Noted): void {
    const original = table[name]!;
    this.#replace(table, name, (...values) => {
      const result = original(...values);
      note(values, result);
      return result;
    });
  }

  #followPromise(name: string, note: Noted): void {
    const original = promises[name]!;
    this.#replace(promises, name, async (...values) => {
      const result = await original(...values);
      note(values, result);
      return result;
    });
  }

  #followCallback(name: string, note: Noted): void {
    const original = functions[name]!;
    this.#replace(functions, name, (...values) => {
      const done = values.pop() as Call | undefined;
      return original(...values, (error: unknown, ...results: unknown[]) => {
        if (!error) note(values, results[0]);
        done?.(error, ...results);
      });
    });
  }

  #replace(table: Table, name: string, call: Call): void {
    const original = table[name]!;
    table[name] = call;
    this.#undo.push(() => {
      table[name] = original;
    });
  }

  #isInside(path: unknown): boolean {
    return typeof path === 'string' && `${resolve(path)}/`.startsWith(`${this.#folder}/`);
  }

  /** Returns the inode number, which identifies the file in steps even if it is renamed. */
  numberOf(path: string): number {
    const file = fs.statSync(path).ino;
    if (!this.#held.has(file)) this.#held.set(file, openSync(path, 'r'));
    return file;
  }

  #written(path: string): void {
    const file = this.numberOf(path);
    this.steps.push({ kind: 'name', path, file }, { kind: 'data', file, content: fs.readFileSync(path) });
  }

  #synced(descriptor: number): void {
    const path = this.#open.get(descriptor);
    if (path === undefined) return;
    const status = fs.fstatSync(descriptor);
    this.steps.push(
      status.isDirectory() ? { kind: 'sync-folder', path } : { kind: 'sync', file: status.ino },
    );
  }
}
