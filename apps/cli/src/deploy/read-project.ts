/** Loads the project from this machine's disk. */
import { loadProject, type Project, type ProjectFiles } from '#libs/compose';
import { readBuildText } from '#libs/images/build-context';
import { closeSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import type { DeployOptions } from './options.js';

/**
 * The most bytes to read from one file, because a pipe or device has no size to check first. It is larger than every
 * limit that the Compose library has for a file's size.
 */
const readBytesMax = 4 * 1024 * 1024 + 4;

function readBounded(path: string): Buffer {
  const descriptor = openSync(path, 'r');
  try {
    const chunks: Buffer[] = [];
    for (let total = 0; total < readBytesMax; ) {
      const chunk = Buffer.allocUnsafe(64 * 1024);
      const count = readSync(descriptor, chunk);
      if (count === 0) return Buffer.concat(chunks);
      chunks.push(chunk.subarray(0, count));
      total += count;
    }
    throw new Error('it is too large');
  } finally {
    closeSync(descriptor);
  }
}

export const diskFiles: ProjectFiles = {
  stat(path) {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return undefined;
    const kind = stats.isFile() ? 'file' : stats.isDirectory() ? 'directory' : 'other';
    return { kind, sizeBytes: stats.size, mode: stats.mode & 0o777, uid: stats.uid, gid: stats.gid };
  },
  list: (directory) => readdirSync(directory),
  bytes: readBounded,
  text: (path) => readBuildText(readBounded(path), basename(path)),
};

/** The reader may be called several times, although standard input can be read only once. */
export function projectReader(
  options: DeployOptions,
): (name?: string, variables?: Record<string, string>) => Project {
  const texts = new Map<string, string>();
  const text = (path: string): string => texts.get(path) ?? texts.set(path, diskFiles.text(path)).get(path)!;
  return (name = options.projectName, variables = {}) =>
    loadProject(
      { ...diskFiles, text },
      {
        workingDirectory: process.cwd(),
        environment: new Map(Object.entries({ ...(process.env as Record<string, string>), ...variables })),
        files: options.file?.map((file) => (file === '-' ? '/dev/stdin' : file)),
        name,
        envFiles: options.envFile,
        profiles: options.profile,
        projectDirectory: options.projectDirectory,
      },
    );
}
