/** Reads the files of one project within limits, and collects the warnings about them. */
import { relative } from 'node:path';
import { ComposeError } from '../contract.js';
import type { Environment, FileFacts, Position, ProjectFiles, Warning } from '../contract.js';
import type { Variables } from './interpolation.js';
import { expandedBytesMax } from './yaml-documents.js';

export const fileBytesMax = 1024 * 1024;

const lineOf = ({ file, line }: Position): string => `${file}:${line}`;

export class SourceFiles {
  readonly #files: ProjectFiles;
  readonly #workingDirectory: string;
  readonly #warnings = new Map<string, Warning>();
  /** The variables that are not set, by the line that uses one, and by the name of a variable that was made from one. */
  readonly #unset = new Map<string, string>();
  #loadedBytes = 0;

  constructor(files: ProjectFiles, workingDirectory: string) {
    this.#files = files;
    this.#workingDirectory = workingDirectory;
  }

  /** Sorted by file and line. */
  get warnings(): Warning[] {
    return [...this.#warnings.values()].sort((a, b) => a.file.localeCompare(b.file, 'en') || a.line - b.line);
  }

  /** Records a warning, unless one with the same `identity` has been recorded already. */
  warn({ file, line }: Position, message: string, identity = `${file}:${line}:${message}`): void {
    if (!this.#warnings.has(identity)) this.#warnings.set(identity, { file, line, message });
  }

  /** Shortens a path for messages. */
  shown(path: string): string {
    const short = relative(this.#workingDirectory, path) || '.';
    return short.length < path.length ? short : path;
  }

  /** In these methods, `at` is the line that names the path. */
  stat(path: string, at?: Position): FileFacts | undefined {
    return this.#try(path, at, () => this.#files.stat(path));
  }

  list(directory: string, at: Position): string[] {
    return this.#try(directory, at, () => this.#files.list(directory)).sort();
  }

  text(path: string, at?: Position): string {
    this.#requireFile(path, at, fileBytesMax);
    const text = this.#try(path, at, () => this.#files.text(path));
    // Pipes have no size before they are read.
    if (text.length > fileBytesMax) throw this.#tooLarge(path, at, fileBytesMax);
    this.count(text.length, at);
    return text;
  }

  bytes(path: string, at: Position, bytesMax: number): Uint8Array {
    this.#requireFile(path, at, bytesMax);
    return this.#try(path, at, () => this.#files.bytes(path));
  }

  /**
   * Adds to the project's total size and enforces its limit, because variables, `extends` and `include` can multiply
   * the input.
   */
  count(bytes: number, at?: Position): void {
    this.#loadedBytes += bytes;
    if (this.#loadedBytes > expandedBytesMax) {
      const limit = `${expandedBytesMax >> 20} MB`;
      throw new ComposeError(
        at,
        `the project exceeds ${limit} after variables, "extends" and "include" are expanded`,
      );
    }
  }

  variables(environment: Environment): Variables {
    return {
      get: (name) => environment.get(name),
      onUnset: (name, at) => {
        this.#unset.set(lineOf(at), name);
        this.warn(at, `variable ${name} is not set, so an empty string is used`, `$${name}`);
      },
      onUse: (name, at) => this.#passOn(name, lineOf(at)),
      onDefine: (name, at) => {
        if (!environment.has(name)) this.#passOn(lineOf(at), name);
      },
      onInsert: (length, at) => this.count(length, at),
    };
  }

  unsetAt(at: Position): string | undefined {
    return this.#unset.get(lineOf(at));
  }

  #passOn(from: string, to: string): void {
    const unset = this.#unset.get(from);
    if (unset !== undefined) this.#unset.set(to, unset);
  }

  #requireFile(path: string, at: Position | undefined, bytesMax: number): void {
    const facts = this.stat(path, at);
    if (facts === undefined) throw new ComposeError(at, `${this.shown(path)} does not exist`);
    if (facts.kind === 'directory')
      throw new ComposeError(at, `${this.shown(path)} is a directory, not a file`);
    if (facts.sizeBytes > bytesMax) throw this.#tooLarge(path, at, bytesMax);
  }

  #tooLarge(path: string, at: Position | undefined, bytesMax: number): ComposeError {
    return new ComposeError(at, `${this.shown(path)} is larger than the limit of ${bytesMax / 1024} kB`);
  }

  #try<T>(path: string, at: Position | undefined, read: () => T): T {
    try {
      return read();
    } catch (error) {
      throw new ComposeError(at, `cannot read ${this.shown(path)}: ${(error as Error).message}`);
    }
  }
}
