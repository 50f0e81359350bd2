/** What the library needs from its caller, and how it reports problems in a project's files. */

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
  /** As the user would type it. */
  file: string;
  line: number;
}

/** Something that does not stop a deployment, but that the user should know. */
export interface Warning extends Position {
  message: string;
}

/** A project cannot be deployed as it is. The message starts with file and line where there are any. */
export class ComposeError extends Error {
  constructor(at: Position | undefined, message: string) {
    super(at === undefined ? message : `${at.file}:${at.line}: ${message}`);
    this.name = 'ComposeError';
  }
}
