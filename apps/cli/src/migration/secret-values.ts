/**
 * Obtains the values of a Swarm's secrets, from files that the user names or from the tmpfs mounts of running
 * containers.
 */
import { closeSync, constants, fstatSync, openSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { readFileOf, UserError } from '../user-error.js';
import type { Container, Payload } from './facts.js';
import { readProcessFile } from '../leftovers.js';

export interface SecretValue {
  value: Buffer;
  /** The name of the container or file that the value was read from. */
  from: string;
}

/** Each item of `given` is `NAME=FILE`. */
export function readGiven(given: readonly string[], secrets: readonly Payload[]): Map<string, SecretValue> {
  return new Map(
    given.map((text) => {
      const [, name = '', file = ''] = /^([^=]+)=(.+)$/.exec(text) ?? [];
      if (name === '') throw new UserError(`--secret ${text}: must be NAME=FILE`);
      if (!secrets.some(({ Spec }) => Spec.Name === name))
        throw new UserError(`--secret ${name}: the Swarm has no such secret`);
      return [name, { value: readFileOf(file), from: file }];
    }),
  );
}

/**
 * Reads the values of secrets from running containers. Skips templates, because containers hold only the expanded text.
 */
export function readFromContainers(
  secrets: readonly Payload[],
  containers: readonly Container[],
): Map<string, SecretValue> {
  const found = new Map<string, SecretValue>();
  const plain = secrets.filter(({ Spec }) => Spec.Templating === undefined);
  for (const { State, Name } of containers.filter((one) => one.State.Running)) {
    const mounts = readProcessFile(State.Pid, 'mountinfo');
    for (const { ID, Spec } of plain.filter((secret) => !found.has(secret.Spec.Name))) {
      const place = secretPlace(mounts, ID);
      const value = place && readMounted(`/proc/${State.Pid}/root${place.path}`, place.device);
      if (value) found.set(Spec.Name, { value, from: Name.replace(/^\//, '') });
    }
  }
  return found;
}

/**
 * Finds a secret's mount in a container. dockerd mounts each secret from a file on a tmpfs, named after the secret's
 * ID.
 */
export function secretPlace(mountinfo: string, id: string): { path: string; device: number } | undefined {
  for (const line of mountinfo.split('\n')) {
    const [, , device = '', root, path = ''] = line.split(' ');
    if (root !== `/${id}` || !/ - tmpfs /.test(line)) continue;
    const [major = 0, minor = 0] = device.split(':').map(Number);
    return {
      path: path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8))),
      device: ((minor & ~0xff) << 12) | (major << 8) | (minor & 0xff),
    };
  }
  return undefined;
}

/**
 * A process in the container could redirect the path to another file, so this accepts only a regular file on the
 * secrets' tmpfs.
 */
function readMounted(path: string, device: number): Buffer | undefined {
  let file: number;
  try {
    file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch {
    // The container has exited.
    return undefined;
  }
  try {
    const stat = fstatSync(file);
    return stat.isFile() && stat.dev === device ? readFileSync(file) : undefined;
  } finally {
    closeSync(file);
  }
}

/** Asks for a file rather than for the value, because a secret may be binary or have several lines. */
export async function askFor(names: readonly string[]): Promise<Map<string, SecretValue>> {
  const values = new Map<string, SecretValue>();
  if (names.length === 0) return values;
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  try {
    for (const name of names) {
      const answer = await terminal.question(
        `Cannot read secret ${name}: it is not mounted in a running container, and Swarm does not reveal secrets. Path of a file that contains the value: `,
      );
      if (answer.trim() !== '') values.set(name, { value: readFileOf(answer.trim()), from: answer.trim() });
    }
  } finally {
    terminal.close();
  }
  return values;
}
