import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';

/** External OCI runtimes that `--runtime` accepts where the node has them. */
const names = ['crun', 'runc'] as const;
const folders = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];
let named: Readonly<Record<string, string>> = {};
let found: ReadonlyMap<string, string> | undefined;

/** Registers the configuration's `runtimes`: programs by the names that `--runtime` takes. */
export function nameRuntimes(programs: Readonly<Record<string, string>> = {}): void {
  named = programs;
  found = undefined;
}

/**
 * Returns the programs of the node's external OCI runtimes, by name. They are searched for once, in the PATH and in
 * Debian's locations.
 */
export function externalRuntimes(): ReadonlyMap<string, string> {
  found ??= new Map([
    ...names.flatMap((name): [string, string][] => {
      const program = placeOf(name);
      return program === undefined ? [] : [[name, program]];
    }),
    ...Object.entries(named).map(([name, program]): [string, string] => [name, placeOf(program) ?? program]),
  ]);
  return found;
}

function placeOf(program: string): string | undefined {
  if (program.startsWith('/')) return program;
  const places = [...(process.env.PATH ?? '').split(delimiter), ...folders].map((folder) =>
    join(folder, program),
  );
  return places.find((path) => path.startsWith('/') && isProgram(path));
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
