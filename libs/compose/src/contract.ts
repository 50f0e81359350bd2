/**
 * The file access that the library needs from its caller, and the types with which it reports problems in a project's
 * files.
 */

/** Read access to the user's files. Paths are absolute. A method throws an error with a readable message if it fails. */
export interface ProjectFiles {
  /** Follows symbolic links. Undefined if nothing is there. */
  stat(path: string): FileFacts | undefined;
  list(directory: string): string[];
  bytes(path: string): Uint8Array;
  /** Decoded, without a byte-order mark. */
  text(path: string): string;
}

export interface FileFacts {
  kind: 'file' | 'directory' | 'other';
  sizeBytes: number;
  /** The permission bits. */
  mode: number;
  uid: number;
  gid: number;
}

export type Environment = ReadonlyMap<string, string>;

export interface Position {
  /** The path as the user would type it. */
  file: string;
  line: number;
}

/** A problem that does not stop the deployment. */
export interface Warning extends Position {
  message: string;
}

/** Thrown if a project cannot be deployed as it is. The message starts with the file and line, if they are known. */
export class ComposeError extends Error {
  constructor(at: Position | undefined, message: string) {
    super(at === undefined ? message : `${at.file}:${at.line}: ${message}`);
    this.name = 'ComposeError';
  }
}
